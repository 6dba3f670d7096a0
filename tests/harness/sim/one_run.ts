/**
 * Replays a single seed with an optional trace, or shrinks a failing seed.
 *
 * @module
 */

import { writeFileSync } from "node:fs";
import { simulate, type SimulationOptions, type SimulationResult } from "../../../src/sim/mod.ts";
import { commandOf, type SimArguments } from "./arguments.ts";
import { shrink } from "./shrink.ts";
import { historyToJson } from "./history_json.ts";

/** Writes a line. */
export type Print = (line: string) => void;

/** Runs one seed and returns the exit code: 0 if every check completed and passed. */
export async function oneRun(
  run: SimulationOptions,
  args: SimArguments,
  print: Print,
): Promise<number> {
  if (args.shrink) return await shrinkRun(run, args, print);
  const result = await simulate({ ...run, trace: args.verbose ? print : undefined });
  if (args.history !== undefined) writeHistories(args.history, result);
  describe(result, print);
  return result.violation === undefined && !result.isUndecided ? 0 : 1;
}

/** Writes one client history file per region, since each region has its own keys and timeline. */
function writeHistories(path: string, { histories }: SimulationResult): void {
  histories.forEach((history, position) => {
    writeFileSync(position === 0 ? path : `${path}.${position + 1}`, historyToJson(history));
  });
}

async function shrinkRun(
  run: SimulationOptions,
  args: SimArguments,
  print: Print,
): Promise<number> {
  const shrunk = await shrink(run);
  if (shrunk === undefined) {
    print(`seed ${run.seed} does not fail`);
    return 0;
  }
  const { options, result, runs } = shrunk;
  if (args.history !== undefined) writeHistories(args.history, result);
  describe(result, print);
  print(`after ${runs} runs, minimized to: ${commandOf(options)} --verbose`);
  return 1;
}

function describe(result: SimulationResult, print: Print): void {
  const faults = result.faults.map(({ number, kind, timeUs }) =>
    `  ${String(number).padStart(4)} ${(timeUs / 1000).toFixed(3).padStart(10)} ms  ${kind}`
  );
  print(`seed ${result.seed}: ${result.steps} events, trace hash ${result.traceHash}`);
  if (faults.length > 0) print(`faults:\n${faults.join("\n")}`);
  print(verdict(result));
}

function verdict({ violation, isUndecided }: SimulationResult): string {
  if (violation !== undefined) return `FAILED ${violation.message}`;
  if (isUndecided) {
    return "UNDECIDED no violation found, but the linearizability check did not finish";
  }
  return "no violation";
}
