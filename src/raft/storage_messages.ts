/**
 * Builds storage append and apply messages and their responses. With synchronous writes, `advance`
 * steps the same responses.
 *
 * @module
 */

import type { Raft } from "./raft.ts";
import {
  APPEND_THREAD,
  APPLY_THREAD,
  createMessage,
  type HardState,
  type Message,
  type RaftLogEntry,
  type Snapshot,
} from "./types.ts";

/** The fields of a Ready that must be persisted. */
export interface StableWrite {
  readonly entries: readonly RaftLogEntry[];
  readonly hardState: HardState | undefined;
  readonly snapshot: Snapshot | undefined;
}

/** Whether there is state to persist, or a message that must wait for earlier writes. */
export function needsAppend(raft: Raft, write: StableWrite): boolean {
  return write.entries.length > 0 || write.hardState !== undefined ||
    write.snapshot !== undefined || raft.messagesAfterAppend.length > 0;
}

/**
 * Builds a `storage-append` message, including the responses to deliver once it is durable. The
 * storage acknowledgement comes last, so the leader handles its own append response while the
 * entries are still in memory.
 */
export function storageAppend(raft: Raft, write: StableWrite): Message {
  const acknowledgement = storageAppendResponse(raft, write);
  const responses = raft.messagesAfterAppend;
  return createMessage({
    type: "storage-append",
    to: APPEND_THREAD,
    from: raft.id,
    entries: write.entries,
    term: write.hardState?.currentTerm,
    vote: write.hardState?.votedFor,
    commit: write.hardState?.commitIndex,
    snapshot: write.snapshot,
    responses: acknowledgement === undefined ? responses : [...responses, acknowledgement],
  });
}

/**
 * Builds the response that marks the current unstable log as stable. The response is ignored if the
 * term has changed, because a later in-flight write may be replacing the entries (an ABA problem
 * that only the term reveals). Each response covers the whole unstable log, not just its own write,
 * so the entries are still released after a term change.
 */
export function storageAppendResponse(raft: Raft, write: StableWrite): Message | undefined {
  const hasTail = raft.log.unstable.length > 0;
  if (!hasTail && write.snapshot === undefined) return undefined;
  return createMessage({
    type: "storage-append-response",
    to: raft.id,
    from: APPEND_THREAD,
    term: raft.term,
    index: hasTail ? raft.log.lastIndex() : 0,
    logTerm: hasTail ? raft.log.lastTerm() : 0,
    snapshot: write.snapshot,
  });
}

/** Builds a `storage-apply` message. It carries no term, because committed entries never change. */
export function storageApply(raft: Raft, entries: readonly RaftLogEntry[]): Message {
  return createMessage({
    type: "storage-apply",
    to: APPLY_THREAD,
    from: raft.id,
    entries,
    responses: [storageApplyResponse(raft, entries)],
  });
}

/** Builds the response that reports `entries` as applied. */
export function storageApplyResponse(raft: Raft, entries: readonly RaftLogEntry[]): Message {
  return createMessage({
    type: "storage-apply-response",
    to: raft.id,
    from: APPLY_THREAD,
    entries,
  });
}
