/**
 * An in-memory Raft log that enforces the storage contract. Backs `MemoryStorage` and the
 * simulator's disks.
 *
 * @module
 */

import {
  CompactedError,
  type ConfState,
  entrySize,
  type RaftLogEntry,
  type Snapshot,
  type SnapshotMetadata,
  UnavailableError,
} from "../raft/mod.ts";
import type { MemberList } from "../base/members.ts";
import type { LogWrite } from "./contract.ts";
import {
  afterAppend,
  afterCompact,
  afterConfState,
  createRegionState,
  type RegionState,
} from "./region_state.ts";

/** A region's log entries and metadata, held in memory. */
export class LogImage {
  /** The entries after `truncatedIndex`. */
  entries: RaftLogEntry[] = [];
  /** Number of entries overwritten by conflicting appends. */
  entriesReplaced = 0;
  state: RegionState;
  readonly #termAt = (index: number): number => this.term(index);

  /** Creates a log that starts after the snapshot `initial`, or at index 1 without it. */
  constructor(initial?: SnapshotMetadata) {
    this.state = createRegionState(initial);
  }

  /** Returns a copy that shares the entry objects. */
  clone(): LogImage {
    const copy = new LogImage();
    copy.state = this.state;
    copy.entries = this.entries.slice();
    return copy;
  }

  get truncatedIndex(): number {
    return this.state.truncatedIndex;
  }

  get lastIndex(): number {
    return this.state.lastIndex;
  }

  /** Returns the term at `index`, or -1 if the index is outside the log. */
  termAt(index: number): number {
    const { truncatedIndex, truncatedTerm } = this.state;
    if (index === truncatedIndex) return truncatedTerm;
    return this.entries[index - truncatedIndex - 1]?.term ?? -1;
  }

  /**
   * Returns the term at `index`.
   *
   * @throws CompactedError or UnavailableError if the index is outside the log.
   */
  term(index: number): number {
    if (index < this.truncatedIndex) throw new CompactedError();
    if (index > this.lastIndex) throw new UnavailableError();
    return this.termAt(index);
  }

  /** Implements `LogStorage.entries`. */
  slice(low: number, high: number, sizeMax: number): RaftLogEntry[] {
    if (low <= this.truncatedIndex) throw new CompactedError();
    if (high > this.lastIndex + 1) throw new UnavailableError();
    let size = 0;
    const found = this.entries.slice(
      low - this.truncatedIndex - 1,
      high - this.truncatedIndex - 1,
    );
    const end = found.findIndex((entry, at) => (size += entrySize(entry)) > sizeMax && at > 0);
    return end < 0 ? found : found.slice(0, end);
  }

  /**
   * Applies a write atomically.
   *
   * @throws StorageError if the write violates a log invariant.
   */
  append(write: LogWrite): void {
    const next = afterAppend(this.state, write, this.#termAt);
    if (write.snapshot !== undefined) this.entries = [];
    const { entries = [] } = write;
    if (entries.length > 0) {
      const kept = entries[0].index - next.truncatedIndex - 1;
      this.entriesReplaced += this.entries.length - kept;
      this.entries.length = kept;
      this.entries.push(...entries);
    }
    this.state = next;
  }

  /** Saves a configuration and its members. */
  saveConfState(confState: ConfState, index: number, members?: MemberList): void {
    this.state = afterConfState(this.state, confState, index, members);
  }

  /** Discards entries up to `index` and records the snapshot's metadata, if given. */
  compact(index: number, snapshot?: Snapshot): void {
    const next = afterCompact(this.state, index, snapshot, this.#termAt);
    this.entries.splice(0, next.truncatedIndex - this.truncatedIndex);
    this.state = next;
  }
}
