/**
 * Time as a node needs it, behind one narrow interface, so that tests and simulations bring their own:
 * a monotonic clock for deadlines, a regular tick for the core, and single waits.
 *
 * @module
 */

import { clearImmediate, clearTimeout, setImmediate, setTimeout } from "node:timers";

/** A monotonic clock. It never goes back, and is not the time of day. */
export interface Clock {
  /** Milliseconds since some fixed moment; may have a fraction. */
  now(): number;
  /**
   * Calls `run` about every `intervalMs` until the returned function is called. A call that could
   * not be made in time is skipped, not made up for: a paused process must not see a burst of ticks
   * and take its leader for dead.
   */
  every(intervalMs: number, run: () => void): () => void;
  /**
   * Calls `run` once, after `delayMs`, unless the returned function is called before. With 0 it does so
   * after the event that is being handled, and whatever else that event has brought.
   */
  after(delayMs: number, run: () => void): () => void;
}

/** The clock of the machine: `performance.now`, `setInterval`, `setTimeout` and `setImmediate`. */
export const SYSTEM_CLOCK: Clock = {
  now: () => performance.now(),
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
