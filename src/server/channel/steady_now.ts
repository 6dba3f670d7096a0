/**
 * Monotonic clock for call deadlines.
 *
 * @module
 */

/**
 * Returns approximate Unix time in whole milliseconds from a monotonic clock, so that system clock
 * adjustments do not affect deadlines.
 */
export function steadyNow(): number {
  return Math.round(performance.timeOrigin + performance.now());
}
