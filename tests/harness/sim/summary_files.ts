/**
 * Writes sweep summaries to JSON files and merges them.
 *
 * @module
 */

import { readFileSync, writeFileSync } from "node:fs";
import { RARE_EVENTS, type RareEvent, type SimulationOptions } from "../../../src/sim/mod.ts";
import { failureReasons, fullReport } from "./report.ts";
import { addSummary, emptySummary, type Summary } from "./seeds.ts";

/** The parameters of a sweep. */
export interface Sweep {
  /** The first seed. */
  readonly from: number;
  /** Number of seeds requested. */
  readonly seeds: number;
  /** Options applied to every seed. */
  readonly options: Partial<SimulationOptions>;
}

/** A sweep that was written to a file. */
interface WrittenSweep {
  readonly path: string;
  readonly summary: Summary;
  /** The sweep's parameters, or undefined if the file does not record them. */
  readonly requested: Sweep | undefined;
}

/** Writes a summary to a file. */
export function writeSummary(
  path: string,
  summary: Summary,
  requested: Sweep,
  seconds: number,
): void {
  const coverage = Object.fromEntries(
    RARE_EVENTS.map((event, position) => [event, summary.coverage[position]]),
  );
  const { from, seeds, options } = requested;
  const written = { ...summary, coverage, seconds, requested: { from, seeds, options } };
  writeFileSync(path, `${JSON.stringify(written, null, 2)}\n`);
}

/**
 * Merges summary files. Returns the combined report and the reasons, if any, why the combined sweep
 * fails.
 *
 * @throws Error if a file cannot be read.
 */
export function mergeSummaries(paths: readonly string[]): { table: string; reasons: string[] } {
  const parts = paths.map(readSummary);
  const sum = emptySummary();
  for (const { summary } of parts) addSummary(sum, summary);
  const requestedSeeds = parts.reduce((total, part) => total + (part.requested?.seeds ?? 0), 0);
  return {
    table: fullReport(sum),
    reasons: [...failureReasons(sum, requestedSeeds), ...overlaps(parts)],
  };
}

function readSummary(path: string): WrittenSweep {
  try {
    const { coverage, requested, ...summary } = JSON.parse(readFileSync(path, "utf8")) as
      & Omit<Summary, "coverage">
      & { coverage: Record<RareEvent, number>; requested?: Sweep };
    const counts = RARE_EVENTS.map((event) => coverage[event] ?? 0);
    return { path, summary: { ...summary, coverage: counts }, requested };
  } catch (cause) {
    throw new Error(`${path} must be the summary of a sweep: ${cause}`, { cause });
  }
}

/** Reports summaries that cover the same seeds with the same options and would be counted twice. */
function overlaps(parts: readonly WrittenSweep[]): string[] {
  const found: string[] = [];
  const earlier: { path: string; from: number; end: number; world: string }[] = [];
  for (const { path, summary, requested } of parts) {
    if (requested === undefined) {
      found.push(`${path} does not record its seed range`);
      continue;
    }
    const { from } = requested;
    const end = from + summary.seeds;
    const world = JSON.stringify(requested.options);
    for (const other of earlier) {
      if (other.world !== world || end <= other.from || other.end <= from) continue;
      found.push(`${other.path} and ${path} have overlapping seed ranges`);
    }
    earlier.push({ path, from, end, world });
  }
  return found;
}
