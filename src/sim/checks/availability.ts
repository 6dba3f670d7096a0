/**
 * Availability drills. Each disturbs a fast, converged cluster through a stale member list, a
 * snapshot fault or a membership call, and requires a specific outcome.
 *
 * @module
 */

import type { Node, RequestOptions } from "../../node/mod.ts";
import { cutLinks, type Direction } from "../cluster/network.ts";
import type { Replica } from "../cluster/replica.ts";
import { hasNoEntries } from "../faults/targeted/context.ts";
import type { Environment } from "../world/environment.ts";
import type { RandomStream } from "../world/random.ts";
import { divergence, lostMember, membersOf, waitFor } from "./convergence.ts";
import { Drill, type DrillOptions, type Drills } from "./drill.ts";
import { expectProgress } from "./majority.ts";

/** Maximum writes with which a drill tries to make the leader compact its log. */
const COMPACTING_WRITES_MAX = 80;
/** Exceeds the lag at which a learner is promoted without waiting. */
const BACKLOG_ENTRIES = 1_100;
const UNUSED_PEER_ID = 999;
const NO_DEADLINE: RequestOptions = { timeoutMs: Infinity };

/** Runs one drill in a single-region cluster. */
export async function runAvailabilityDrill(options: DrillOptions): Promise<void> {
  const { cluster, membership, random } = options;
  const { world, regions: [region] } = cluster;
  const isComplete = (): boolean =>
    region.oracle.configuration.voters.length >= 3 && lostMember(region) === undefined;
  const isDamaged = [...cluster.hosts.values()].some((host) => host.snapshotFaults.mayLoseState);
  if (!isComplete() || isDamaged || !membership.isIdle) return;
  world.speedUp();
  // Let slow messages, writes and pauses end.
  const calmAt = world.now + 2 * world.electionTimeoutUs;
  await waitFor(cluster, () => {
    const isCalm = world.now >= calmAt && [...cluster.hosts.values()].every((host) => host.isCalm);
    return isCalm ? divergence(cluster, region) : "a node is paused";
  });
  if (!isComplete()) return;
  const [name, run] = random.pick(drillsFor(world.environment, random));
  world.coverage.add("availability drills");
  await run(new Drill(options, region, name));
  cluster.heal();
}

function drillsFor({ compaction, inMemory }: Environment, random: RandomStream) {
  if (compaction.entriesMax === undefined) return Object.entries(MEMBER_DRILLS);
  if (inMemory && random.hits(700)) return Object.entries(STORED_SNAPSHOT_DRILLS);
  return Object.entries({ ...MEMBER_DRILLS, ...SNAPSHOT_DRILLS });
}

/** Drills for a log that is compacted. */
const SNAPSHOT_DRILLS: Drills = {
  async "a follower's disk damages the snapshot that it receives"(drill) {
    const { cluster, follower } = drill;
    if (!await outrun(drill, [follower])) return;
    cluster.hostOf(follower).snapshotFaults.damage(5 * cluster.world.environment.tickUs);
    await catchesUp(drill, follower);
  },
  async "two followers need snapshots, and one never receives it"(drill) {
    const { cluster, follower: dead } = drill;
    const other = await addLearner(drill);
    if (!await outrun(drill, [dead, other])) return;
    cluster.network.hangSnapshots(dead.nodeId, Infinity);
    cluster.hostOf(dead).start();
    await drill.ticks(drill.electionTick);
    await catchesUp(drill, other);
  },
};

