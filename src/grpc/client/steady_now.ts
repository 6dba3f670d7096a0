/**
 * The clock of deadlines.
 *
 * @module
 */

/**
 * Whole milliseconds since 1970, about, by a clock that nobody sets: a call must not wait for an hour longer
 * because the time of the machine was set back by one meanwhile.
 */
export function steadyNow(): number {
  return Math.round(performance.timeOrigin + performance.now());
}
