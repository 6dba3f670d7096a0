/**
 * Building blocks of drills: fault scenarios that start from a converged region and have a required
 * outcome.
 *
 * @module
 */

import type { Node, RequestError, RequestOptions } from "../../node/mod.ts";
import type { Cluster, SimRegion } from "../cluster/cluster.ts";
import type { Outcome } from "../cluster/host.ts";
import type { Replica } from "../cluster/replica.ts";
import { violated } from "../errors.ts";
import type { Membership } from "../faults/membership.ts";
import { FaultContext } from "../faults/targeted/context.ts";
import type { RandomStream } from "../world/random.ts";
import { membersOf, waitFor } from "./convergence.ts";

/** Drills, keyed by description. */
export type Drills = Readonly<Record<string, (drill: Drill) => Promise<void>>>;

/** Options for a `Drill`. */
export interface DrillOptions {
  readonly cluster: Cluster;
  readonly membership: Membership;
  /** A write for the regions' state machine. */
  readonly command: Uint8Array;
  readonly random: RandomStream;
}

/** The actors and operations of a drill in one converged region. */
export class Drill extends FaultContext {
  readonly leader: Replica;
  readonly term: number;
  /** All other members, including learners. */
  readonly followers: readonly Replica[];
  /** One voter among the followers. */
  readonly follower: Replica;
  readonly electionTick: number;
  readonly command: Uint8Array;
  readonly #name: string;

  constructor(
    { cluster, membership, command, random }: DrillOptions,
    region: SimRegion,
    name: string,
  ) {
    super(cluster, membership, region, random);
    cluster.world.log?.(`drill in region ${region.regionId}: ${name}`);
    this.#name = name;
    this.command = command;
    this.leader = membersOf(region).find(({ peer }) => peer!.state === "leader")!;
    this.term = this.leader.peer!.term;
    this.followers = membersOf(region).filter((replica) => replica !== this.leader);
    const { voters } = region.oracle.configuration;
    this.follower = random.pick(this.followers.filter(({ peerId }) => voters.includes(peerId)));
    this.electionTick = cluster.world.environment.electionTick;
  }

  /** Makes replicas find the leader's node gone, although it is running. */
  refuse(replicas: readonly Replica[]): void {
    this.cluster.network.refuse(replicas.map(({ nodeId }) => [nodeId, this.leader.nodeId]));
  }

  /** Cuts `follower` off while it is paused, so that it does not notice the partition. */
  pauseAndIsolate(ticks: number): void {
    this.hostOf(this.follower).pause(ticks * this.tickUs);
    this.sever([this.leader, ...this.followers], [this.follower], "out");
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
    const name = `a call of the drill "${this.#name}"`;
    return this.cluster.call(through, { name, timeoutMs: Infinity, ...options, run });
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
    const end = world.now + ticks * this.tickUs;
    await world.run(() => outcome.isSettled || world.now > end);
    return outcome.error ?? this.fail(`${name} does not fail within ${ticks} ticks`);
  }

  fail(problem: string): never {
    violated("availability", `${this.#name}: ${problem}`);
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
    return waitFor(cluster, () => {
      const late = running.find(({ peer }) => peer?.quiescedLeader === leader.peerId);
      return late && `${this.#name}: ${late.name} still follows it`;
    }, now + (electionTick + 4) * tickUs + turnMaxUs);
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
    return waitFor(this.cluster, () => holds() ? undefined : `${this.#name}: ${problem}`);
  }

  ticks(count: number): Promise<void> {
    return this.cluster.world.runFor(count * this.tickUs);
  }
}