/** Drills for the stored snapshots of an in-memory state machine. */
const STORED_SNAPSHOT_DRILLS: Drills = {
  async "a follower needs a snapshot, and taking one is slow"(drill) {
    const { cluster, leader, follower, region: { oracle } } = drill;
    if (!await outrun(drill, [follower])) return;
    await write(drill);
    await drill.ticks(drill.electionTick);
    const faults = cluster.hostOf(leader).snapshotFaults;
    const [{ attempts }, { commitIndex }] = [faults, oracle];
    faults.slowUntil = Infinity;
    cluster.hostOf(follower).start();
    await drill.until("it does not catch up", () => {
      if (faults.attempts === attempts) return follower.state.lastApplied() >= commitIndex;
      // Log compaction also takes snapshots, but no transfer waits for those.
      const { outgoingSnapshots } = cluster.hostOf(leader).status(leader.regionId)!;
      if (!outgoingSnapshots.some(({ waiting }) => waiting)) return true;
      return drill.fail("the leader does not send its stored snapshot");
    });
  },
  async "a follower needs a snapshot, and the leader's is damaged"(drill) {
    const { cluster, leader, follower } = drill;
    if (!await outrun(drill, [follower])) return;
    cluster.hostOf(leader).snapshotFaults.damage(0);
    await catchesUp(drill, follower);
  },
  async "the longest log of the majority has lost its state"(drill) {
    const { cluster, leader, follower, region } = drill;
    const { voters } = region.oracle.configuration;
    if (follower.durable.truncatedIndex <= 1) return;
    const others = drill.followers.filter((replica) =>
      replica !== follower && voters.includes(replica.peerId)
    );
    const lagging = others.slice(0, Math.floor(voters.length / 2));
    drill.filter([leader], lagging, hasNoEntries);
    drill.write();
    await drill.ticks(1);
    const down = membersOf(region).filter((replica) => !lagging.includes(replica))
      .map((replica) => cluster.hostOf(replica));
    for (const host of down) host.crash(true);
    const damaged = cluster.hostOf(follower);
    damaged.snapshotFaults.damage(0);
    damaged.start();
    cluster.network.heal();
    await expectProgress(cluster, down.filter((host) => host !== damaged), drill.command);
  },
};

