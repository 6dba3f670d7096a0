/**
 * Targeted read faults: delayed heartbeat responses to a deposed leader, and a read that stays
 * pending until its leader is re-elected.
 *
 * @module
 */

import type { Replica } from "../../cluster/replica.ts";
import { delay, type FaultContext, type Script, transferBack, until } from "./context.ts";

/** Whether a leader of a later term has a higher commit index than `replica`. */
function isOvertaken(context: FaultContext, replica: Replica): boolean {
  if (!context.isLive(replica)) return false;
  const { term, commitIndex } = replica.peer!;
  const later = context.laterLeader(term);
  return later !== undefined && later.peer!.commitIndex > commitIndex;
}

/**
 * Transfers leadership while delaying all messages to the old leader. After the new leader commits,
 * issues a read on the old leader and releases the earlier heartbeat responses, which must not
 * confirm the read.
 */
export function* delayHeartbeatResponses(context: FaultContext, leader: Replica): Script {
  const [successor] = context.otherVoters(leader);
  if (successor === undefined) return;
  context.transfer(leader, successor);
  const campaigns = (): boolean =>
    context.isLive(successor) && successor.peer!.state === "candidate";
  if (!(yield until(campaigns, 4 * context.tickUs)) || !context.leads(leader)) return;
  context.hold(context.allExcept(leader), [leader]);
  context.read(leader);
  const isStale = (): boolean => context.leads(leader) && isOvertaken(context, leader);
  if (!(yield until(isStale, 5 * context.tickUs))) return;
  const read = context.read(leader);
  const rounds = leader.peer!.counters.readRounds;
  const isReadStarted = (): boolean =>
    context.isLive(leader) && leader.peer!.counters.readRounds > rounds;
  if (!(yield until(isReadStarted, 5 * context.tickUs)) || !context.leads(leader)) return;
  if (!read.isServed) context.reached("reads issued on a deposed leader");
}

/**
 * Leaves a follower connected only to the old leader while a new leader commits entries. The
 * follower forwards a read and is paused. The old leader is then re-elected, and its read response
 * is the first message that the follower receives in the new term.
 */
export function* reelectDuringRead(context: FaultContext, leader: Replica): Script {
  const [successor, follower, ...rest] = context.otherVoters(leader);
  const { voters } = context.region.oracle.configuration;
  if (rest.length + 1 < Math.floor(voters.length / 2) + 1) return;
  const { term } = leader.peer!;
  context.sever([follower], context.allExcept(follower, leader));
  context.transfer(leader, successor);
  const campaigns = (): boolean =>
    context.isLive(successor) && successor.peer!.state === "candidate";
  if (!(yield until(campaigns, 4 * context.tickUs)) || !context.leads(leader)) return;
  const releaseMessages = context.hold(context.allExcept(leader, follower), [leader]);
  const isStale = (): boolean => context.leads(leader) && isOvertaken(context, leader);
  if (!(yield until(isStale, 5 * context.tickUs)) || !context.isLive(follower)) return;
  if (follower.peer!.leader !== leader.peerId) return;
  context.read(follower);
  const rounds = follower.peer!.counters.readRounds;
  const isReadStarted = (): boolean =>
    context.isLive(follower) && follower.peer!.counters.readRounds > rounds;
  if (!(yield until(isReadStarted, 5 * context.tickUs)) || follower.peer!.term > term) return;
  context.filterMessages([leader], [follower], ({ type }) => type === "read-index-response");
  context.hostOf(follower).pause(15 * context.tickUs);
  const end = context.now + 15 * context.tickUs;
  yield delay(context.tickUs / 2);
  releaseMessages();
  if (yield* transferBack(context, leader, term, 6)) {
    context.reached("reads pending across a leader's re-election");
  }
  yield delay(Math.max(0, end - context.now) + context.tickUs / 2);
}
