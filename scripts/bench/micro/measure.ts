/**
 * What a unit of work costs, beside a yardstick that does the least there is to do. Both take turns, and
 * the least of several rounds counts, as other load only ever adds to it.
 *
 * @module
 */

import process from "node:process";

/** Does something so many times, and returns what all of it has cost, in microseconds. */
export type Cost = (times: number) => number | Promise<number>;

/** One line of the table. */
export interface Comparison {
  /** What is done. */
  readonly name: string;
  /** What it is compared with. */
  readonly yardstick: string;
  /** Microseconds for each. */
  readonly own: number;
  /** The same for the yardstick; null where it cannot be measured here. */
  readonly other: number | null;
}

const ROUNDS = 7;
const ROUND_MS = 150;

/** The processor time of this process that `work` takes, user and system, with that of all threads. */
export function processorTime(work: (times: number) => unknown): Cost {
  return async (times) => {
    const before = process.cpuUsage();
    await work(times);
    const { user, system } = process.cpuUsage(before);
    return user + system;
  };
}

/** The time that `work` takes, waits for the disk included. */
export function elapsedTime(work: (times: number) => unknown): Cost {
  return async (times) => {
    const before = performance.now();
    await work(times);
    return (performance.now() - before) * 1000;
  };
}

/** Measures both in turn. */
export async function compare(
  name: string,
  own: Cost,
  yardstick: string,
  other: Cost | undefined,
): Promise<Comparison> {
  const costs = other === undefined ? [own] : [own, other];
  const times: number[] = [];
  for (const cost of costs) times.push(await timesARound(cost));
  const least = costs.map(() => Infinity);
  for (let round = 0; round < ROUNDS; round++) {
    for (const [at, cost] of costs.entries()) {
      least[at] = Math.min(least[at], await cost(times[at]) / times[at]);
    }
  }
  return { name, yardstick, own: least[0], other: least[1] ?? null };
}

/** How often fills a round; finding out warms up what the runtime compiles. */
async function timesARound(cost: Cost): Promise<number> {
  for (let times = 64;; times *= 2) {
    const begun = performance.now();
    await cost(times);
    if (performance.now() - begun > ROUND_MS) return times;
  }
}
