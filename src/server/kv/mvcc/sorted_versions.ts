/**
 * Incremental merge sort for range results. Discards versions beyond the limit to bound memory use.
 *
 * @module
 */

import { type IncrementalRead, responseBytes, type ResponseSize } from "./range_cursor.ts";
import type { Version } from "./version.ts";

/** Version comparator. Returns a negative number if `a` sorts first. */
export type VersionOrder = (a: Version, b: Version) => number;

/** Number of versions merged between yields. */
const MERGED_ROWS = 8 * 1024;

/** Collects versions and keeps the first `limit` in sort order. */
export class SortedVersions {
  readonly #order: VersionOrder;
  readonly #limit: number;
  readonly #size: ResponseSize;
  /** Sorted runs, each more than twice as long as the next, which keeps merging cheap. */
  readonly #runs: Version[][] = [];

  /**
   * @param limit Maximum number of versions to keep.
   * @param size Tracks the size of the retained versions.
   */
  constructor(order: VersionOrder, limit: number, size: ResponseSize) {
    this.#order = order;
    this.#limit = limit;
    this.#size = size;
  }

  /** Adds versions. The sort is stable: ties keep their insertion order. */
  *add(versions: Version[]): IncrementalRead<void> {
    const run = versions.sort(this.#order).slice(0, this.#limit);
    for (const version of run) this.#size.add(responseBytes(version));
    this.#runs.push(run);
    while (this.#runs.length > 1 && this.#runs.at(-2)!.length <= 2 * this.#runs.at(-1)!.length) {
      yield* this.#mergeLast();
    }
  }

  /** Returns the retained versions in sort order. */
  *finish(): IncrementalRead<Version[]> {
    while (this.#runs.length > 1) yield* this.#mergeLast();
    return this.#runs[0] ?? [];
  }

  *#mergeLast(): IncrementalRead<void> {
    const [left, right] = this.#runs.splice(-2);
    const merged: Version[] = [];
    let [i, j] = [0, 0];
    while (i < left.length || j < right.length) {
      const isFirst = j === right.length ||
        i < left.length && this.#order(left[i], right[j]) <= 0;
      const next = isFirst ? left[i++] : right[j++];
      if (merged.length < this.#limit) merged.push(next);
      else this.#size.add(-responseBytes(next));
      if ((i + j) % MERGED_ROWS === 0) yield;
    }
    this.#runs.push(merged);
  }
}
