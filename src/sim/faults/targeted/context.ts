/**
 * Building blocks for targeted fault scripts: waits on cluster state, and ordinary network, disk,
 * process and operator faults. Link and disk faults are always undone when the script ends.
 *
 * @module
 */

import { majorityOf, type Message } from "../../../raft/mod.ts";
import type { RandomStream } from "../../world/random.ts";
import type { Cluster, SimRegion } from "../../cluster/cluster.ts";
import type { RareEvent } from "../../world/coverage.ts";
import type { Host } from "../../cluster/host.ts";
import type { Membership } from "../membership.ts";
import { cutLinks, type Direction, type Links } from "../../cluster/network.ts";
import type { Replica } from "../../cluster/replica.ts";

/** A condition that a fault script waits for. The `yield` returns false on timeout. */
export interface WaitCondition {
  readonly holds: () => boolean;
  readonly timeoutUs: number;
}

/** A running targeted fault, which yields each condition that it waits for. */
export type Script = Generator<WaitCondition, void, boolean>;

/** Waits until `holds` returns true or the timeout expires. */
export function until(holds: () => boolean, timeoutUs: number): WaitCondition {
  return { holds, timeoutUs };
}

/** Waits for a fixed duration of virtual time. */
export function delay(durationUs: number): WaitCondition {
  return { holds: () => false, timeoutUs: durationUs };
}

/** Whether a message is anything but a non-empty append. */
export function hasNoEntries({ type, entries }: Message): boolean {
  return type !== "append" || entries.length === 0;
}

/** The queries and fault operations available to a targeted fault or a drill in one region. */
export class FaultContext {
  readonly cluster: Cluster;
  readonly region: SimRegion;
  readonly random: RandomStream;
  readonly membership: Membership;
  /** The shortest election timeout, in microseconds. */
  readonly electionTimeoutUs: number;
  /** Tick interval, in microseconds. */
  readonly tickUs: number;
  readonly #undo = new Set<() => void>();

  constructor(cluster: Cluster, membership: Membership, region: SimRegion, random: RandomStream) {
    this.cluster = cluster;
    this.membership = membership;
    this.region = region;
    this.random = random;
    this.tickUs = cluster.world.environment.tickUs;
    this.electionTimeoutUs = cluster.world.electionTimeoutUs;
  }

  /** The number of voters that form a majority. */
  get majority(): number {
    return majorityOf(this.region.oracle.configuration.voters.length);
  }

  /** The leader of the highest term, if it is a voter and the configuration is not joint. */
  stableLeader(): Replica | undefined {
    const { voters, votersOutgoing } = this.region.oracle.configuration;
    const leader = this.cluster.leaderOf(this.region);
    if (leader === undefined || votersOutgoing.length > 0) return undefined;
    return voters.includes(leader.peerId) ? leader : undefined;
  }

  /** A leader of a later term than `term`. */
  laterLeader(term: number): Replica | undefined {
    const leader = this.cluster.leaderOf(this.region);
    return leader !== undefined && leader.peer!.term > term ? leader : undefined;
  }

  /** Returns the other running voters, in random order. */
  otherVoters(of: Replica): Replica[] {
    const found: Replica[] = [];
    for (const id of this.region.oracle.configuration.voters) {
      const replica = this.region.replicas.get(id);
      if (replica === undefined || replica === of || !this.cluster.isLive(replica)) continue;
      found.splice(this.random.below(found.length + 1), 0, replica);
    }
    return found;
  }

  /** Returns a running learner with a non-empty log, if any. */
  learner(): Replica | undefined {
    const { learners } = this.region.oracle.configuration;
    const replicas = learners.map((id) => this.region.replicas.get(id));
    return replicas.find((replica) =>
      replica !== undefined && this.isLive(replica) && replica.durable.lastIndex > 0
    );
  }

  /** Returns the region's replicas other than `excluded`. */
  allExcept(...excluded: readonly Replica[]): Replica[] {
    return [...this.region.replicas.values()].filter((replica) => !excluded.includes(replica));
  }

