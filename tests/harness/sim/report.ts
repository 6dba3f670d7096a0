/**
 * Formats and evaluates the results of a seed sweep.
 *
 * @module
 */

import { RARE_EVENTS } from "../../../src/sim/mod.ts";
import type { FailedSeed, Summary } from "./seeds.ts";

/** Minimum number of seeds at which a sweep must reach every rare event. */
export const SEEDS_FOR_RARE_EVENTS = 5_000;

/** Undecided linearizability checks allowed per thousand seeds. One is always allowed. */
const UNDECIDED_PER_MILLE = 2;

const FAILURES_SHOWN = 20;

/** Formats a one-line progress report. */
export function progressLine(summary: Summary, seconds: number): string {
  const { seeds, events, failed } = summary;
  return `${seeds} seeds, ${(seeds / seconds).toFixed(0)} seeds/s, ` +
    `${(events / seconds / 1000).toFixed(0)}k events/s, ${failed.length} failed`;
}

/** The rare events that a sweep never reached. */
export function missedEvents(
  summary: Summary,
  events: readonly string[] = RARE_EVENTS,
): string[] {
  return events.filter((_, position) => summary.coverage[position] === 0);
}

/** Returns the reasons why a sweep of `requested` seeds failed, or an empty array if it passed. */
export function failureReasons(
  summary: Summary,
  requested: number,
  events: readonly string[] = RARE_EVENTS,
): string[] {
  const { seeds, undecided, failed } = summary;
  const found: string[] = [];
  if (failed.length > 0) found.push(`${failed.length} seeds violated a property`);
  if (seeds < requested) found.push(`${seeds} of ${requested} seeds ran`);
  if (undecided > 1 && undecided * 1000 > seeds * UNDECIDED_PER_MILLE) {
    found.push(`${undecided} linearizability checks were undecided, which exceeds the limit`);
  }
  const missed = missedEvents(summary, events);
  if (seeds >= SEEDS_FOR_RARE_EVENTS && missed.length > 0) {
    found.push(`never reached: ${missed.join("; ")}`);
  }
  return found;
}

/** The table of rare events, the faults and the failures. */
export function fullReport(summary: Summary, events: readonly string[] = RARE_EVENTS): string {
  const { seeds, events: steps, undecided, failed } = summary;
  const lines = ["", "rare event                                              times per seed"];
  events.forEach((event, position) => {
    const count = summary.coverage[position];
    const perSeed = (count / Math.max(1, seeds)).toFixed(3);
    lines.push(`${event.padEnd(52)}${String(count).padStart(9)}${perSeed.padStart(9)}`);
  });
  lines.push("", "fault                                                   times");
  for (const [kind, count] of Object.entries(summary.faults).sort()) {
    lines.push(`${kind.padEnd(52)}${String(count).padStart(9)}`);
  }
  lines.push(
    "",
    `${seeds} seeds, ${steps} events, ${failed.length} violations, ${undecided} undecided ` +
      "linearizability checks",
  );
  for (const failure of failed.slice(0, FAILURES_SHOWN)) lines.push("", failureLines(failure));
  return lines.join("\n");
}

/** Formats a failure and the command that reproduces it. */
export function failureLines({ message, command }: FailedSeed): string {
  return `FAILED ${message}\n  ${command} --verbose`;
}
