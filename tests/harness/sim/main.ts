/**
 * Implementation of `deno task sim`.
 *
 * @module
 */

import process from "node:process";
import { CommanderError } from "commander";
import { eventsOf, parseSimArguments, runOfSeed, type SimArguments } from "./arguments.ts";
import { oneRun } from "./one_run.ts";
import { failureLines, failureReasons, fullReport, missedEvents, progressLine } from "./report.ts";
import type { Summary } from "./seeds.ts";
import { oneServiceRun } from "./services.ts";
import { mergeSummaries, writeSummary } from "./summary_files.ts";
import { sweep } from "./sweep.ts";

const PROGRESS_INTERVAL_SECONDS = 5;

/** Destination of the command's output. */
export type Output = Pick<Console, "log" | "error">;

/** Runs the command; returns its exit code. */
export async function main(args: readonly string[], output: Output = console): Promise<number> {
  let parsed: SimArguments;
  try {
    parsed = parseSimArguments(args, output);
  } catch (error) {
    if (!(error instanceof CommanderError)) throw error;
    return error.exitCode === 0 ? 0 : 2;
  }
  if (parsed.merge !== undefined) return merge(parsed.merge, output);
  if (parsed.seed !== undefined && parsed.service !== undefined) {
    const { service, seed, verbose, options } = parsed;
    const print = (line: string): void => output.log(line);
    const trace = verbose ? print : undefined;
    return await oneServiceRun(service, { seed, only: options.faults?.only, trace }, print);
  }
  if (parsed.seed !== undefined) {
    return oneRun(runOfSeed(parsed.seed, parsed.options), parsed, (line) => output.log(line));
  }
  return await runSweep(parsed, output);
}

async function runSweep(args: SimArguments, output: Output): Promise<number> {
  const events = eventsOf(args);
  let shown = 0;
  let seconds = 0;
  let failuresShown = 0;
  const ending = new AbortController();
  const end = (): void => ending.abort();
  process.once("SIGINT", end).once("SIGTERM", end);
  const report = (sum: Summary, elapsed: number): void => {
    seconds = elapsed;
    for (; failuresShown < sum.failed.length; failuresShown++) {
      output.log(failureLines(sum.failed[failuresShown]));
    }
    if (elapsed < shown + PROGRESS_INTERVAL_SECONDS) return;
    shown = elapsed;
    output.log(progressLine(sum, elapsed));
  };
  const summary = await sweep(args, report, ending.signal);
  process.off("SIGINT", end).off("SIGTERM", end);
  output.log(fullReport(summary, events));
  output.log(`\n${progressLine(summary, seconds)}, ${seconds.toFixed(0)} s`);
  if (args.json !== undefined) writeSummary(args.json, summary, args, seconds);
  const reasons = failureReasons(summary, args.seeds, events);
  const missed = missedEvents(summary, events);
  if (reasons.length === 0 && missed.length > 0) {
    output.log(`not reached (too few seeds): ${missed.join("; ")}`);
  }
  return verdict(reasons, output);
}

function merge(paths: readonly string[], output: Output): number {
  try {
    const { table, reasons } = mergeSummaries(paths);
    output.log(table);
    return verdict(reasons, output);
  } catch (error) {
    output.error(error instanceof Error ? error.message : error);
    return 2;
  }
}

/** Prints a sweep's failure reasons and returns the exit code. */
function verdict(reasons: readonly string[], output: Output): number {
  for (const reason of reasons) output.error(`FAILED: ${reason}`);
  return reasons.length > 0 ? 1 : 0;
}
