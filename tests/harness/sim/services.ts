/**
 * Runs the simulation of the key-value store or the SQL database, and aggregates the results.
 *
 * @module
 */

import { addSummary, emptySummary, type Summary } from "./seeds.ts";
import type { ServiceRunOptions } from "./service_run.ts";
import { simulateSql } from "./sql/simulate_sql.ts";
import { simulateStore } from "./store/simulate_store.ts";
import { eventsOf, type Service } from "./arguments.ts";

const SIMULATIONS = { store: simulateStore, sql: simulateSql };

/** Runs the seeds from `from` to `to - 1`. */
export async function runServiceSeeds(
  service: Service,
  from: number,
  to: number,
): Promise<Summary> {
  const events = eventsOf({ service });
  const sum = emptySummary(events);
  for (let seed = from; seed < to; seed++) {
    const { steps, counts, faults, violation } = await SIMULATIONS[service]({ seed });
    const coverage = events.map((event) => counts[event] ?? 0);
    const part = { ...emptySummary(events), seeds: 1, events: steps, coverage };
    for (const { kind } of faults) part.faults[kind] = (part.faults[kind] ?? 0) + 1;
    if (violation !== undefined) {
      const command = `deno task sim --${service} --seed ${seed}`;
      part.failed.push({ seed, message: violation.message, command });
    }
    addSummary(sum, part);
  }
  return sum;
}

/** Runs one seed, prints the result and returns the exit code. */
export async function oneServiceRun(
  service: Service,
  options: ServiceRunOptions,
  print: (line: string) => void,
): Promise<number> {
  const { steps, traceHash, violation } = await SIMULATIONS[service](options);
  print(`seed ${options.seed}: ${steps} events, trace hash ${traceHash}`);
  print(violation === undefined ? "no violation" : `FAILED ${violation.message}`);
  return violation === undefined ? 0 : 1;
}
