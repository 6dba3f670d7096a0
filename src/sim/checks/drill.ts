/**
 * Building blocks of drills: fault scenarios that start from a converged region and have a required
 * outcome.
 *
 * @module
 */

import type { Node, RequestError, RequestOptions } from "../../node/mod.ts";
import type { Message } from "../../raft/mod.ts";
import type { Cluster, SimRegion } from "../cluster/cluster.ts";
import { cutLinks } from "../cluster/network.ts";
import type { Replica } from "../cluster/replica.ts";
import { violated } from "../errors.ts";
import type { Membership } from "../faults/membership.ts";
import type { RandomStream } from "../world/random.ts";
import { convergenceDeadline, membersOf, waitFor } from "./convergence.ts";

/** The outcome of a call, filled in when the node responds. */
export interface Outcome<Value> {
  isSettled: boolean;
  value?: Value;
  error?: RequestError;
}

/** Drills, keyed by description. */
export type Drills = Readonly<Record<string, (drill: Drill) => Promise<void>>>;

/** Options for a `Drill`. */
export interface DrillOptions {
  readonly cluster: Cluster;
  readonly membership: Membership;
  readonly region: SimRegion;
  readonly command: Uint8Array;
  readonly random: RandomStream;
  readonly name: string;
}

/** The actors and operations of a drill in one converged region. */
export class Drill {
  readonly cluster: Cluster;
  readonly membership: Membership;
  readonly region: SimRegion;
  readonly leader: Replica;
  readonly term: number;
  /** All other members, including learners. */
  readonly followers: readonly Replica[];
  /** One voter among the followers. */
  readonly follower: Replica;
  readonly electionTick: number;
  readonly random: RandomStream;
  /** A write for the region's state machine. */
  readonly command: Uint8Array;
  readonly #options: DrillOptions;

  constructor(options: DrillOptions) {
    const { cluster, region, random } = this.#options = options;
    this.cluster = cluster;
    this.membership = options.membership;
    this.region = region;
    this.random = random;
    this.command = options.command;
    this.leader = membersOf(region).find(({ peer }) => peer!.state === "leader")!;
    this.term = this.leader.peer!.term;
    this.followers = membersOf(region).filter((replica) => replica !== this.leader);
    const { voters } = region.oracle.configuration;
    this.follower = random.pick(this.followers.filter(({ peerId }) => voters.includes(peerId)));
    this.electionTick = cluster.world.environment.electionTick;
  }

  /** Drops the messages from one group to another that `allows` rejects. */
  filter(
    from: readonly Replica[],
    to: readonly Replica[],
    allows: (message: Message) => boolean,
  ): void {
    for (const [a, b] of linksOf(from, to)) this.cluster.network.link(a, b).allows = allows;
  }

  /** Cuts the links from one group to another. */
  sever(from: readonly Replica[], to: readonly Replica[]): void {
    this.cluster.network.sever(linksOf(from, to));
  }

  /** Makes replicas find the leader's node gone, although it is running. */
  refuse(replicas: readonly Replica[]): void {
    this.cluster.network.refuse(linksOf(replicas, [this.leader]));
  }

  /** Cuts `follower` off while it is paused, so that it does not notice the partition. */
  pauseAndIsolate(ticks: number): void {
    const { follower, leader, followers, cluster } = this;
    cluster.hostOf(follower).pause(ticks * cluster.world.environment.tickUs);
    this.sever([leader, ...followers], [follower]);
  }

  /**
   * Proposes a command. Returns a function that reports whether it has committed, and that proposes
   * it again if backpressure rejected it.
   */
  write(through: Replica = this.leader): () => boolean {
    const attempt = through.oracle.propose(this.command);
    const propose = () =>
      this.call(through, (node, options) => node.propose(attempt.command, options));
    let outcome = propose();
    return () => {
      if (outcome.error?.code === "OVERLOADED") outcome = propose();
      return attempt.committedIndex > 0;
    };
  }

  /** Calls a method of a replica's node, by default without a deadline. */
  call<Value>(
    through: Replica,
    run: (node: Node, options: RequestOptions) => Promise<Value>,
    options: RequestOptions = {},
  ): Outcome<Value> {
    const outcome: Outcome<Value> = { isSettled: false };
    this.cluster.hostOf(through).call({
      name: `a call of the drill "${this.#options.name}"`,
      regionId: through.regionId,
      timeoutMs: Infinity,
      ...options,
      run,
      resolve: (value) => Object.assign(outcome, { isSettled: true, value }),
      reject: (error) => Object.assign(outcome, { isSettled: true, error }),
    });
    return outcome;
  }

  /** Returns the result of a call that must succeed. */
  async succeeds<Value>(name: string, outcome: Outcome<Value>): Promise<Value> {
    await this.until(`${name} does not return`, () => outcome.isSettled);
    if (outcome.error !== undefined) this.fail(`${name} fails: ${outcome.error.message}`);
    return outcome.value!;
  }

  /** Returns the error of a call that must fail within `ticks`. */
  async fails(name: string, outcome: Outcome<unknown>, ticks: number): Promise<RequestError> {
    const { world } = this.cluster;
    const end = world.now + ticks * world.environment.tickUs;
    await world.run(() => outcome.isSettled || world.now > end);
    return outcome.error ?? this.fail(`${name} does not fail within ${ticks} ticks`);
  }

  fail(problem: string): never {
    violated("availability", `${this.#options.name}: ${problem}`);
  }

  /** Asks the leader to remove a member. */
  remove({ peerId }: Replica): void {
    this.membership.remove(this.leader, peerId, true);
  }

  /**
   * Checks that the followers abandon a crashed leader as soon as its node counts as down. Until
   * then they ignore vote requests, so waiting for their own timers would double the failover time.
   */
  forgetsLeader(): Promise<void> {
    const { cluster, leader, electionTick } = this;
    const { now, environment: { tickUs, turnMaxUs } } = cluster.world;
    const running = this.followers.filter((replica) => cluster.hostOf(replica).isAwake);
    // Drop delayed packets, which would count as signs of life. Replayed ones take two ticks.
    for (const { nodeId } of running) cluster.network.reset(leader.nodeId, nodeId);
    return waitFor(cluster, now + (electionTick + 4) * tickUs + turnMaxUs, () => {
      const late = running.find(({ peer }) => peer?.quiescedLeader === leader.peerId);
      return late && `${this.#options.name}: ${late.name} still follows it`;
    });
  }

  newLeader(): Promise<void> {
    const leads = ({ peer }: Replica): boolean => peer?.state === "leader" && peer.term > this.term;
    return this.until(
      "no new leader is elected",
      () => [this.leader, ...this.followers].some(leads),
    );
  }

  stepsDown(): Promise<void> {
    const { leader, term } = this;
    return this.until(
      "it does not step down",
      () => leader.peer!.state !== "leader" || leader.peer!.term > term,
    );
  }

  until(problem: string, holds: () => boolean): Promise<void> {
    const reason = `${this.#options.name}: ${problem}`;
    return waitFor(
      this.cluster,
      convergenceDeadline(this.cluster),
      () => holds() ? undefined : reason,
    );
  }

  ticks(count: number): Promise<void> {
    const { world } = this.cluster;
    const end = world.now + count * world.environment.tickUs;
    return world.run(() => world.now >= end);
  }
}

function linksOf(from: readonly Replica[], to: readonly Replica[]) {
  return cutLinks(from.map(({ nodeId }) => nodeId), to.map(({ nodeId }) => nodeId), "out");
}
