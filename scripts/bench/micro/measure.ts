/**
 * Measures the cost of an operation against a baseline. The two alternate for several rounds and
 * the minimum counts, because interference only adds time.
 *
 * @module
 */

import process from "node:process";

/** Runs an operation `times` times and returns the total cost in microseconds. */
export type Cost = (times: number) => number | Promise<number>;

/** One row of the result table. */
export interface Comparison {
  /** Name of the operation. */
  readonly name: string;
  /** Name of the baseline. */
  readonly baseline: string;
  /** Microseconds per operation. */
  readonly own: number;
  /** Microseconds per baseline operation, or null if the baseline is unavailable. */
  readonly other: number | null;
}

const ROUNDS = 7;
const ROUND_MS = 150;

/** Measures `work` in user and system CPU time, across all threads. */
export function cpuTime(work: (times: number) => unknown): Cost {
  return async (times) => {
    const before = process.cpuUsage();
    await work(times);
    const { user, system } = process.cpuUsage(before);
    return user + system;
  };
}

/** Measures `work` in wall time, including disk waits. */
export function elapsedTime(work: (times: number) => unknown): Cost {
  return async (times) => {
    const before = performance.now();
    await work(times);
    return (performance.now() - before) * 1000;
  };
}

/** Measures an operation and its baseline in alternating rounds. */
export async function compare(
  name: string,
  own: Cost,
  baseline: string,
  other: Cost | undefined,
): Promise<Comparison> {
  const costs = other === undefined ? [own] : [own, other];
  const times: number[] = [];
  for (const cost of costs) times.push(await calibrate(cost));
  const least = costs.map(() => Infinity);
  for (let round = 0; round < ROUNDS; round++) {
    for (const [at, cost] of costs.entries()) {
      least[at] = Math.min(least[at], await cost(times[at]) / times[at]);
    }
  }
  return { name, baseline, own: least[0], other: least[1] ?? null };
}

/** Finds the iteration count that fills a round, which also warms up the JIT. */
async function calibrate(cost: Cost): Promise<number> {
  for (let times = 64;; times *= 2) {
    const begun = performance.now();
    await cost(times);
    if (performance.now() - begun > ROUND_MS) return times;
  }
}
