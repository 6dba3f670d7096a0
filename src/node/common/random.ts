/**
 * A seedable, non-cryptographic PRNG for election timeouts (Chris Doty-Humphrey's sfc32). It uses
 * only 32-bit integer arithmetic, so every JavaScript engine produces the same sequence.
 *
 * @module
 */

import { checkInteger } from "../../raft/mod.ts";

const TWO_TO_32 = 0x1_0000_0000;
const WARM_UP_STEPS = 16;

/** A deterministic pseudorandom integer generator. */
export class Random {
  #a: number;
  #b: number;
  #c: number;
  #counter = 1;

  /**
   * Creates a generator. Equal seeds produce equal sequences.
   *
   * @param seed An integer from 0 to 2^53-1.
   * @throws ConfigError if the seed is out of range.
   */
  constructor(seed: number) {
    checkInteger("seed", seed, 0);
    this.#a = seed | 0;
    this.#b = Math.floor(seed / TWO_TO_32) | 0;
    this.#c = 0x2545f491;
    for (let step = 0; step < WARM_UP_STEPS; step++) this.next();
  }

  /** Returns the next integer from 0 to 2^32-1. */
  next(): number {
    const sum = (((this.#a + this.#b) | 0) + this.#counter) | 0;
    this.#counter = (this.#counter + 1) | 0;
    this.#a = this.#b ^ (this.#b >>> 9);
    this.#b = (this.#c + (this.#c << 3)) | 0;
    this.#c = ((this.#c << 21) | (this.#c >>> 11)) + sum | 0;
    return sum >>> 0;
  }

  /**
   * Returns a uniformly distributed integer from 0 to `bound - 1`.
   *
   * @param bound An integer from 1 to 2^32.
   * @throws ConfigError if the bound is out of range.
   */
  below(bound: number): number {
    checkInteger("bound", bound, 1, TWO_TO_32);
    const unbiasedEnd = TWO_TO_32 - (TWO_TO_32 % bound);
    let value = this.next();
    while (value >= unbiasedEnd) value = this.next();
    return value % bound;
  }
}

/** Returns a cryptographically random seed from 0 to 2^48-1. */
export function unpredictableSeed(): number {
  const words = crypto.getRandomValues(new Uint32Array(2));
  return (words[1] & 0xffff) * TWO_TO_32 + words[0];
}
