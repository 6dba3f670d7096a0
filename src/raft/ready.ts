/**
 * `Ready`: a batch of state to persist, entries to apply and messages to send.
 *
 * @module
 */

import type { HardState, Message, RaftLogEntry, ReadState, Snapshot, SoftState } from "./types.ts";

/**
 * A replica's pending work. The documentation of `@flaredb/raft/raft` gives the processing order.
 */
export interface Ready {
  /** Leader and role, when either changed. */
  readonly softState: SoftState | undefined;
  /** The hard state to persist, when it changed. */
  readonly hardState: HardState | undefined;
  /** Reads that may be served once their index is applied. */
  readonly readStates: readonly ReadState[];
  /** Entries to persist, in one atomic write with `hardState` and `snapshot`. */
  readonly entries: readonly RaftLogEntry[];
  /** A snapshot to persist and to restore the state machine from, before anything is applied. */
  readonly snapshot: Snapshot | undefined;
  /**
   * Committed entries to apply. Without asynchronous storage writes some of them may also be in
   * `entries`: persist first.
   */
  readonly committedEntries: readonly RaftLogEntry[];
  /**
   * Messages to send without waiting for the disk. With asynchronous storage writes, `vote`
   * messages must wait until the term is durable, and the list may end with `storage-append` and
   * `storage-apply` messages for the local storage threads.
   */
  readonly messages: readonly Message[];
  /**
   * Vote requests, vote responses and append responses, to send only after `entries`, `hardState`
   * and `snapshot` are durable. Empty with asynchronous storage writes, where the `storage-append`
   * message carries the responses.
   */
  readonly messagesAfterAppend: readonly Message[];
  /**
   * Whether the entries, term or vote changed, so the write must be synced before sending
   * `messagesAfterAppend`. A write with a `snapshot` must be synced regardless of this flag.
   */
  readonly mustSync: boolean;
}