/** Drills for any cluster. */
const MEMBER_DRILLS: Drills = {
  async "the leader's process is killed"(drill) {
    const { cluster, leader, follower, followers, term } = drill;
    if (drill.random.hits(500)) drill.filter([leader], [follower], hasNoEntries);
    await write(drill);
    if (leader.peer!.term > term) return;
    cluster.kill(cluster.hostOf(leader));
    await drill.ticks(drill.electionTick - 2);
    if (followers.every(({ peer }) => peer!.term === term)) drill.fail("no election begins");
    await drill.newLeader();
  },
  async "one entry takes many election timeouts to cross the leader's links"(drill) {
    const { cluster, leader, follower, followers, term, electionTick, random } = drill;
    const through = random.pick([leader, follower]);
    limitLeader(drill, "both", 1);
    const isCommitted = drill.write(through);
    await drill.ticks(electionTick);
    // The confirmation needs no entry, although the state machine may.
    const read = drill.call(through, (node, it) => node.read({ ...it, waitForApply: false }));
    await drill.ticks(electionTick);
    if (!read.isSettled) drill.fail("a read waits behind it");
    await drill.ticks(4 * electionTick);
    if (
      [leader, ...followers].some(({ peer }) => peer!.leader !== leader.peerId || peer!.term > term)
    ) {
      drill.fail("the term ends");
    }
    limitLeader(drill, "both", Infinity);
    await drill.until("it is not committed", isCommitted);
    cluster.world.coverage.add("leaders kept on a busy link");
  },
  async "the leader's heartbeats arrive, but its entries vanish"(drill) {
    limitLeader(drill, "out", 0);
    await drill.until("a write is not committed", drill.write(drill.follower));
    drill.cluster.world.coverage.add("leaders deposed by a black hole");
  },
  async "a firewall rejects a minority, and a proxy resets the other connections"(drill) {
    const { cluster, leader, followers, region: { oracle }, term } = drill;
    // The reset may drop a heartbeat, so the next one must arrive within the election timeout.
    if (drill.electionTick <= 2 * cluster.world.environment.heartbeatTick) return;
    const { voters } = oracle.configuration;
    const rejected = followers.filter(({ peerId }) => voters.includes(peerId))
      .slice(0, (voters.length - 1) >> 1);
    drill.sever([leader], rejected);
    for (const { nodeId } of followers) cluster.network.reset(leader.nodeId, nodeId);
    drill.refuse(rejected);
    await drill.ticks(3 * drill.electionTick);
    if ([leader, ...followers].some(({ peer }) => peer!.term > term)) drill.fail("the term ends");
  },
  async "the majority consists of a stale voter and members that it does not know"(drill) {
    const { cluster, membership, region, follower } = drill;
    const { voters } = region.oracle.configuration;
    cluster.hostOf(follower).crash(true);
    const added: Replica[] = [];
    for (const removed of voters.filter((id) => id !== follower.peerId)) {
      if (added.length === Math.floor(voters.length / 2)) break;
      added.push(membership.fresh(region));
      const [through, { peerId }] = [await leaderOf(drill), added.at(-1)!];
      await drill.succeeds("replace", membership.replace(through, removed, peerId, NO_DEADLINE));
    }
    await drill.ticks(drill.random.below(3));
    const down = [...cluster.hosts.values()]
      .filter(({ id, isRunning }) => isRunning && !added.some(({ nodeId }) => nodeId === id));
    for (const host of down) host.crash(true);
    cluster.hostOf(follower).start();
    await expectProgress(cluster, down, drill.command);
  },
  async "calls that cannot complete are aborted"(drill) {
    const { cluster, leader, follower, followers, region: { oracle } } = drill;
    const through = drill.random.pick([leader, follower]);
    const to = through === leader ? follower : through;
    const peerId = UNUSED_PEER_ID;
    const calls: Record<string, (node: Node, options: RequestOptions) => Promise<unknown>> = {
      read: (node, options) => node.read(options),
      remove: (node, options) => node.remove(peerId, options),
      promote: (node, options) => node.promote(peerId, options),
      replace: (node, options) => node.replace(peerId + 1, { peerId }, options),
      transferLeader: (node, options) => node.transferLeader(to.peerId, options),
      propose: (node, options) => node.propose(oracle.propose(drill.command).command, options),
    };
    drill.filter([leader, ...followers], [leader, ...followers], () => false);
    await drill.until("a leader remains", () => through.peer!.leader === 0);
    for (const [name, run] of Object.entries(calls)) {
      const signal = cluster.hostOf(through).abortAfter(drill.random.between(1, 15_000));
      await drill.fails(`an aborted ${name}`, drill.call(through, run, { signal }), 3);
    }
  },
  async "replace is repeated after a timeout, and after it took effect"(drill) {
    const { cluster, membership, region, leader, follower } = drill;
    const { voters } = region.oracle.configuration;
    const added = membership.fresh(region);
    const through = drill.random.pick(membersOf(region).filter((each) => each !== follower));
    const removed = follower.peerId;
    cluster.hostOf(added).crash(true);
    const first = membership.replace(leader, removed, added.peerId, { timeoutMs: 30 });
    await drill.fails("replace", first, 6);
    cluster.hostOf(added).start();
    for (const name of ["the second replace", "the third replace"]) {
      const again = membership.replace(through, removed, added.peerId, NO_DEADLINE);
      const result = await drill.succeeds(name, again);
      if (result.voters.length === voters.length && !result.voters.includes(removed)) continue;
      drill.fail(`${name} leaves voters ${result.voters}`);
    }
  },
  async "leadership is transferred to a member that cannot lead"(drill) {
    const { cluster, region, leader, follower, followers } = drill;
    const through = drill.random.pick([leader, ...followers.filter((each) => each !== follower)]);
    cluster.hostOf(follower).crash(true);
    await drill.ticks(2 * drill.electionTick);
    for (const to of [UNUSED_PEER_ID, ...region.oracle.configuration.learners, follower.peerId]) {
      const name = `transferLeader(${to})`;
      const outcome = drill.call(through, (node, options) => node.transferLeader(to, options));
      const { mayHaveTakenEffect } = await drill.fails(name, outcome, 4);
      if (mayHaveTakenEffect) drill.fail(`${name} has an unknown outcome`);
    }
  },
  async "a write is forwarded during a transfer that fails"(drill) {
    const { cluster, leader, follower } = drill;
    let hasBegun = false;
    drill.filter([leader], [follower], ({ type }) => type !== "timeout-now" || !(hasBegun = true));
    cluster.transfer(leader, follower.peerId);
    await cluster.world.run(() => hasBegun || cluster.hostOf(leader).calls.size === 0);
    await drill.until("the write is lost", drill.write(follower));
  },
  async "the leader is removed"(drill) {
    const { leader: { peerId }, region: { oracle } } = drill;
    const through = drill.random.pick([drill.leader, drill.follower]);
    const outcome = drill.membership.remove(through, peerId, false, NO_DEADLINE);
    const { index } = await drill.succeeds("remove", outcome);
    if (oracle.committedTerm(index) === drill.term) drill.fail("it does not hand over first");
  },
  async "the operator promotes a learner while a voter is down"(drill) {
    const { cluster, leader, follower } = drill;
    const { peerId } = await addLearner(drill);
    cluster.hostOf(follower).crash(true);
    await write(drill);
    await drill.succeeds("promote", drill.membership.promote(leader, peerId, NO_DEADLINE));
    await write(drill);
  },
  async "a learner is promoted behind a backlog of uncommitted writes"(drill) {
    const { cluster, leader } = drill;
    if (Object.keys(cluster.world.environment.limits).length > 0) return;
    const { peerId } = await addLearner(drill);
    // An empty append would be rejected, and a learner that is being probed is not promoted.
    drill.filter([leader], membersOf(drill.region), ({ type }) => type !== "append");
    for (let count = 0; count < BACKLOG_ENTRIES; count++) drill.write();
    await drill.ticks(1);
    // Behind another change, the promotion is checked only after the backlog has committed.
    const backlog = leader.peer!.logEntries(leader.peer!.commitIndex + 1, Infinity);
    if (backlog.some(({ type }) => type !== "normal")) return cluster.network.heal();
    const outcome = drill.membership.promote(leader, peerId, NO_DEADLINE);
    await drill.ticks(drill.electionTick + 2);
    cluster.network.heal();
    await drill.succeeds("promote", outcome);
  },
};

