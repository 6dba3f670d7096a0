/**
 * Runs the key-value store simulation over a range of seeds and aggregates the results.
 *
 * @module
 */

import { addSummary, emptySummary, type Summary } from "../seeds.ts";
import { simulateStore, type StoreRunOptions, type StoreRunResult } from "./simulate_store.ts";
import { STORE_EVENTS } from "./store_events.ts";

/** Returns the shell command that reproduces a run. */
function commandOf(seed: number): string {
  return `deno task sim --store --seed ${seed}`;
}

/** Runs the seeds from `from` to `to - 1`. */
export async function runStoreSeeds(from: number, to: number): Promise<Summary> {
  const sum = emptySummary(STORE_EVENTS);
  for (let seed = from; seed < to; seed++) {
    addSummary(sum, summaryOf(await simulateStore({ seed })));
  }
  return sum;
}

function summaryOf({ seed, steps, counts, faults, violation }: StoreRunResult): Summary {
  const summary = emptySummary(STORE_EVENTS);
  summary.seeds = 1;
  summary.events = steps;
  summary.coverage = STORE_EVENTS.map((event) => counts[event] ?? 0);
  for (const { kind } of faults) summary.faults[kind] = (summary.faults[kind] ?? 0) + 1;
  if (violation !== undefined) {
    summary.failed.push({ seed, message: violation.message, command: commandOf(seed) });
  }
  return summary;
}

/** Runs one seed, prints the result and returns the exit code. */
export async function oneStoreRun(
  options: StoreRunOptions,
  print: (line: string) => void,
): Promise<number> {
  const { seed, steps, traceHash, violation } = await simulateStore(options);
  print(`seed ${seed}: ${steps} events, trace hash ${traceHash}`);
  print(violation === undefined ? "no violation" : `FAILED ${violation.message}`);
  return violation === undefined ? 0 : 1;
}
