/**
 * Targeted election faults: partitions between the majorities of a joint configuration, re-election
 * of a leader whose entries were overwritten, and voter disk loss.
 *
 * @module
 */

import type { Replica } from "../../cluster/replica.ts";
import {
  delay,
  type FaultContext,
  hasNoEntries,
  type Script,
  transferBack,
  until,
} from "./context.ts";

/**
 * Partitions the outgoing majority from the incoming majority of a joint configuration. The leader
 * applies slowly, so it keeps committing under the old configuration. The incoming majority lacks
 * those entries and must not elect a leader.
 */
export function* splitMajorities(context: FaultContext): Script {
  if (context.learner() === undefined) {
    context.membership.change(context.region, "add-learner", context.random);
    yield until(() => context.learner() !== undefined, 60_000);
  }
  const promoted = context.learner();
  if (promoted === undefined) return;
  const leader = context.stableLeader();
  if (leader === undefined) return;
  const others = context.otherVoters(leader);
  const { voters } = context.region.oracle.configuration;
  const { majority } = context;
  if (voters.length % 2 === 0 || others.length + 1 < voters.length) return;
  const leaderSide = [leader, ...others.slice(0, majority - 1)];
  const otherSide = others.slice(majority - 1);
  const removed = context.random.pick(leaderSide);
  context.hostOf(leader).slowMachines(6 * context.electionTimeoutUs);
  const isBehind = (): boolean =>
    context.leads(leader) && leader.peer!.lastApplied < leader.peer!.commitIndex;
  if (!(yield until(isBehind, 60_000))) return;
  context.membership.swap(context.region, leader, removed.peerId, promoted.peerId);
  const isKnown = (): boolean =>
    otherSide.some(({ confState }) => confState.votersOutgoing.length > 0);
  if (!(yield until(isKnown, 60_000)) || !context.leads(leader)) return;
  if (leader.confState.votersOutgoing.length > 0) return;
  context.reached("partitions along the two majorities of a joint configuration");
  context.sever(leaderSide, context.allExcept(...leaderSide));
  const isElected = (): boolean =>
    [...otherSide, promoted].some((replica) => context.leads(replica));
  yield until(isElected, 4 * context.electionTimeoutUs);
}

/**
 * Replicates entries to only one follower, then isolates that follower and the leader. The rest
 * elect a new leader, which transfers leadership back. The original leader now has a shorter log,
 * so the follower's earlier acknowledgements must not count.
 */
export function* shortenTail(context: FaultContext, leader: Replica): Script {
  const [follower, ...rest] = context.otherVoters(leader);
  if (rest.length < context.majority) return;
  const { term } = leader.peer!;
  const others = context.allExcept(leader, follower);
  const unblockAppends = context.filter([leader], others, hasNoEntries);
  const isAhead = (entries: number): boolean =>
    context.leads(leader) && follower.durable.lastIndex >= leader.peer!.commitIndex + entries;
  yield until(() => isAhead(5), 40_000);
  if (!isAhead(1)) return;
  yield delay(3 * context.tickUs / 10);
  const heal = context.sever([leader, follower], others);
  unblockAppends();
  const isReplaced = (): boolean => context.laterLeader(term) !== undefined;
  if (!(yield until(isReplaced, 5 * context.electionTimeoutUs))) return;
  context.sever([follower], context.allExcept(follower));
  heal();
  const length = leader.written.lastIndex;
  if (!(yield* transferBack(context, leader, term, 8))) return;
  if (leader.written.lastIndex <= length) context.reached("leaders re-elected with a shorter log");
  yield delay(3 * context.tickUs);
}

/**
 * Erases a voter's disk and isolates the leader, so that the voter forms a majority with replicas
 * that lack committed entries. The voter must not vote for them.
 */
export function* wipeVoter(context: FaultContext, leader: Replica): Script {
  const [voter, ...rest] = context.otherVoters(leader);
  const { majority } = context;
  if (rest.length + 1 < majority) return;
  // A sole first member that no claim reaches looks new. A lost-state drill wipes it instead.
  if (context.cluster.beganAlone && voter.nodeId === 1) return;
  const leaderSide = [leader, ...rest.slice(0, majority - 2)];
  const lagging = rest.slice(majority - 2);
  if (lagging.length + 1 < majority || !context.membership.canLoseDisk(voter.nodeId)) return;
  context.filter([leader], lagging, hasNoEntries);
  const isAhead = (): boolean =>
    context.leads(leader) &&
    lagging.every(({ written }) => written.lastIndex < leader.peer!.commitIndex);
  if (!(yield until(isAhead, 60_000)) || !context.membership.canLoseDisk(voter.nodeId)) return;
  context.sever(leaderSide, context.allExcept(...leaderSide));
  context.reached("restarts with an empty disk");
  context.cluster.forget(context.hostOf(voter));
  context.cluster.world.schedule(2_000, () => context.hostOf(voter).start());
  context.reached("wiped voters needed for a majority");
  yield until(
    () => lagging.some((replica) => context.leads(replica)),
    4 * context.electionTimeoutUs,
  );
}
