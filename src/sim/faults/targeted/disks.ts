/**
 * Targeted disk faults: stalls between a new term's hard state and entry writes, stalls while a
 * follower awaits a snapshot, and crashes during snapshot installation.
 *
 * @module
 */

import { INITIAL_INDEX } from "../../../node/mod.ts";
import type { Replica } from "../../cluster/replica.ts";
import { delay, type FaultContext, hasEntries, type Script, until } from "./context.ts";

/**
 * Stalls the leader's disk while a new leader is elected, and completes the old writes once the old
 * leader learns the new term. Then stalls the disk again while the new leader overwrites those
 * entries, and completes the term write before the entry write.
 */
export function* hangAtNewTerm(context: FaultContext, leader: Replica): Script {
  const others = context.allExcept(leader);
  const { term } = leader.peer!;
  const unblockOutgoing = context.filterMessages(
    [leader],
    others,
    (message) => !hasEntries(message),
  );
  const resumeDisk = context.stall(leader, 20 * context.electionTimeoutUs);
  const hasTail = (): boolean =>
    leader.written.lastIndex > leader.durable.lastIndex &&
    others.every(({ written }) => written.lastIndex < leader.written.lastIndex);
  if (!(yield until(() => context.isLive(leader) && hasTail(), 30_000))) return;
  const heal = context.sever([leader], others);
  const isReplaced = (): boolean => (context.laterLeader(term)?.peer?.commitIndex ?? 0) > 0;
  if (!(yield until(isReplaced, 5 * context.electionTimeoutUs))) return;
  const last = leader.written.lastIndex;
  const unblockIncoming = context.filterMessages(others, [leader], ({ type }) => type !== "append");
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
 * Makes a follower need a snapshot, and delays its responses until the leader's disk is stalled, so
 * the leader withholds the snapshot. Prevents other elections until the disk resumes.
 */
export function* withholdSnapshot(context: FaultContext, leader: Replica): Script {
  const [follower, ...rest] = context.otherVoters(leader);
  if (rest.length < 1) return;
  const releaseResponses = context.hold([follower], [leader]);
  const unblockAppends = context.filterMessages(
    [leader],
    [follower],
    (message) => !hasEntries(message),
  );
  context.unreachable(leader, follower);
  const isBehind = (): boolean =>
    context.leads(leader) && leader.written.truncatedIndex > follower.written.lastIndex;
  if (!(yield until(isBehind, 80_000))) return;
  context.unreachable(leader, follower);
  const resumeDisk = context.stall(leader, 20 * context.electionTimeoutUs);
  for (const replica of rest) context.sever([replica], context.allExcept(replica));
  const { diskStalls } = leader.peer!.counters;
  const hangs = (): boolean =>
    context.leads(leader) && leader.peer!.counters.diskStalls > diskStalls;
  if (!(yield until(hangs, 3 * context.electionTimeoutUs))) return;
  releaseResponses();
  yield delay(2 * context.tickUs);
  unblockAppends();
  if (context.leads(leader)) context.reached("snapshots needed from a leader with a stalled disk");
  resumeDisk();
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
