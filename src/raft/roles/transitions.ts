/**
 * Transitions between follower, pre-candidate, candidate and leader (Raft §5.1, figure 4).
 *
 * @module
 */

import { RaftInvariantError } from "../errors.ts";
import type { Raft } from "../raft.ts";
import { createEntry, NO_PEER, type PeerId } from "../types.ts";

/** Becomes a follower in `term`. `leader` may be `NO_PEER`. */
export function becomeFollower(raft: Raft, term: number, leader: PeerId): void {
  raft.startTerm(term);
  raft.role = "follower";
  raft.leader = leader;
  raft.config.logger.info(`became follower at term ${raft.term}`);
  raft.emit("BecomeFollower");
}

/** Becomes a pre-candidate, without changing the term or vote (thesis §9.6). */
export function becomePreCandidate(raft: Raft): void {
  assertNotLeader(raft, "precandidate");
  raft.role = "precandidate";
  raft.tracker.resetVotes();
  raft.leader = NO_PEER;
  raft.config.logger.info(`became pre-candidate at term ${raft.term}`);
  raft.emit("BecomePreCandidate");
}

/** Becomes a candidate: increments the term and votes for itself (Raft §5.2). */
export function becomeCandidate(raft: Raft): void {
  assertNotLeader(raft, "candidate");
  raft.startTerm(raft.term + 1);
  raft.role = "candidate";
  raft.vote = raft.id;
  raft.pendingRequestSnapshot = 0;
  raft.config.logger.info(`became candidate at term ${raft.term}`);
  raft.emit("BecomeCandidate");
}

/**
 * Becomes leader and appends an empty entry. Committing that entry also commits the entries of
 * earlier terms, which cannot be committed by counting replicas (Raft §5.4.2, §8).
 */
export function becomeLeader(raft: Raft): void {
  const self = raft.self();
  if (raft.role === "follower" || self === undefined) {
    throw new RaftInvariantError(`${raft.id} cannot become leader from ${raft.role}`);
  }
  raft.startTerm(raft.term);
  raft.role = "leader";
  raft.leader = raft.id;
  raft.pendingRequestSnapshot = 0;
  self.becomeReplicate();
  self.recentActive = true;
  // Conservatively assume that the log has an unapplied configuration change. This only delays new
  // changes until the current log is applied, and avoids an expensive scan.
  raft.pendingConfIndex = raft.log.lastIndex();
  raft.emit("BecomeLeader");
  if (!raft.appendEntries([createEntry({})])) {
    throw new RaftInvariantError("a new leader's empty entry was rejected");
  }
  raft.config.logger.info(`became leader at term ${raft.term}`);
}

function assertNotLeader(raft: Raft, next: string): void {
  if (raft.role === "leader") throw new RaftInvariantError(`a leader cannot become ${next}`);
}
