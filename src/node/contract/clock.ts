/**
 * The clock and timers of a node, which tests and simulations can replace.
 *
 * @module
 */

import { clearImmediate, clearTimeout, setImmediate, setTimeout } from "node:timers";

/** A monotonic clock with timers. */
export interface Clock {
  /** Returns milliseconds since an arbitrary fixed point, possibly fractional. */
  now(): number;
  /**
   * Returns milliseconds since the Unix epoch. Used only for `LogCommand.timeMs`, and may jump.
   * @default `now`
   */
  wallMs?(): number;
  /**
   * Calls `run` about every `intervalMs` and returns a cancel function. Missed calls are skipped: a
   * burst of ticks after a process pause would trigger a spurious election.
   */
  every(intervalMs: number, run: () => void): () => void;
  /**
   * Calls `run` once after `delayMs` and returns a cancel function. A delay of 0 behaves like
   * `setImmediate`.
   */
  after(delayMs: number, run: () => void): () => void;
}

/** The system clock: `performance.now`, `setInterval`, `setTimeout` and `setImmediate`. */
export const SYSTEM_CLOCK: Clock = {
  now: () => performance.now(),
  wallMs: () => Date.now(),
  every(intervalMs, run) {
    const timer = setInterval(run, intervalMs);
    return () => clearInterval(timer);
  },
  after(delayMs, run) {
    if (delayMs === 0) {
      const soon = setImmediate(run);
      return () => clearImmediate(soon);
    }
    const timer = setTimeout(run, delayMs);
    return () => clearTimeout(timer);
  },
};
