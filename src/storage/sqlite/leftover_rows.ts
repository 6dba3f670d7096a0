/**
 * Tracks log rows that await deletion after a compaction or snapshot. They are tracked as disjoint
 * index ranges because a snapshot can be far ahead of the log it replaces, and deletion must skip
 * the gap.
 *
 * @module
 */

/** An inclusive range of log indexes. */
export interface RowRange {
  low: number;
  high: number;
}

/** A region's obsolete log rows that await deletion. */
export class LeftoverRows {
  /** Obsolete ranges in ascending order, excluding the compacted prefix of the current log. */
  readonly #ranges: RowRange[];
  /** Lowest index of the current log, including its compacted prefix, that may still have a row. */
  #logLow: number;

  /**
   * @param ranges Obsolete rows found on open, in ascending order. Takes ownership of the array.
   * @param firstIndex First index of the log.
   */
  constructor(ranges: RowRange[], firstIndex: number) {
    this.#ranges = ranges;
    this.#logLow = firstIndex;
  }

  /** Records that a snapshot at `index` replaced the log, whose rows end at `lastRow`. */
  replaceLog(index: number, lastRow: number): void {
    if (this.#logLow <= lastRow) this.#ranges.push({ low: this.#logLow, high: lastRow });
    this.#logLow = index + 1;
  }

  /**
   * Removes and returns the next range to delete: at most `rowsMax` rows, at or below
   * `truncatedIndex`. Returns undefined if none remain.
   */
  take(truncatedIndex: number, rowsMax: number): RowRange | undefined {
    const range = this.#ranges[0] ?? { low: this.#logLow, high: truncatedIndex };
    const { low } = range;
    const high = Math.min(low + rowsMax - 1, range.high, truncatedIndex);
    if (low > high) return undefined;
    if (this.#ranges.length === 0) this.#logLow = high + 1;
    else if (high === range.high) this.#ranges.shift();
    else range.low = high + 1;
    return { low, high };
  }
}

/** Adds `index` to `ranges`. Indexes must be added in ascending order. */
export function addRow(ranges: RowRange[], index: number): void {
  const last = ranges[ranges.length - 1];
  if (last !== undefined && last.high === index - 1) last.high = index;
  else ranges.push({ low: index, high: index });
}
