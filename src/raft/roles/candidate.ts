/**
 * Candidate and pre-candidate logic: counts votes, and becomes follower on a message from a leader
 * of the same term (Raft §5.2, thesis §9.6).
 *
 * @module
 */

import { ProposalDroppedError, type RaftError } from "../errors.ts";
import type { Raft } from "../raft.ts";
import type { Message } from "../types.ts";
import { handleVoteResponse } from "./election.ts";
import { handleLeaderMessage } from "./follower.ts";
import { becomeFollower } from "./transitions.ts";

/** Handles a message on a candidate. The message's term is the current term or 0. */
export function stepCandidate(raft: Raft, message: Message): RaftError | undefined {
  switch (message.type) {
    case "append":
    case "heartbeat":
    case "snapshot":
      becomeFollower(raft, message.term, message.from);
      handleLeaderMessage(raft, message);
      return undefined;
    case "vote-response":
      // Ignore delayed pre-vote responses during an election, and vice versa.
      if (raft.role === "candidate") handleVoteResponse(raft, message);
      return undefined;
    case "pre-vote-response":
      if (raft.role === "precandidate") handleVoteResponse(raft, message);
      return undefined;
    case "propose":
      return new ProposalDroppedError("no leader is known");
    default:
      return undefined;
  }
}
