/**
 * Message dispatch. Applies the term rules common to all roles (Raft §5.1), handles votes and
 * storage responses, and passes other messages to the current role.
 *
 * @module
 */

import type { RaftError } from "./errors.ts";
import { messageEventName } from "./events.ts";
import type { Raft } from "./raft.ts";
import { stepCandidate } from "./roles/candidate.ts";
import { noteApplied, noteSnapshotApplied } from "./roles/commit.ts";
import { handleVoteRequest, isInLease, isTransferVote, rejectPreVote } from "./roles/election.ts";
import { stepFollower } from "./roles/follower.ts";
import { stepLeader } from "./roles/leader.ts";
import { becomeFollower } from "./roles/transitions.ts";
import { commandsSize, entriesSize } from "./size.ts";
import { type Message, NO_PEER } from "./types.ts";

/** Handles a validated message. Returns an error if the request was rejected. */
export function step(raft: Raft, message: Message): RaftError | undefined {
  if (raft.config.events !== undefined) {
    raft.emit(messageEventName("Receive", message.type), message);
  }
  if (message.term > raft.term) {
    if (!handleHigherTerm(raft, message)) return undefined;
  } else if (message.term !== 0 && message.term < raft.term) {
    handleLowerTerm(raft, message);
    return undefined;
  }
  switch (message.type) {
    case "vote":
    case "pre-vote":
      handleVoteRequest(raft, message);
      return undefined;
    case "storage-append-response":
      if (message.index !== 0) raft.log.unstable.stableTo(message.logTerm, message.index);
      if (message.snapshot !== undefined) noteSnapshotApplied(raft, message.snapshot);
      return undefined;
    case "storage-apply-response":
      handleApplied(raft, message);
      return undefined;
  }
  switch (raft.role) {
    case "leader":
      return stepLeader(raft, message);
    case "follower":
      return stepFollower(raft, message);
    default:
      return stepCandidate(raft, message);
  }
}

/**
 * Becomes a follower on seeing a higher term (Raft §5.1). Exceptions are vote requests during the
 * leader lease (thesis §6.4.1), and pre-vote requests and grants, whose term is only prospective.
 * Returns false if the message must be ignored.
 */
function handleHigherTerm(raft: Raft, message: Message): boolean {
  const { type, term, from } = message;
  if (type === "vote" || type === "pre-vote") {
    if (!isTransferVote(message) && isInLease(raft)) {
      raft.config.logger.info(
        `ignored ${type} from ${raft.config.describePeers(from)}: leader lease is active`,
      );
      return false;
    }
  }
  if (type === "pre-vote" || (type === "pre-vote-response" && !message.reject)) return true;
  const fromLeader = type === "append" || type === "heartbeat" || type === "snapshot";
  raft.config.logger.info(
    `received ${type} with higher term ${term} from ${raft.config.describePeers(from)}`,
  );
  becomeFollower(raft, term, fromLeader ? from : NO_PEER);
  return true;
}

/** Handles a message with a stale term. Most types are ignored. */
function handleLowerTerm(raft: Raft, message: Message): void {
  const { checkQuorum, preVote } = raft.config;
  const { type } = message;
  if ((checkQuorum || preVote) && (type === "heartbeat" || type === "append")) {
    // This replica's term is ahead of an active leader's, perhaps after a partition. With
    // check-quorum or pre-vote, its vote requests may never raise the other replicas' terms.
    // Responding makes the leader step down and forces an election. Removed replicas receive no
    // appends, so they cannot disrupt the cluster this way.
    raft.send({ type: "append-response", to: message.from });
  } else if (type === "pre-vote") {
    // Without a rejection, a pre-candidate with a stale term might never learn that it is behind.
    rejectPreVote(raft, message);
  } else if (type === "storage-append-response" && message.snapshot !== undefined) {
    // Entries written in an earlier term are not marked stable, because an in-flight write may
    // overwrite them. A snapshot is committed, so it is valid in any term.
    noteSnapshotApplied(raft, message.snapshot);
  }
}

function handleApplied(raft: Raft, { entries }: Message): void {
  if (entries.length === 0) return;
  noteApplied(raft, entries[entries.length - 1].index, entriesSize(entries));
  raft.uncommittedSize = Math.max(0, raft.uncommittedSize - commandsSize(entries));
}