  /** Whether a replica is running and considers itself the leader. */
  leads(replica: Replica): boolean {
    return this.isLive(replica) && replica.peer!.state === "leader";
  }

  isLive(replica: Replica): boolean {
    return this.cluster.isLive(replica);
  }

  hostOf(replica: Replica): Host {
    return this.cluster.hostOf(replica);
  }

  /** Cuts the links between two groups, or only those from `a`. Returns an undo function. */
  sever(a: readonly Replica[], b: readonly Replica[], direction: Direction = "both"): () => void {
    return this.#undoable(this.cluster.network.sever(linksOf(a, b, direction)));
  }

  /** Drops messages between two groups unless `allows` accepts them. Returns an undo function. */
  filter(
    from: readonly Replica[],
    to: readonly Replica[],
    allows: (message: Message) => boolean,
  ): () => void {
    const links = linksOf(from, to, "out");
    const { network } = this.cluster;
    for (const [a, b] of links) network.link(a, b).allows = allows;
    return this.#undoable(() => {
      for (const [a, b] of links) network.link(a, b).allows = undefined;
    });
  }

  /** Buffers messages from one group to another. Returns a function that delivers them. */
  hold(from: readonly Replica[], to: readonly Replica[]): () => void {
    const links = linksOf(from, to, "out");
    const { network } = this.cluster;
    for (const [a, b] of links) network.hold(a, b);
    return this.#undoable(() => {
      for (const [a, b] of links) network.release(a, b);
    });
  }

  /** Stalls a replica's disk. Returns a function that resumes it. */
  stall(replica: Replica, durationUs: number): () => void {
    const { disk } = this.hostOf(replica);
    disk.stallUntil(this.cluster.world.now + durationUs);
    return this.#undoable(() => disk.resume());
  }

  /** Slows each disk by `latencyUs` and up to 30% more per transaction, until the script ends. */
  throttleDisks(latencyUs: number): void {
    for (const { disk } of this.cluster.hosts.values()) {
      disk.throttleUs = this.random.between(latencyUs, Math.floor(1.3 * latencyUs));
      this.#undoable(() => disk.throttleUs = 0);
    }
  }

  /** Whether only one kind of fault acts on a single region, so that a script sees its own effects. */
  get isUndisturbed(): boolean {
    const { faultWeights, lossPerMille } = this.cluster.world.environment;
    return faultWeights.filter((weight) => weight > 0).length === 1 && lossPerMille <= 5 &&
      !this.cluster.isMultiRegion;
  }

  /** Crashes a replica's node and restarts it after `downUs`. */
  crash(replica: Replica, downUs: number): void {
    const host = this.hostOf(replica);
    host.crash(true);
    this.cluster.world.schedule(downUs, () => host.start());
  }

  /** Records a coverage event. */
  reached(event: RareEvent): void {
    this.cluster.world.coverage.add(event);
  }

  /** Undoes the script's remaining link and disk faults. */
  clear(): void {
    for (const undo of [...this.#undo]) undo();
  }

  #undoable(action: () => void): () => void {
    const undo = (): void => {
      if (this.#undo.delete(undo)) action();
    };
    this.#undo.add(undo);
    return undo;
  }
}

/**
 * Requests that a leader of a term after `term` transfer leadership back to `former`.
 *
 * @returns Whether `former` is leader again.
 */
export function* transferBack(
  context: FaultContext,
  former: Replica,
  term: number,
  attempts: number,
): Generator<WaitCondition, boolean, boolean> {
  const leadsAgain = (): boolean => context.leads(former) && former.peer!.term > term;
  for (let attempt = 0; attempt < attempts && !leadsAgain(); attempt++) {
    const successor = context.laterLeader(term);
    if (successor !== undefined && successor !== former) {
      context.cluster.transfer(successor, former.peerId);
    }
    yield until(leadsAgain, 2 * context.tickUs);
  }
  return leadsAgain();
}

function linksOf(a: readonly Replica[], b: readonly Replica[], direction: Direction): Links {
  return cutLinks(a.map(({ nodeId }) => nodeId), b.map(({ nodeId }) => nodeId), direction);
}
