/**
 * Independent random streams derived from one seed, so that draws in one simulator component do not
 * affect another.
 *
 * @module
 */

import { EPOCH_BOUND, Random } from "../../node/mod.ts";

const SEED_BOUND = 2 ** 53;
const GOLDEN_RATIO = 0x9e37_79b9;

/** A deterministic pseudorandom number stream. */
export class RandomStream {
  readonly #random: Random;

  /**
   * Creates a stream that is independent of the seed's other streams.
   *
   * @param seed An integer from 0 to 2^53-1.
   * @param stream An integer stream ID.
   */
  constructor(seed: number, stream: number) {
    const shift = Math.imul(stream + 1, GOLDEN_RATIO) >>> 0;
    this.#random = new Random((seed + shift * 65_537) % SEED_BOUND);
  }

  /** Returns a random integer from 0 to `bound - 1`. */
  below(bound: number): number {
    return this.#random.below(bound);
  }

  /** Returns a random integer from `low` to `high`, inclusive. */
  between(low: number, high: number): number {
    return low >= high ? low : low + this.#random.below(high - low + 1);
  }

  /**
   * Returns true with probability `perMille / 1000`. Does not advance the stream if `perMille` is
   * 0.
   */
  hits(perMille: number): boolean {
    return perMille > 0 && this.#random.below(1000) < perMille;
  }

  /** Returns a random element of `items`, which must not be empty. */
  pick<Item>(items: readonly Item[]): Item {
    return items[this.#random.below(items.length)];
  }

  /**
   * Returns a random index with probability proportional to its weight, or -1 if all weights are 0.
   */
  weighted(weights: readonly number[]): number {
    let total = 0;
    for (const weight of weights) total += weight;
    if (total === 0) return -1;
    let drawn = this.#random.below(total);
    for (let position = 0; position < weights.length; position++) {
      drawn -= weights[position];
      if (drawn < 0) return position;
    }
    return -1;
  }

  /** Returns a random integer from `low` to `high`, heavily skewed toward `low`. */
  skewed(low: number, high: number): number {
    let top = low;
    while (top < high && this.#random.below(2) === 0) top = Math.min(high, top * 2 + 1);
    return this.between(low, top);
  }

  /** Returns a random 48-bit integer, such as a peer's incarnation ID. */
  epoch(): number {
    return (this.#random.next() * 65_536 + this.#random.below(65_536)) % EPOCH_BOUND;
  }
}