function limitLeader(drill: Drill, direction: Direction, bytesPerTick: number): void {
  const others = drill.followers.map(({ nodeId }) => nodeId);
  drill.cluster.network.limit(cutLinks([drill.leader.nodeId], others, direction), bytesPerTick);
}

async function leaderOf(drill: Drill): Promise<Replica> {
  const find = () => membersOf(drill.region).find(({ peer }) => peer?.state === "leader");
  await drill.until("no leader is elected", () => find() !== undefined);
  return find()!;
}

/** Adds a learner and waits until it has caught up. */
async function addLearner(drill: Drill): Promise<Replica> {
  const { cluster, membership, region, leader } = drill;
  const learner = membership.fresh(region);
  await drill.succeeds("addLearner", membership.addLearner(leader, learner.peerId, NO_DEADLINE));
  await waitFor(cluster, () => divergence(cluster, region));
  return learner;
}

function write(drill: Drill): Promise<void> {
  return drill.until("a write is not committed", drill.write());
}

/** Crashes followers and writes until they need a snapshot. Returns false if they never do. */
async function outrun(drill: Drill, followers: readonly Replica[]): Promise<boolean> {
  const { cluster, leader } = drill;
  for (const follower of followers) cluster.hostOf(follower).crash(true);
  const { lastIndex } = leader.written;
  for (let writes = 0; writes < COMPACTING_WRITES_MAX; writes++) {
    if (leader.written.truncatedIndex > lastIndex) return true;
    await write(drill);
  }
  return false;
}

/** Restarts a follower, which must then apply all committed entries. */
function catchesUp(drill: Drill, follower: Replica): Promise<void> {
  const { commitIndex } = drill.region.oracle;
  drill.cluster.hostOf(follower).start();
  return drill.until(
    `${follower.name} does not catch up`,
    () => follower.state.lastApplied() >= commitIndex,
  );
}
