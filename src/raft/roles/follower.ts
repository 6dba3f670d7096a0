/**
 * Follower logic (Raft §5.3, figure 2): handles appends, heartbeats and snapshots, and forwards
 * requests to the leader. Candidates use the same handlers for messages from a leader.
 *
 * @module
 */

import { ProposalDroppedError, type RaftError } from "../errors.ts";
import type { Raft } from "../raft.ts";
import { type Message, NO_PEER } from "../types.ts";
import { startCampaign } from "./election.ts";
import { handleSnapshot } from "./install_snapshot.ts";

/** Handles a message on a follower. The message's term is the current term or 0. */
export function stepFollower(raft: Raft, message: Message): RaftError | undefined {
  switch (message.type) {
    case "append":
    case "heartbeat":
    case "snapshot":
      raft.electionElapsed = 0;
      raft.leader = message.from;
      handleLeaderMessage(raft, message);
      return undefined;
    case "propose":
      return forwardProposal(raft, message);
    case "read-index":
    case "transfer-leader":
      forward(raft, message);
      return undefined;
    case "read-index-response":
      raft.readStates.push({ index: message.index, context: message.entries[0].command });
      return undefined;
    case "timeout-now":
      // Skip pre-vote: the leader requested this election, so it is not disruptive.
      startCampaign(raft, "transfer");
      return undefined;
    default:
      return undefined;
  }
}

/** Handles an append, heartbeat or snapshot from the current leader. */
export function handleLeaderMessage(raft: Raft, message: Message): void {
  if (message.type === "append") handleAppend(raft, message);
  else if (message.type === "heartbeat") handleHeartbeat(raft, message);
  else handleSnapshot(raft, message);
}

/**
 * Makes a follower forget its leader without changing term, so it can grant votes. Ignored with
 * lease-based reads, which rely on followers honoring the lease.
 */
export function forgetLeader(raft: Raft): void {
  if (raft.role !== "follower") return;
  if (raft.config.readOnly === "lease-based") {
    raft.config.logger.error(`ignored forgetLeader: unsafe with lease-based reads`);
    return;
  }
  raft.leader = NO_PEER;
}

/** Requests a snapshot from the leader, as in tikv/raft-rs. Resent until a snapshot arrives. */
export function sendSnapshotRequest(raft: Raft): void {
  const rejectHint = raft.log.lastIndex();
  raft.send({
    type: "append-response",
    to: raft.leader,
    index: raft.log.committed,
    reject: true,
    rejectHint,
    logTerm: raft.log.lastTerm(),
    requestSnapshot: raft.pendingRequestSnapshot,
  });
}

/** Appends entries if the preceding entry matches, otherwise rejects with a hint (Raft §5.3). */
function handleAppend(raft: Raft, message: Message): void {
  const { log } = raft;
  const { from: to, index, logTerm, entries, commit } = message;
  if (raft.pendingRequestSnapshot !== 0) {
    sendSnapshotRequest(raft);
    return;
  }
  if (index < log.committed) {
    // Stale append: the logs already match up to the commit index.
    raft.send({ type: "append-response", to, index: log.committed });
    return;
  }
  const lastNew = log.maybeAppend(logTerm, index, entries, commit);
  if (lastNew !== undefined) {
    raft.send({ type: "append-response", to, index: lastNew });
    return;
  }
  // Local entries after the hint have higher terms than the leader's, so they cannot match.
  const hint = log.findConflictByTerm(Math.min(index, log.lastIndex()), logTerm);
  raft.config.logger.debug(
    `rejected append (term ${logTerm}, index ${index}) from ${to}`,
  );
  raft.send({
    type: "append-response",
    to,
    index,
    reject: true,
    rejectHint: hint.index,
    logTerm: hint.term,
  });
}

/** Updates the commit index and echoes the heartbeat's ReadIndex context. */
function handleHeartbeat(raft: Raft, message: Message): void {
  raft.log.commitTo(message.commit);
  if (raft.pendingRequestSnapshot !== 0) {
    sendSnapshotRequest(raft);
    return;
  }
  raft.send({ type: "heartbeat-response", to: message.from, context: message.context });
}

function forwardProposal(raft: Raft, message: Message): RaftError | undefined {
  if (raft.leader === NO_PEER) return new ProposalDroppedError("no leader is known");
  if (raft.config.disableProposalForwarding) {
    return new ProposalDroppedError("not the leader, and proposal forwarding is disabled");
  }
  forward(raft, message);
  return undefined;
}

/**
 * Forwards a request to the leader. Without a leader, the request is dropped and the host retries.
 */
function forward(raft: Raft, message: Message): void {
  if (raft.leader === NO_PEER) {
    raft.config.logger.info(`dropped ${message.type}: no leader at term ${raft.term}`);
    return;
  }
  raft.forward(message, raft.leader);
}
