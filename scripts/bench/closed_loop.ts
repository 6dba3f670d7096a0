/**
 * Generates a load inside a member's process.
 *
 * @module
 */

import { setTimeout as sleep } from "node:timers/promises";
import type { Load, LoadResponse } from "./comparison.ts";

/** Has each of `inFlight` callers repeat a call for `ms`. `call` gets the caller's number. */
export async function runClosedLoop(
  { inFlight, ms }: Load & { ms: number },
  call: (caller: number) => PromiseLike<unknown>,
): Promise<LoadResponse> {
  const latencies: number[] = [];
  const failures: string[] = [];
  const end = performance.now() + ms;
  await Promise.all(Array.from({ length: inFlight }, async (_, caller) => {
    for (let start = performance.now(); start < end; start = performance.now()) {
      try {
        await call(caller);
        latencies.push(performance.now() - start);
      } catch (error) {
        failures.push(String(error));
        await sleep(20);
      }
    }
  }));
  const calls = latencies.length;
  return { calls, failures, p99Ms: Float64Array.from(latencies).sort()[Math.floor(calls * 0.99)] };
}
