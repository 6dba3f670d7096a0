/**
 * Invariants that a replica's status must satisfy after every message, including forged messages.
 *
 * @module
 */

import { NO_PEER, type Status } from "../../../../src/raft/mod.ts";

/** Thrown when a replica violates an invariant. */
export class InvariantViolation extends Error {
  override readonly name = "InvariantViolation";
}

/** Checks that a replica's status is consistent and a valid successor of its previous status. */
export function checkStatus(now: Status, before: Status, window: number): void {
  const { currentTerm, votedFor, commitIndex } = now.hardState;
  const old = before.hardState;
  check(currentTerm >= old.currentTerm, "the term never decreases");
  check(commitIndex >= old.commitIndex, "the commit index never decreases");
  check(now.applied >= before.applied, "the applied index never decreases");
  check(
    currentTerm !== old.currentTerm || old.votedFor === NO_PEER || votedFor === old.votedFor,
    "a vote never changes within a term",
  );
  check(now.applied <= commitIndex, "applied index <= commit index");
  check(commitIndex <= now.lastIndex, "commit index <= last index");
  check(now.firstIndex <= commitIndex + 1, "only committed entries are compacted");
  checkRole(now);
  if (now.progress !== undefined) checkProgress(now, window);
}

function checkRole({ id, softState, hardState, leadTransferee, progress }: Status): void {
  const { role, leader } = softState;
  check((role === "leader") === (progress !== undefined), "only a leader tracks progress");
  if (role === "leader") check(leader === id, "a leader reports itself as leader");
  else check(leader !== id, "only a leader reports itself as leader");
  if (role !== "leader") check(leadTransferee === NO_PEER, "only a leader transfers leadership");
  if (role === "candidate" || role === "precandidate") {
    check(leader === NO_PEER, "a candidate knows no leader");
  }
  if (role === "candidate") check(hardState.votedFor === id, "a candidate votes for itself");
}

function checkProgress({ id, progress, lastIndex, confState }: Status, window: number): void {
  const peers = [...confState.voters, ...confState.votersOutgoing, ...confState.learners];
  check(progress!.size === new Set(peers).size, "progress has one record per peer");
  for (const [peer, state] of progress!) {
    check(peers.includes(peer), "progress is tracked only for configured peers");
    check(state.matchIndex < state.nextIndex, "match index < next index");
    check(state.matchIndex <= lastIndex, "match index <= last index");
    check(
      state.nextIndex <= lastIndex + 1 || state.state === "snapshot",
      "next index <= last index + 1",
    );
    check(state.inflight <= window, "in-flight messages do not exceed the limit");
    check(
      (state.state === "snapshot") === (state.pendingSnapshot > 0),
      "a snapshot is pending exactly in the snapshot state",
    );
    check(
      state.state === "replicate" || state.inflight === 0,
      "messages are in flight only in the replicate state",
    );
    check(
      state.learner === confState.learners.includes(peer),
      "the learner flag matches the configuration",
    );
    if (peer === id) check(state.state !== "snapshot", "a leader never sends itself a snapshot");
  }
}

function check(holds: boolean, what: string): void {
  if (!holds) throw new InvariantViolation(`violated: ${what}`);
}
