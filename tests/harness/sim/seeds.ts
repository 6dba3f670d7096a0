/**
 * Runs a range of seeds in this process and aggregates the results.
 *
 * @module
 */

import { RARE_EVENTS, simulate, type SimulationOptions } from "../../../src/sim/mod.ts";
import { commandOf, runOfSeed } from "./arguments.ts";

/** A seed whose run violated a property. */
export interface FailedSeed {
  readonly seed: number;
  readonly message: string;
  /** Shell command that reproduces the failure. */
  readonly command: string;
}

/** Aggregated results of a range of seeds. */
export interface Summary {
  seeds: number;
  events: number;
  /** Number of linearizability checks that ended undecided. */
  undecided: number;
  /** Occurrences of each event, indexed like the event list (`RARE_EVENTS` by default). */
  coverage: number[];
  /** Number of injected faults by kind. */
  faults: Record<string, number>;
  failed: FailedSeed[];
}

/** Creates a summary with all counts at zero. */
export function emptySummary(events: readonly string[] = RARE_EVENTS): Summary {
  const coverage = events.map(() => 0);
  return { seeds: 0, events: 0, undecided: 0, coverage, faults: {}, failed: [] };
}

/** Adds `part` to `sum` in place. */
export function addSummary(sum: Summary, part: Summary): void {
  sum.seeds += part.seeds;
  sum.events += part.events;
  sum.undecided += part.undecided;
  sum.coverage = sum.coverage.map((count, position) => count + part.coverage[position]);
  for (const [kind, count] of Object.entries(part.faults)) {
    sum.faults[kind] = (sum.faults[kind] ?? 0) + count;
  }
  sum.failed.push(...part.failed);
}

/** Runs the seeds from `from` to `to - 1`. */
export async function runSeeds(
  from: number,
  to: number,
  options: Partial<SimulationOptions>,
): Promise<Summary> {
  const sum = emptySummary();
  for (let seed = from; seed < to; seed++) {
    const run = runOfSeed(seed, options);
    const result = await simulate(run);
    const part = emptySummary();
    part.seeds = 1;
    part.events = result.steps;
    part.undecided = result.isUndecided ? 1 : 0;
    part.coverage = [...result.coverage];
    for (const { kind } of result.faults) part.faults[kind] = (part.faults[kind] ?? 0) + 1;
    if (result.violation !== undefined) {
      const { message } = result.violation;
      part.failed.push({ seed, message, command: commandOf(run) });
    }
    addSummary(sum, part);
  }
  return sum;
}
