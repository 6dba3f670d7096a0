/**
 * Seeded choices for the fuzzer.
 *
 * @module
 */

import { Random as Generator } from "../../../../src/node/common/random.ts";

/** The node's PRNG with convenience methods. */
export class Random extends Generator {
  /** Returns true with probability `1 / n`. */
  oneIn(n: number): boolean {
    return this.below(n) === 0;
  }

  /** Returns one of `items`, which must not be empty. */
  pick<T>(items: readonly T[]): T {
    return items[this.below(items.length)];
  }
}
