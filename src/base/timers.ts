/**
 * The range of the runtimes' timers.
 *
 * @module
 */

/** Longest timer delay in milliseconds. The runtimes replace a longer one with 1 ms. */
export const LONGEST_TIMER_MS: number = 2 ** 31 - 1;
