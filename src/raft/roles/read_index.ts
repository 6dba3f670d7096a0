/**
 * ReadIndex on the leader (thesis §6.4). A read is served at the commit index recorded on arrival,
 * once a quorum confirms that no newer leader existed at that time.
 *
 * @module
 */

import type { Raft } from "../raft.ts";
import type { PendingRead } from "../read_only.ts";
import { type Message, NO_PEER, type PeerId } from "../types.ts";
import { broadcastHeartbeat } from "./send.ts";

/**
 * Handles a local or forwarded read request. Requests wait until the leader commits an entry in its
 * term, because its commit index may be stale before then (Raft §8). This also applies to a sole
 * voter, which may have lost its latest commit index in a crash.
 */
export function handleReadRequest(raft: Raft, message: Message): void {
  if (raft.hasCommittedInTerm()) confirmRead(raft, message);
  else raft.postponedReads.push(message);
}

/** Processes the reads that were waiting for the first commit of the term. */
export function releasePostponedReads(raft: Raft): void {
  if (raft.postponedReads.length === 0 || !raft.hasCommittedInTerm()) return;
  const reads = raft.postponedReads;
  raft.postponedReads = [];
  for (const message of reads) confirmRead(raft, message);
}

/**
 * Records a heartbeat response's read position and responds to reads that a quorum has confirmed.
 */
export function handleReadAck(raft: Raft, message: Message): void {
  if (raft.config.readOnly !== "safe") return;
  if (message.context === undefined || message.context.length === 0) return;
  raft.readOnly.receiveAck(message.from, message.context);
  respondToConfirmedReads(raft);
}

/**
 * Responds to reads confirmed by a quorum. Called after a heartbeat response or configuration
 * change.
 */
export function respondToConfirmedReads(raft: Raft): void {
  for (const read of raft.readOnly.takeConfirmed(raft.tracker.voters)) respondToRead(raft, read);
}

function confirmRead(raft: Raft, request: Message): void {
  const index = raft.log.committed;
  if (raft.config.readOnly === "lease-based" || isConfirmedByRequest(raft, request)) {
    respondToRead(raft, { request, index });
    return;
  }
  raft.readOnly.add(index, request, raft.id);
  broadcastHeartbeat(raft);
}

/**
 * Whether the leader and the requesting follower already form a quorum, so no heartbeat round is
 * needed. The leader counts only if it is a voter, and the follower only if it set the request's
 * `context`. Such a request proves, like a heartbeat response, that the follower had not entered a
 * later term. It confirms only this read, because other reads may have started after it was sent.
 */
function isConfirmedByRequest({ id, tracker }: Raft, { from, context }: Message): boolean {
  const isSure = (peer: PeerId) => peer === id || peer === from && context !== undefined;
  return tracker.voters.committedIndex((peer) => isSure(peer) ? 1 : 0) > 0;
}

function respondToRead(raft: Raft, { request, index }: PendingRead): void {
  if (request.from === NO_PEER || request.from === raft.id) {
    raft.readStates.push({ index, context: request.entries[0].command });
  } else {
    raft.send({ type: "read-index-response", to: request.from, index, entries: request.entries });
  }
}
