/**
 * The options of log compaction, and the estimate of the log's size that they are compared with.
 *
 * @module
 */

import { entrySize, type RaftLogEntry } from "../../raft/mod.ts";
import { checkIntegers, type CompactionOptions } from "../contract/limits.ts";

/** The options with defaults applied. */
export type CheckedCompaction = Required<CompactionOptions>;

const MIB = 1024 * 1024;

const DEFAULTS: CheckedCompaction = {
  entriesMax: 50_000,
  bytesMax: 64 * MIB,
  keepEntries: 10_000,
  keepBytes: 16 * MIB,
  laggingEntriesMax: 1_000_000,
  laggingBytesMax: 512 * MIB,
};

/**
 * Validates compaction options and fills in defaults.
 *
 * @throws ConfigError if an option is invalid.
 */
export function checkCompaction(options: CompactionOptions = {}): CheckedCompaction {
  const checked = checkIntegers(
    "compaction",
    options,
    DEFAULTS,
    (name) => name.startsWith("keep") ? 0 : 1,
  );
  // Retention must stay below the trigger threshold, or compaction would discard nothing.
  checked.keepEntries = Math.min(checked.keepEntries, Math.floor(checked.entriesMax / 2));
  checked.keepBytes = Math.min(checked.keepBytes, Math.floor(checked.bytesMax / 2));
  return checked;
}

interface Mark {
  readonly index: number;
  /** Cumulative entry bytes up to and including `index`, from an arbitrary origin. */
  readonly total: number;
}

const MARK_BYTES = 64 * 1024;
const MARK_ENTRIES = 512;

/**
 * Estimates the size of log ranges by interpolating between periodic marks. Entries written before
 * startup are assumed to have a sampled average size.
 */
export class LogMeter {
  #marks: Mark[];
  #last: Mark;

  /** Assumes `averageBytes` for each existing entry from `firstIndex` to `lastIndex`. */
  constructor(firstIndex: number, lastIndex: number, averageBytes: number) {
    const start = { index: firstIndex - 1, total: 0 };
    this.#last = { index: lastIndex, total: (lastIndex - firstIndex + 1) * averageBytes };
    this.#marks = [start, this.#last];
  }

  /** Records appended entries, which may overwrite the end of the log. */
  append(entries: readonly RaftLogEntry[]): void {
    if (entries.length === 0) return;
    const before = entries[0].index - 1;
    if (before !== this.#last.index) this.#cutAfter(before);
    let { total } = this.#last;
    for (const entry of entries) {
      total += entrySize(entry);
      this.#last = { index: entry.index, total };
      const mark = this.#marks[this.#marks.length - 1];
      if (total - mark.total >= MARK_BYTES || entry.index - mark.index >= MARK_ENTRIES) {
        this.#marks.push(this.#last);
      }
    }
  }

  /** Records that a snapshot at `index` replaced the log. */
  reset(index: number): void {
    this.#last = { index, total: this.#last.total };
    this.#marks = [this.#last];
  }

  /** Records that the entries up to `index` were compacted. */
  discard(index: number): void {
    let first = 0;
    while (first + 1 < this.#marks.length && this.#marks[first + 1].index <= index) first++;
    this.#marks.splice(0, first);
  }

  /** Returns the estimated size of the entries in `(low, high]`. */
  bytes(low: number, high: number): number {
    return Math.max(0, this.#totalAt(high) - this.#totalAt(low));
  }

  /** Returns the lowest `low` for which the entries in `(low, high]` fit in `bytesMax`. */
  lowestWithin(bytesMax: number, high: number): number {
    let low = this.#marks[0].index;
    let up = high;
    while (low < up) {
      const middle = Math.floor((low + up) / 2);
      if (this.bytes(middle, high) <= bytesMax) up = middle;
      else low = middle + 1;
    }
    return low;
  }

  #cutAfter(index: number): void {
    const total = this.#totalAt(index);
    while (this.#marks.length > 1 && this.#marks[this.#marks.length - 1].index > index) {
      this.#marks.pop();
    }
    this.#last = { index, total };
    if (this.#marks[this.#marks.length - 1].index > index) this.#marks = [this.#last];
  }

  #totalAt(index: number): number {
    const marks = this.#marks;
    let low = 0;
    let high = marks.length;
    while (low < high) {
      const middle = (low + high) >> 1;
      if (marks[middle].index <= index) low = middle + 1;
      else high = middle;
    }
    const before = marks[low - 1];
    if (before === undefined) return marks[0].total;
    const after = marks[low] ?? this.#last;
    if (after.index <= before.index) return before.total;
    const share = Math.min(1, (index - before.index) / (after.index - before.index));
    return before.total + share * (after.total - before.total);
  }
}
