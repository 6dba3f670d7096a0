/**
 * Targeted disk faults: stalls between a new term's hard state and entry writes, slow disks on
 * all members, and crashes during snapshot installation.
 *
 * @module
 */

import { INITIAL_INDEX } from "../../../node/mod.ts";
import type { Replica } from "../../cluster/replica.ts";
import { violated } from "../../errors.ts";
import { delay, type FaultContext, hasNoEntries, type Script, until } from "./context.ts";

/**
 * Stalls the leader's disk while a new leader is elected, and completes the old writes once the old
 * leader learns the new term. Then stalls the disk again while the new leader overwrites those
 * entries, and completes the term write before the entry write.
 */
export function* hangAtNewTerm(context: FaultContext, leader: Replica): Script {
  const others = context.allExcept(leader);
  const { term } = leader.peer!;
  const unblockOutgoing = context.filter([leader], others, hasNoEntries);
  const resumeDisk = context.stall(leader, 20 * context.electionTimeoutUs);
  const hasTail = (): boolean =>
    leader.written.lastIndex > leader.durable.lastIndex &&
    others.every(({ written }) => written.lastIndex < leader.written.lastIndex);
  if (!(yield until(() => context.isLive(leader) && hasTail(), 30_000))) return;
  const heal = context.sever([leader], others);
  const isReplaced = (): boolean => (context.laterLeader(term)?.peer?.commitIndex ?? 0) > 0;
  if (!(yield until(isReplaced, 5 * context.electionTimeoutUs))) return;
  const last = leader.written.lastIndex;
  const unblockIncoming = context.filter(others, [leader], ({ type }) => type !== "append");
  unblockOutgoing();
  heal();
  const knowsNewTerm = (): boolean => leader.written.state.hardState.currentTerm > term;
  if (!(yield until(() => context.isLive(leader) && knowsNewTerm(), 6 * context.tickUs))) return;
  resumeDisk();
  const before = leader.written.entriesReplaced;
  if (!(yield until(() => leader.durable.lastIndex >= last, 30_000))) return;
  const resumeTermWrite = context.stall(leader, 20 * context.electionTimeoutUs);
  if (leader.durable.state.hardState.currentTerm > term) return;
  unblockIncoming();
  const isOvertaken = (): boolean =>
    leader.written.entriesReplaced > before && (leader.peer?.commitIndex ?? 0) >= last;
  if (!(yield until(isOvertaken, 2 * context.electionTimeoutUs))) return;
  context.reached("disk stalls between a new leader's term and entry writes");
  resumeTermWrite();
  yield until(() => leader.durable.state.hardState.currentTerm > term, 20_000);
  context.stall(leader, 3 * context.tickUs);
  yield delay(3 * context.tickUs);
}

/**
 * Makes every sync of every node take longer than an election timeout. The leader must stay, and if
 * it crashes, an election must still succeed. A leader whose disk then hangs must hand over.
 */
export function* slowDisks(context: FaultContext, leader: Replica): Script {
  const { electionTimeoutUs, random } = context;
  const expect = (holds: boolean, problem: string): void => {
    if (!holds && context.isUndisturbed) violated("availability", problem);
  };
  const { term } = leader.peer!;
  const followers = context.otherVoters(leader);
  const isSettled = followers.every(({ peer }) =>
    peer!.leader === leader.peerId && peer!.term === term
  );
  if (followers.length < 2 || !isSettled || leader.peer!.establishedTerm === 0) return;
  const hasElection = (): boolean => followers.some(({ peer }) => (peer?.term ?? 0) > term);
  const voters = [leader, ...followers];
  // A follower that was recently slow is rightly no successor yet.
  if (voters.every(({ peer }) => peer!.counters.diskStalls === 0) && random.hits(400)) {
    context.stall(leader, 100 * electionTimeoutUs);
    const isOvertaken = (): boolean => leader.peer!.commitIndex > leader.durable.lastIndex;
    if (!(yield until(() => context.leads(leader) && isOvertaken(), electionTimeoutUs))) return;
    return expect(yield until(hasElection, 5 * electionTimeoutUs), "a hung leader stayed");
  }
  // Otherwise the followers could finish a write just in time, and really be faster.
  const isIdle = ({ peer, durable }: Replica): boolean =>
    peer?.status().pendingAppends === 0 && durable.lastIndex === leader.written.lastIndex;
  if (!(yield until(() => voters.every(isIdle), electionTimeoutUs)) || hasElection()) return;
  context.throttleDisks(random.between(electionTimeoutUs, 3 * electionTimeoutUs));
  expect(!(yield until(hasElection, 8 * electionTimeoutUs)), "slow disks caused an election");
  context.reached("slow disks on all members");
  if (!context.leads(leader) || random.hits(500)) return;
  context.crash(leader, electionTimeoutUs);
  const isReplaced = (): boolean => context.laterLeader(term) !== undefined;
  expect(yield until(isReplaced, 80 * electionTimeoutUs), "slow disks prevented an election");
}

/**
 * Crashes a follower during snapshot installation, after its log is truncated but before its state
 * machine is restored. The restart must complete the installation.
 */
export function* crashInstalling(context: FaultContext, leader: Replica): Script {
  const [follower, ...rest] = context.otherVoters(leader);
  if (rest.length < 1) return;
  const heal = context.sever([follower], context.allExcept(follower));
  const isBehind = (): boolean =>
    context.leads(leader) && leader.written.truncatedIndex > follower.written.lastIndex;
  if (!(yield until(isBehind, 150_000))) return;
  heal();
  const isInstalling = (): boolean =>
    context.isLive(follower) && follower.durable.truncatedIndex > follower.state.lastApplied() &&
    follower.durable.truncatedIndex > INITIAL_INDEX;
  if (!(yield until(isInstalling, 5 * context.electionTimeoutUs))) return;
  context.reached("crashes while a snapshot is installed");
  context.crash(follower, 2_000);
}
