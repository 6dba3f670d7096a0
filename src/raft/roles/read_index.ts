/**
 * Linearizable reads on the leader (thesis §6.4, ReadIndex): a read may be served at the commit index
 * of its arrival, once it is sure that no other leader existed by then.
 *
 * @module
 */

import type { Raft } from "../raft.ts";
import type { PendingRead } from "../read_only.ts";
import { type Message, NO_PEER, type PeerId } from "../types.ts";
import { broadcastHeartbeat } from "./send.ts";

/**
 * Takes a read request, from this peer's host or forwarded by a follower. Before the first commit of
 * its term a leader does not know what is committed, so the request waits (Raft §8). That holds for
 * the only voter as well: it may have lost its last commit index in a crash.
 */
export function handleReadRequest(raft: Raft, message: Message): void {
  if (raft.hasCommittedInTerm()) confirmRead(raft, message);
  else raft.postponedReads.push(message);
}

/** Starts on the reads that waited for the term's first commit. */
export function releasePostponedReads(raft: Raft): void {
  if (raft.postponedReads.length === 0 || !raft.hasCommittedInTerm()) return;
  const reads = raft.postponedReads;
  raft.postponedReads = [];
  for (const message of reads) confirmRead(raft, message);
}

/** Takes the echo of a heartbeat's read position, and answers what a quorum has confirmed. */
export function handleReadAck(raft: Raft, message: Message): void {
  if (raft.config.readOnly !== "safe") return;
  if (message.context === undefined || message.context.length === 0) return;
  raft.readOnly.receiveAck(message.from, message.context);
  answerConfirmedReads(raft);
}

/** Answers what a quorum has confirmed by now: after an echo, or when the quorum is another. */
export function answerConfirmedReads(raft: Raft): void {
  for (const read of raft.readOnly.takeConfirmed(raft.tracker.voters)) answerRead(raft, read);
}

function confirmRead(raft: Raft, request: Message): void {
  const index = raft.log.committed;
  if (raft.config.readOnly === "lease-based" || isConfirmedByAsking(raft, request)) {
    answerRead(raft, { request, index });
    return;
  }
  raft.readOnly.add(index, request, raft.id);
  broadcastHeartbeat(raft);
}

/**
 * Whether those are a quorum already who know that no other leader existed when the read was asked for:
 * this leader, unless it was removed, and the follower that asks for it, if the `context` of its request
 * says so. Such a follower had entered no later term when it asked, which is all that its response to a
 * heartbeat could tell. It tells so of this read alone: others may have been asked for since.
 */
function isConfirmedByAsking({ id, tracker }: Raft, { from, context }: Message): boolean {
  const isSure = (peer: PeerId) => peer === id || peer === from && context !== undefined;
  return tracker.voters.committedIndex((peer) => isSure(peer) ? 1 : 0) > 0;
}

function answerRead(raft: Raft, { request, index }: PendingRead): void {
  if (request.from === NO_PEER || request.from === raft.id) {
    raft.readStates.push({ index, context: request.entries[0].command });
  } else {
    raft.send({ type: "read-index-response", to: request.from, index, entries: request.entries });
  }
}
