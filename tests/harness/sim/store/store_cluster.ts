/**
 * A simulated cluster whose members keep the key-value store of production, and serve it.
 *
 * @module
 */

import type { WatchLimits } from "../../../../src/kv/mod.ts";
import { Cluster, type ClusterOptions } from "../../../../src/sim/cluster/cluster.ts";
import type { Host } from "../../../../src/sim/cluster/host.ts";
import type { Replica } from "../../../../src/sim/cluster/replica.ts";
import { Member } from "./member.ts";
import { MemberClock } from "./member_clock.ts";
import type { StoreMachine } from "./store_machine.ts";
import type { StoreWorld } from "./store_world.ts";

/** The nodes of a run. */
export class StoreCluster extends Cluster {
  readonly #store: () => StoreWorld;
  readonly #watchLimits: WatchLimits;

  constructor(parts: ClusterOptions, store: () => StoreWorld, watchLimits: WatchLimits) {
    super(parts);
    this.#store = store;
    this.#watchLimits = watchLimits;
  }

  override started(host: Host): void {
    super.started(host);
    const store = this.#store();
    const replica = host.replicas.get(1)!;
    const machine = machineOf(replica);
    const clock = new MemberClock(host, store.world, store.chance, (run) => {
      store.world.requestFlush();
      run();
    });
    if (machine.lastApplied() > 0) store.count("stores opened again");
    const member = new Member({
      host,
      replica,
      nodeOf: (peerId) => this.nodeOf(1, peerId),
      store: machine.open(clock, this.#watchLimits),
      clock,
      world: store,
    });
    store.members.set(host.id, member);
  }

  override stopped(host: Host): void {
    super.stopped(host);
    const { members } = this.#store();
    const member = members.get(host.id);
    members.delete(host.id);
    machineOf(host.replicas.get(1)!).close();
    this.world.requestFlush();
    member?.ended();
  }
}

/** The store of a replica. */
export function machineOf({ state }: Replica): StoreMachine {
  return state.machine as StoreMachine;
}
