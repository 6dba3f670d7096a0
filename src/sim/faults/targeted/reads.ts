/**
 * Targeted read faults: delayed heartbeat responses to a deposed leader, and a read that stays
 * pending until its leader is re-elected.
 *
 * @module
 */

import type { Replica } from "../../cluster/replica.ts";
import { delay, type FaultContext, type Script, transferBack, until } from "./context.ts";

/** Waits until `successor` campaigns. */
function campaigns(context: FaultContext, successor: Replica) {
  const holds = () => context.isLive(successor) && successor.peer!.state === "candidate";
  return until(holds, 4 * context.tickUs);
}

/** Waits until `leader` still leads although a leader of a later term has a higher commit index. */
function isOvertaken(context: FaultContext, leader: Replica) {
  return until(() => {
    if (!context.leads(leader)) return false;
    const { term, commitIndex } = leader.peer!;
    return (context.laterLeader(term)?.peer?.commitIndex ?? 0) > commitIndex;
  }, 5 * context.tickUs);
}

/** Waits until a replica starts its next read round. */
function startsRead(context: FaultContext, replica: Replica) {
  const rounds = replica.peer!.counters.readRounds;
  const holds = () => context.isLive(replica) && replica.peer!.counters.readRounds > rounds;
  return until(holds, 5 * context.tickUs);
}

/**
 * Transfers leadership while delaying all messages to the old leader. After the new leader commits,
 * issues a read on the old leader and releases the earlier heartbeat responses, which must not
 * confirm the read.
 */
export function* delayHeartbeatResponses(context: FaultContext, leader: Replica): Script {
  const [successor] = context.otherVoters(leader);
  if (successor === undefined) return;
  context.cluster.transfer(leader, successor.peerId);
  if (!(yield campaigns(context, successor)) || !context.leads(leader)) return;
  context.hold(context.allExcept(leader), [leader]);
  context.cluster.probe(leader);
  if (!(yield isOvertaken(context, leader))) return;
  const read = context.cluster.probe(leader);
  if (!(yield startsRead(context, leader)) || !context.leads(leader)) return;
  if (read.value === undefined) context.reached("reads issued on a deposed leader");
}

/**
 * Leaves a follower connected only to the old leader while a new leader commits entries. The
 * follower forwards a read and is paused. The old leader is then re-elected, and its read response
 * is the first message that the follower receives in the new term.
 */
export function* reelectDuringRead(context: FaultContext, leader: Replica): Script {
  const [successor, follower, ...rest] = context.otherVoters(leader);
  if (rest.length + 1 < context.majority) return;
  const { term } = leader.peer!;
  context.sever([follower], context.allExcept(follower, leader));
  context.cluster.transfer(leader, successor.peerId);
  if (!(yield campaigns(context, successor)) || !context.leads(leader)) return;
  const releaseMessages = context.hold(context.allExcept(leader, follower), [leader]);
  if (!(yield isOvertaken(context, leader)) || !context.isLive(follower)) return;
  if (follower.peer!.leader !== leader.peerId) return;
  context.cluster.probe(follower);
  if (!(yield startsRead(context, follower)) || follower.peer!.term > term) return;
  context.filter([leader], [follower], ({ type }) => type === "read-index-response");
  context.hostOf(follower).pause(15 * context.tickUs);
  const end = context.cluster.world.now + 15 * context.tickUs;
  yield delay(context.tickUs / 2);
  releaseMessages();
  if (yield* transferBack(context, leader, term, 6)) {
    context.reached("reads pending across a leader's re-election");
  }
  yield delay(Math.max(0, end - context.cluster.world.now) + context.tickUs / 2);
}
