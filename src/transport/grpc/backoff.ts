/**
 * Reconnection backoff.
 *
 * @module
 */

/** Capped exponential backoff, with jitter between 50% and 100% of the delay. */
export class Backoff {
  readonly #delayMsMin: number;
  readonly #delayMsMax: number;
  readonly #random: () => number;
  #delayMs: number;

  /** @param random Returns a random number in [0, 1). */
  constructor(delayMsMin: number, delayMsMax: number, random: () => number = Math.random) {
    this.#delayMsMin = delayMsMin;
    this.#delayMsMax = delayMsMax;
    this.#random = random;
    this.#delayMs = delayMsMin;
  }

  /** Records a lost connection. If it lasted at least the maximum delay, resets and returns true. */
  lost(lastedMs: number): boolean {
    const wasStable = lastedMs >= this.#delayMsMax;
    if (wasStable) this.reset();
    return wasStable;
  }

  /** Resets the delay to its minimum. */
  reset(): void {
    this.#delayMs = this.#delayMsMin;
  }

  /** Returns the next delay in milliseconds and doubles the backoff. */
  next(): number {
    const delayMs = this.#delayMs;
    this.#delayMs = Math.min(this.#delayMsMax, delayMs * 2);
    return delayMs * (0.5 + 0.5 * this.#random());
  }
}
