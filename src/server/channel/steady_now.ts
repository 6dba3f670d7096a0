/**
 * Monotonic clock for call deadlines.
 *
 * @module
 */

import { setTimeout } from "node:timers";
import { LONGEST_TIMER_MS } from "../../api/internal_client.ts";

/**
 * Returns approximate Unix time in whole milliseconds from a monotonic clock, so that system clock
 * adjustments do not affect deadlines.
 */
export function steadyNow(): number {
  return Math.round(performance.timeOrigin + performance.now());
}

/** Sets a timer for a time on the `steadyNow()` clock, or as late as a timer allows. */
export function atDeadline(deadline: number, expire: () => void): ReturnType<typeof setTimeout> {
  return setTimeout(expire, Math.max(0, Math.min(deadline - steadyNow(), LONGEST_TIMER_MS)));
}
