/**
 * Sorting what a range request found, in pieces and with no more in memory than will be answered.
 *
 * @module
 */

import { type Reading, responseBytes, type ResponseSize } from "./range_cursor.ts";
import type { Version } from "./version_rows.ts";

/** The order of two versions: negative when `a` comes first. */
export type VersionOrder = (a: Version, b: Version) => number;

/** Versions that are merged in one piece. */
const MERGED_ROWS = 8 * 1024;

/** Versions in an order, of which only the first are kept. */
export class SortedVersions {
  readonly #order: VersionOrder;
  readonly #limit: number;
  readonly #size: ResponseSize;
  /** Each in order, and more than twice as long as the next, so that few merges are made. */
  readonly #runs: Version[][] = [];

  /**
   * @param limit how many are kept.
   * @param size counts what is kept.
   */
  constructor(order: VersionOrder, limit: number, size: ResponseSize) {
    this.#order = order;
    this.#limit = limit;
    this.#size = size;
  }

  /** Adds some; where they compare as equal, they come after those added before. */
  *add(versions: Version[]): Reading<void> {
    const run = versions.sort(this.#order).slice(0, this.#limit);
    for (const version of run) this.#size.add(responseBytes(version));
    this.#runs.push(run);
    while (this.#runs.length > 1 && this.#runs.at(-2)!.length <= 2 * this.#runs.at(-1)!.length) {
      yield* this.#mergeLast();
    }
  }

  /** All that are kept, in order. */
  *finish(): Reading<Version[]> {
    while (this.#runs.length > 1) yield* this.#mergeLast();
    return this.#runs[0] ?? [];
  }

  *#mergeLast(): Reading<void> {
    const [one, other] = this.#runs.splice(-2);
    const merged: Version[] = [];
    let [i, j] = [0, 0];
    while (i < one.length || j < other.length) {
      const isFirst = j === other.length ||
        i < one.length && this.#order(one[i], other[j]) <= 0;
      const next = isFirst ? one[i++] : other[j++];
      if (merged.length < this.#limit) merged.push(next);
      else this.#size.add(-responseBytes(next));
      if ((i + j) % MERGED_ROWS === 0) yield;
    }
    this.#runs.push(merged);
  }
}
