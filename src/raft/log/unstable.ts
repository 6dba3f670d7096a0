/**
 * The unstable tail of the log: entries and a snapshot not yet known to be durable. They stay in
 * memory until their write is acknowledged, so the core only reads durable data from storage.
 *
 * @module
 */

import { RaftInvariantError } from "../errors.ts";
import type { RaftLogEntry, Snapshot } from "../types.ts";

const NONE: readonly RaftLogEntry[] = Object.freeze([]);

/** Unstable entries starting at `offset`, optionally preceded by a received snapshot. */
export class Unstable {
  #snapshot: Snapshot | undefined = undefined;
  #snapshotInProgress = false;
  #entries: RaftLogEntry[] = [];
  #offset: number;
  /** The index after the last entry whose write has begun; at least `offset`. */
  #offsetInProgress: number;

  /** @param offset the index after the last stable entry. */
  constructor(offset: number) {
    this.#offset = offset;
    this.#offsetInProgress = offset;
  }

  /**
   * The index of the first unstable entry. It may lie before the end of the stable log: the next
   * write then truncates there.
   */
  get offset(): number {
    return this.#offset;
  }

  /** The received snapshot until it is stable. */
  get snapshot(): Snapshot | undefined {
    return this.#snapshot;
  }

  /** Number of unstable entries, including those being written. */
  get length(): number {
    return this.#entries.length;
  }

  /** Returns the index of the last unstable entry or snapshot, if any. */
  lastIndex(): number | undefined {
    if (this.#entries.length > 0) return this.#offset + this.#entries.length - 1;
    return this.#snapshot?.metadata.index;
  }

  /** Returns the term at `index`, or undefined if the index is outside the unstable log. */
  term(index: number): number | undefined {
    if (index >= this.#offset) return this.#entries[index - this.#offset]?.term;
    const metadata = this.#snapshot?.metadata;
    return metadata?.index === index ? metadata.term : undefined;
  }

  /** The entries whose write has not begun. */
  nextEntries(): readonly RaftLogEntry[] {
    const begun = this.#offsetInProgress - this.#offset;
    return begun === this.#entries.length ? NONE : this.#entries.slice(begun);
  }

  /** Whether there are entries whose write has not begun. */
  hasNextEntries(): boolean {
    return this.#entries.length > this.#offsetInProgress - this.#offset;
  }

  /** The snapshot, when its write has not begun. */
  nextSnapshot(): Snapshot | undefined {
    return this.#snapshotInProgress ? undefined : this.#snapshot;
  }

  /** Marks all unstable entries and the snapshot as being written. */
  acceptInProgress(): void {
    this.#offsetInProgress = this.#offset + this.#entries.length;
    if (this.#snapshot !== undefined) this.#snapshotInProgress = true;
  }

  /**
   * Releases entries up to (`term`, `index`) once they are durable. Does nothing if they have since
   * been replaced or were never written. Must not be called while an in-flight write could still
   * overwrite them.
   */
  stableTo(term: number, index: number): void {
    if (index < this.#offset || index >= this.#offsetInProgress) return;
    if (this.term(index) !== term) return;
    const count = index + 1 - this.#offset;
    this.#entries = count === this.#entries.length ? [] : this.#entries.slice(count);
    this.#offset = index + 1;
  }

  /** Releases the snapshot at `index` once it is durable and applied. */
  stableSnapshotTo(index: number): void {
    if (this.#snapshot?.metadata.index !== index) return;
    this.#snapshot = undefined;
    this.#snapshotInProgress = false;
  }

  /** Replaces the unstable log with a snapshot. */
  restore(snapshot: Snapshot): void {
    this.#offset = snapshot.metadata.index + 1;
    this.#offsetInProgress = this.#offset;
    this.#entries = [];
    this.#snapshot = snapshot;
    this.#snapshotInProgress = false;
  }

  /** Appends `entries`, which must not be empty, truncating the log at the first new index. */
  truncateAndAppend(entries: readonly RaftLogEntry[]): void {
    const from = entries[0].index;
    const end = this.#offset + this.#entries.length;
    if (from > end) {
      throw new RaftInvariantError(`cannot append at ${from}: the unstable log ends before ${end}`);
    }
    if (from === end) {
      for (let i = 0; i < entries.length; i++) this.#entries.push(entries[i]);
    } else if (from <= this.#offset) {
      this.#entries = entries.slice();
      this.#offset = from;
      this.#offsetInProgress = from;
    } else {
      this.#entries = this.#entries.slice(0, from - this.#offset).concat(entries);
      this.#offsetInProgress = Math.min(this.#offsetInProgress, from);
    }
  }

  /**
   * Returns entries in [`low`, `high`). The caller owns the array.
   *
   * @throws RaftInvariantError if the range is outside the unstable log.
   */
  slice(low: number, high: number): RaftLogEntry[] {
    const end = this.#offset + this.#entries.length;
    if (low > high || low < this.#offset || high > end) {
      throw new RaftInvariantError(
        `unstable entries [${low}, ${high}) are out of bounds [${this.#offset}, ${end})`,
      );
    }
    return this.#entries.slice(low - this.#offset, high - this.#offset);
  }
}
