/**
 * Joint quorums. Decisions require a majority of both the incoming and the outgoing voters, so the
 * two configurations cannot decide independently (Raft §6, thesis §4.3).
 *
 * @module
 */

import type { PeerId } from "../types.ts";
import { type AckedIndex, type CommitGroup, MajorityQuorum, type VoteResult } from "./majority.ts";

/** Two majorities that must agree. Without outgoing voters, a simple majority quorum. */
export class JointQuorum {
  /** Voters of the new configuration. */
  readonly incoming: MajorityQuorum;
  /** Voters of the old configuration. Empty unless the configuration is joint. */
  readonly outgoing: MajorityQuorum;

  /** Creates a joint quorum. Omit `outgoing` for a simple majority. */
  constructor(incoming: MajorityQuorum, outgoing: MajorityQuorum = new MajorityQuorum()) {
    this.incoming = incoming;
    this.outgoing = outgoing;
  }

  /** Returns the union of incoming and outgoing voters, in ascending order. */
  ids(): readonly PeerId[] {
    if (this.outgoing.ids.length === 0) return this.incoming.ids;
    return new MajorityQuorum([...this.incoming.ids, ...this.outgoing.ids]).ids;
  }

  /** Whether `id` is an incoming or outgoing voter. */
  has(id: PeerId): boolean {
    return this.incoming.has(id) || this.outgoing.has(id);
  }

  /** Returns the largest index committed by both majorities, or `Infinity` without voters. */
  committedIndex(acked: AckedIndex): number {
    const incoming = this.incoming.committedIndex(acked);
    if (this.outgoing.ids.length === 0) return incoming;
    return Math.min(incoming, this.outgoing.committedIndex(acked));
  }

  /**
   * Returns the commit index under group commit. See {@linkcode
   * MajorityQuorum.groupCommittedIndex}.
   */
  groupCommittedIndex(acked: AckedIndex, group: CommitGroup): number {
    const incoming = this.incoming.groupCommittedIndex(acked, group);
    const outgoing = this.outgoing.groupCommittedIndex(acked, group);
    return Math.min(incoming, outgoing);
  }

  /** Tallies votes. An election is won if both majorities are won, and lost if either is lost. */
  voteResult(votes: ReadonlyMap<PeerId, boolean>): VoteResult {
    const incoming = this.incoming.voteResult(votes);
    const outgoing = this.outgoing.voteResult(votes);
    if (incoming === outgoing) return incoming;
    return incoming === "lost" || outgoing === "lost" ? "lost" : "pending";
  }
}
