/**
 * A simulated cluster whose members run the production key-value store.
 *
 * @module
 */

import type { WatchLimits } from "../../../../src/server/kv/mod.ts";
import { Cluster, type ClusterOptions } from "../../../../src/sim/cluster/cluster.ts";
import type { Host } from "../../../../src/sim/cluster/host.ts";
import type { Replica } from "../../../../src/sim/cluster/replica.ts";
import { Member } from "./member.ts";
import { MemberClock } from "./member_clock.ts";
import type { StoreMachine } from "./store_machine.ts";
import type { StoreWorld } from "./store_world.ts";

/** A cluster that opens a store whenever a node starts. */
export class StoreCluster extends Cluster {
  readonly #store: () => StoreWorld;
  readonly #watchLimits: WatchLimits;

  constructor(options: ClusterOptions, store: () => StoreWorld, watchLimits: WatchLimits) {
    super(options);
    this.#store = store;
    this.#watchLimits = watchLimits;
  }

  override started(host: Host): void {
    super.started(host);
    const store = this.#store();
    const replica = host.replicas.get(1)!;
    const machine = machineOf(replica);
    const clock = new MemberClock(host, store.world, store.random, (run) => {
      store.world.requestFlush();
      run();
    });
    if (machine.lastApplied() > 0) store.count("stores reopened");
    const member = new Member({
      host,
      replica,
      nodeOf: (peerId) => this.nodeOf(1, peerId),
      store: machine.open(clock, this.#watchLimits),
      clock,
      network: this.network,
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

/** Returns a replica's state machine. */
export function machineOf({ state }: Replica): StoreMachine {
  return state.machine as StoreMachine;
}
