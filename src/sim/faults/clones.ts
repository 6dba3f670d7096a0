/**
 * Cloned disks: a copy of a member's disk runs as a second process, at another address.
 *
 * A node may accept a clone only if the original did not respond to it when the clone first
 * appeared. The clone is then indistinguishable from a move, and its stale disk voids Raft's
 * guarantees, so the simulator ends it before its first message is processed.
 *
 * @module
 */

import { type DurableStateMachine, Node, VersionError } from "../../node/mod.ts";
import { INTERNALS } from "../../node/simulation.ts";
import { SILENT_LOGGER } from "../../raft/mod.ts";
import { MemoryNodeStorage } from "../../storage/mod.ts";
import type { Cluster } from "../cluster/cluster.ts";
import { DiskCopy } from "../cluster/disk_copy.ts";
import type { Host } from "../cluster/host.ts";
import { HostTransport } from "../cluster/host_transport.ts";
import type { Receiver } from "../cluster/packet.ts";
import { InvariantViolation } from "../errors.ts";
import type { RandomStream } from "../world/random.ts";
import { exactClock } from "./stray.ts";

/** Starts a clone of a member, which outlives crashes of the original. Returns its stop function. */
export function startClone(
  cluster: Cluster,
  original: Host,
  random: RandomStream,
): () => void {
  if (!original.hasBootstrapped || !original.holdsMember || original.isCorrupted) return () => {};
  // The replica is stored a moment after bootstrap.
  if (![...original.replicas.values()].some(({ isCreated }) => isCreated)) return () => {};
  const clone = new Clone(cluster, original, random);
  cluster.world.coverage.add("disks cloned");
  cluster.world.watch(() => clone.observe(), Infinity, () => {});
  return () => clone.stop();
}

/** A production node on a copy of a disk. */
class Clone {
  readonly #cluster: Cluster;
  readonly #original: Host;
  readonly #random: RandomStream;
  /** The last time at which the original could not respond to each node in time. */
  readonly #silentAt = new Map<number, number>();
  /** The processes that have rejected this clone. */
  readonly #rejectedBy = new Set<Receiver>();
  /** The time at which each process first saw this clone. */
  readonly #seenAt = new Map<Receiver, number>();
  #incarnation: number;
  #isRunning = true;

  constructor(cluster: Cluster, original: Host, random: RandomStream) {
    this.#cluster = cluster;
    this.#original = original;
    this.#random = random;
    this.#incarnation = original.incarnation;
    cluster.world.requestFlush();
    this.#open().catch((error) => error instanceof VersionError || cluster.world.fail(error));
  }

  /** Records to which nodes the original cannot respond. Returns whether the clone has stopped. */
  observe(): boolean {
    const { hosts, network, world } = this.#cluster;
    const { id, isAwake, incarnation } = this.#original;
    for (const other of hosts.keys()) {
      const isConnected = [network.link(id, other), network.link(other, id)]
        .every(({ cuts, delayFactor }) => cuts === 0 && delayFactor === 1);
      if (isAwake && isConnected && incarnation === this.#incarnation) continue;
      this.#silentAt.set(other, world.now);
    }
    this.#incarnation = incarnation;
    return !this.#isRunning;
  }

  stop(): void {
    this.#isRunning = false;
  }

  /** Checks a node's decision about this clone. Its traffic is never processed. */
  #decided(by: Receiver, isAccepted: boolean): void {
    if (!this.#isRunning) return;
    const { world } = this.#cluster;
    if (!isAccepted) {
      world.coverage.add("clones rejected");
      if (!this.#original.isAwake) world.coverage.add("clones rejected while the original is down");
      return void this.#rejectedBy.add(by);
    }
    this.observe();
    this.stop();
    const wasSilent = (this.#silentAt.get(by.nodeId) ?? -1) >= this.#seenAt.get(by)!;
    if (wasSilent && !this.#rejectedBy.has(by)) {
      return world.coverage.add("clones taken for a move");
    }
    const text = `node ${by.nodeId} accepts a clone of node ${this.#original.id} ` +
      (wasSilent ? "that it has rejected before" : "while the original responds");
    world.fail(new InvariantViolation("one-process", text));
  }

  async #open(): Promise<void> {
    const { world, network, hosts } = this.#cluster;
    const { id, replicas, release } = this.#original;
    const { electionTick, heartbeatTick, tickUs } = world.environment;
    const enter = (action: () => void): void => void (this.#isRunning && action());
    const stored = [...replicas.values()].filter(({ isCreated }) => isCreated);
    const disk = new DiskCopy(this.#original).toMemoryDisk();
    const options = {
      id,
      electionTick,
      heartbeatTick,
      tickMs: tickUs / 1_000,
      ...release,
      storage: new MemoryNodeStorage({ cluster: "simulated", id }, disk),
      transport: new HostTransport({
        nodeId: id,
        process: `clone ${this.#random.epoch()}`,
        world,
        network,
        transportOf: (nodeId) => hosts.get(nodeId)?.transport,
        transportAt: () => undefined,
        enter,
        isRunning: () => this.#isRunning,
        identified() {},
        clone: {
          seen: (by) => void this.#seenAt.set(by, this.#seenAt.get(by) ?? world.now),
          decided: (by, isAccepted) => this.#decided(by, isAccepted),
        },
      }),
      regions: stored.map(({ regionId, peerId, joins, members, durable }) => ({
        regionId,
        peerId,
        join: joins,
        members: members.map((it) => it.peerId === peerId ? { ...it, address: "clone:1" } : it),
        machine: emptyMachine(durable.truncatedIndex),
      })),
      logger: SILENT_LOGGER,
      seed: this.#random.epoch(),
      clock: exactClock(world, enter),
      [INTERNALS]: { electionsMax: 1, entropy: () => this.#random.epoch() },
    };
    await Node.open(options);
  }
}

/** Creates a state machine that keeps only its applied index. */
function emptyMachine(index: number): DurableStateMachine {
  return {
    apply: ({ commands, lastApplied }) => (index = lastApplied, commands.map(() => undefined)),
    lastApplied: () => index,
    durableIndex: () => index,
    async *snapshot() {},
    restore: () => Promise.reject(new Error("a clone received a snapshot")),
  };
}
