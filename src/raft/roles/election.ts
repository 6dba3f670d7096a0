/**
 * Leader election (Raft §5.2, §5.4.1), with pre-vote (thesis §9.6), leader leases (thesis §6.4.1),
 * and the optional priority and commit-by-vote extensions of tikv/raft-rs.
 *
 * @module
 */

import { INDEX_MAX, type Raft, TERM_MAX } from "../raft.ts";
import type { Message, MessageType } from "../types.ts";
import { NO_PEER } from "../types.ts";
import {
  becomeCandidate,
  becomeFollower,
  becomeLeader,
  becomePreCandidate,
} from "./transitions.ts";
import { broadcastAppend } from "./send.ts";

/**
 * Campaign type: pre-vote, normal election, or leadership transfer. Voters ignore the leader lease
 * for a transfer.
 */
export type CampaignReason = "pre-election" | "election" | "transfer";

/** Vote request context that marks a leadership transfer (`CampaignTransfer`). */
const TRANSFER_CONTEXT = Uint8Array.from("CampaignTransfer", (char) => char.charCodeAt(0));

/**
 * Starts a campaign unless this replica is the leader, is not a voter, has a pending snapshot, or
 * has unapplied committed configuration changes that may alter the quorum (thesis §4.1).
 */
export function startCampaign(raft: Raft, reason: CampaignReason): void {
  const { logger } = raft.config;
  if (raft.role === "leader") {
    logger.debug(`cannot campaign: already the leader`);
  } else if (!raft.isPromotable()) {
    logger.warn(`is unpromotable and cannot campaign`);
  } else if (raft.log.hasConfChangeAfter(raft.log.applied)) {
    logger.warn(`cannot campaign: configuration changes are still to be applied`);
  } else if (raft.term >= TERM_MAX || raft.log.lastIndex() >= INDEX_MAX) {
    logger.error(`cannot campaign: terms or indices are exhausted`);
  } else {
    logger.info(`is starting a campaign (${reason}) at term ${raft.term}`);
    campaign(raft, reason);
  }
}

/** Returns the campaign type to use after an election timeout. */
export function defaultCampaign(raft: Raft): CampaignReason {
  return raft.config.preVote ? "pre-election" : "election";
}

/**
 * Handles a vote request (Raft §5.2, §5.4.1). Grants at most one vote per term, to the first
 * candidate whose log is at least as up to date. Learners also vote: a learner may not yet know it
 * was promoted, and the election may need its vote.
 */
export function handleVoteRequest(raft: Raft, message: Message): void {
  const preVote = message.type === "pre-vote";
  const canVote = raft.vote === message.from ||
    (raft.vote === NO_PEER && raft.leader === NO_PEER) ||
    (preVote && message.term > raft.term);
  const type = voteResponseType(message.type);
  if (
    canVote && raft.log.isUpToDate(message.logTerm, message.index) &&
    priorityAllowsVote(raft, message)
  ) {
    // A pre-vote is granted with the request's term, not the local term.
    raft.send({ type, to: message.from, term: message.term });
    if (!preVote) {
      raft.electionElapsed = 0;
      raft.vote = message.from;
    }
    return;
  }
  raft.config.logger.info(
    `rejected ${message.type} from ${raft.config.describePeers(message.from)} at term ${raft.term}`,
  );
  const { commit, commitTerm } = commitInfo(raft);
  raft.send({ type, to: message.from, term: raft.term, reject: true, commit, commitTerm });
  commitByVote(raft, message);
}

/** Rejects a pre-vote with a stale term, so that the candidate learns the current term. */
export function rejectPreVote(raft: Raft, message: Message): void {
  raft.send({ type: "pre-vote-response", to: message.from, term: raft.term, reject: true });
}

/** Counts a vote response for the current campaign (Raft §5.2). */
export function handleVoteResponse(raft: Raft, message: Message): void {
  const result = raft.tracker.recordVote(message.from, !message.reject);
  if (result === "won") {
    if (raft.role === "precandidate") {
      campaign(raft, "election");
    } else {
      becomeLeader(raft);
      broadcastAppend(raft);
    }
  } else if (result === "lost") {
    becomeFollower(raft, raft.term, NO_PEER);
  }
  commitByVote(raft, message);
}

/** Whether this vote request comes from a transfer of leadership, which overrides the lease. */
export function isTransferVote(message: Message): boolean {
  const { context } = message;
  return context !== undefined && context.length === TRANSFER_CONTEXT.length &&
    context.every((byte, i) => byte === TRANSFER_CONTEXT[i]);
}

/**
 * Whether the leader lease is active: check-quorum is enabled and the leader was heard from within
 * an election timeout. No votes may be granted during the lease (thesis §6.4.1).
 */
export function isInLease(raft: Raft): boolean {
  return raft.config.checkQuorum && raft.leader !== NO_PEER &&
    raft.electionElapsed < raft.config.electionTick;
}

function campaign(raft: Raft, reason: CampaignReason): void {
  if (reason === "pre-election") becomePreCandidate(raft);
  else becomeCandidate(raft);
  const type = reason === "pre-election" ? "pre-vote" : "vote";
  const term = reason === "pre-election" ? raft.term + 1 : raft.term;
  const logTerm = raft.log.lastTerm();
  const index = raft.log.lastIndex();
  const context = reason === "transfer" ? TRANSFER_CONTEXT : undefined;
  const { commit, commitTerm } = commitInfo(raft);
  for (const to of raft.tracker.voters.ids()) {
    if (to === raft.id) {
      // The candidate's own vote counts only once it is durable.
      raft.send({ type: voteResponseType(type), to, term });
    } else {
      raft.send({ type, to, term, logTerm, index, context, commit, commitTerm });
    }
  }
}

function voteResponseType(type: MessageType): "vote-response" | "pre-vote-response" {
  return type === "pre-vote" ? "pre-vote-response" : "vote-response";
}

/**
 * Whether election priority allows voting for an up-to-date candidate. Priority only breaks ties
 * between equal logs, since this replica could not win against a more up-to-date log.
 */
function priorityAllowsVote(raft: Raft, message: Message): boolean {
  return raft.priority <= message.priority || message.index !== raft.log.lastIndex() ||
    message.logTerm !== raft.log.lastTerm();
}

/** Returns the commit index and term for vote messages, or zeros if `commitByVote` is disabled. */
function commitInfo(raft: Raft): { commit: number; commitTerm: number } {
  const commit = raft.log.committed;
  const commitTerm = raft.config.commitByVote ? raft.log.term(commit) : undefined;
  return commitTerm === undefined ? { commit: 0, commitTerm: 0 } : { commit, commitTerm };
}

/**
 * Adopts the commit index from a vote message if the local log has that entry (etcd#12359).
 * Otherwise a replica that missed the leader's last commit could lose elections forever. A
 * candidate steps down if this commits a configuration change.
 */
function commitByVote(raft: Raft, message: Message): void {
  if (!raft.config.commitByVote || message.commitTerm === 0 || raft.role === "leader") return;
  const before = raft.log.committed;
  if (!raft.log.maybeCommit(message.commit, message.commitTerm)) return;
  raft.emit("Commit");
  if (raft.role !== "follower" && raft.log.hasConfChangeAfter(before)) {
    becomeFollower(raft, raft.term, NO_PEER);
  }
}
