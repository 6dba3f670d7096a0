/**
 * Samples member counters during faults, to show that a run exercised a code path.
 *
 * @module
 */

import { setTimeout } from "node:timers/promises";
import { withClient } from "../process_cluster.ts";

const INTERVAL_MS = 500;

/**
 * Returns the increase of a counter over all members until `work` finishes. The result is a lower
 * bound, because a restart resets a member's counters. Rejects if `work` does.
 */
export async function countDuring(
  endpoints: readonly string[],
  name: string,
  work: Promise<void>,
): Promise<number> {
  let isDone = false;
  let total = 0;
  const samplers = endpoints.map((endpoint) =>
    withClient([endpoint], async (client) => {
      let previous = Infinity;
      while (!isDone) {
        const counters = await client.counters({ timeoutMs: INTERVAL_MS }).catch(() => undefined);
        if (counters !== undefined) {
          total += Math.max(0, counters[name] - previous);
          previous = counters[name];
        }
        await setTimeout(INTERVAL_MS);
      }
    })
  );
  // Do not wait for the samplers: the caller measures recovery from the end of `work`.
  await Promise.race([work, ...samplers]).finally(() => isDone = true);
  return total;
}
