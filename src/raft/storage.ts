/**
 * The core's storage interface: synchronous reads of the stable log. The host performs all writes
 * (see `RaftStorage` in the storage module).
 *
 * @module
 */

import type { ConfState, HardState, RaftLogEntry, Snapshot } from "./types.ts";

/** Persisted state that a replica loads at startup. */
export interface InitialState {
  /** The last durable hard state; `EMPTY_HARD_STATE` when there is none. */
  readonly hardState: HardState;
  /** The configuration as of the last applied configuration change or snapshot. */
  readonly confState: ConfState;
}

/**
 * Synchronous reads of the stable log. The log spans `firstIndex()` to `lastIndex()`; the term at
 * `firstIndex() - 1` (the last compacted entry, or 0 for an untouched log) stays known.
 *
 * Any error other than the typed ones named here stops the replica.
 */
export interface LogStorage {
  /** Returns the persisted hard state and configuration. */
  initialState(): InitialState;
  /**
   * The entries from `low` (inclusive) to `high` (exclusive), cut to the longest prefix whose
   * encoded size (see `entrySize`) is at most `sizeMax` bytes, but at least one entry.
   * The caller owns the array; the entries are shared and immutable.
   *
   * @throws CompactedError when `low` lies before `firstIndex()`.
   * @throws UnavailableError when `high - 1` lies beyond `lastIndex()`.
   */
  entries(low: number, high: number, sizeMax: number): RaftLogEntry[];
  /**
   * The term of the entry at `index`, from `firstIndex() - 1` to `lastIndex()`.
   *
   * @throws CompactedError | UnavailableError outside that range.
   */
  term(index: number): number;
  /** The first index that `entries` can return. */
  firstIndex(): number;
  /** The last index of the log; `firstIndex() - 1` when it holds no entry. */
  lastIndex(): number;
  /**
   * The newest snapshot; its index is at least `firstIndex() - 1`.
   *
   * @throws SnapshotTemporarilyUnavailableError while one is being prepared.
   */
  snapshot(): Snapshot;
}
