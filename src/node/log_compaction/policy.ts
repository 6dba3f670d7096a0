/**
 * The options of log compaction, and the estimate of the log's size that they are compared with.
 *
 * @module
 */

import { applyOptionTable, entrySize, type RaftLogEntry } from "../../raft/mod.ts";
import { COMPACTION_OPTIONS, type CompactionOptions } from "../contract/limits.ts";
import { checkOptionNames } from "../../base/option_names.ts";

/** The options with defaults applied. */
export type CheckedCompaction = Required<CompactionOptions>;

/**
 * Validates compaction options and fills in defaults.
 *
 * @throws ConfigError if an option is invalid.
 */
export function checkCompaction(options: CompactionOptions = {}): CheckedCompaction {
  checkOptionNames(options, COMPACTION_OPTIONS, "compaction");
  const checked = applyOptionTable(options, COMPACTION_OPTIONS, "compaction");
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
  /** Ascending by index. The last one is at the end of the log. */
  #marks: Mark[];

  /** Assumes `averageBytes` for each existing entry from `firstIndex` to `lastIndex`. */
  constructor(firstIndex: number, lastIndex: number, averageBytes: number) {
    const total = (lastIndex - firstIndex + 1) * averageBytes;
    this.#marks = [{ index: firstIndex - 1, total: 0 }, { index: lastIndex, total }];
  }

  /** Records appended entries, which may overwrite the end of the log. */
  append(entries: readonly RaftLogEntry[]): void {
    if (entries.length === 0) return;
    const before = entries[0].index - 1;
    if (before !== this.#marks[this.#marks.length - 1].index) this.#cutAfter(before);
    const marks = this.#marks;
    for (const entry of entries) {
      const end = marks.length - 1;
      const { index, total } = marks[end];
      const isMark = end === 0 || total - marks[end - 1].total >= MARK_BYTES ||
        index - marks[end - 1].index >= MARK_ENTRIES;
      marks[isMark ? end + 1 : end] = { index: entry.index, total: total + entrySize(entry) };
    }
  }

  /** Records that a snapshot at `index` replaced the log. */
  reset(index: number): void {
    this.#marks = [{ index, total: 0 }];
  }

  /** Records that the entries up to `index` were compacted. */
  discard(index: number): void {
    this.#marks.splice(0, this.#marks.findLastIndex((mark) => mark.index <= index));
  }

  /** Returns the estimated size of the entries in `(low, high]`. */
  bytes(low: number, high: number): number {
    return Math.max(0, this.#totalAt(high) - this.#totalAt(low));
  }

  /** Returns the lowest `low` for which the entries in `(low, high]` fit in `bytesMax`. */
  lowestWithin(bytesMax: number, high: number): number {
    const low = this.#interpolate("total", this.#totalAt(high) - bytesMax, "index");
    return Math.min(Math.ceil(low), high);
  }

  #cutAfter(index: number): void {
    const last = { index, total: this.#totalAt(index) };
    this.#marks = [...this.#marks.filter((mark) => mark.index < index), last];
  }

  #totalAt(index: number): number {
    return this.#interpolate("index", index, "total");
  }

  /** Converts an index to a total or the reverse. A value outside the log yields its nearer end. */
  #interpolate(from: keyof Mark, value: number, to: keyof Mark): number {
    const at = this.#marks.findIndex((mark) => mark[from] >= value);
    if (at <= 0) return this.#marks.at(at)![to];
    const [before, after] = [this.#marks[at - 1], this.#marks[at]];
    const share = (value - before[from]) / (after[from] - before[from]);
    return before[to] + share * (after[to] - before[to]);
  }
}
