/**
 * `deno task sim:mutation [--seeds COUNT] [--jobs COUNT] [--minutes COUNT] [PART OF A NAME]…`: breaks
 * rules of the core, the peer, the sessions, the codec, the storage, the disk, the key-value store and its
 * server, one at a time on copies of the sources, and says after how many seeds the simulator notices. A rule whose breaking it does not
 * notice within 4,000 seeds, or as many as told, fails the task; so does one with which the sources do
 * not run at all, as nobody then knows what the simulator would have noticed.
 *
 * @module
 */

import process from "node:process";
import { integer, task } from "../../../scripts/options.ts";
import type { Rule } from "./rule.ts";
import { checkRules } from "./workspace.ts";
import { CORE_MUTANTS } from "./core_mutants.ts";
import { NODE_MUTANTS } from "./node_mutants.ts";
import { SESSION_MUTANTS } from "./session_mutants.ts";
import { STORE_MUTANTS } from "./store_mutants.ts";
import { type TrialLimits, tryRule, type Verdict } from "./trial.ts";
import { WORLD_MUTANTS } from "./world_mutants.ts";

/** Seeds that have to pass with no rule broken, before any is. */
const INTACT_SEEDS = 100;

/** Every rule that is broken; files are from `src`. */
export const MUTANTS: readonly Rule[] = [
  ...CORE_MUTANTS,
  ...NODE_MUTANTS,
  ...SESSION_MUTANTS,
  ...STORE_MUTANTS,
  ...WORLD_MUTANTS,
];

/**
 * Tries rules, `jobs` at a time, and prints a row of a table for each; returns what fails the task, one
 * line for each rule that survived or with which the sources do not run.
 */
export async function tryRules(
  rules: readonly Rule[],
  jobs: number,
  limits: TrialLimits,
  print: (line: string) => void,
): Promise<string[]> {
  const waiting = [...rules];
  const failures: string[] = [];
  const work = async (): Promise<void> => {
    for (let rule = waiting.shift(); rule !== undefined; rule = waiting.shift()) {
      const verdict = await tryRule(rule, limits);
      print(rowOf(rule, verdict));
      const failure = failureOf(rule, verdict);
      if (failure !== undefined) failures.push(failure);
    }
  };
  print("| file | broken rule | seeds | noticed as |\n|---|---|---|---|");
  await Promise.all(Array.from({ length: jobs }, work));
  return failures;
}

function rowOf({ file, name }: Rule, verdict: Verdict): string {
  const message = verdict.kind === "survived" ? "SURVIVED" : verdict.message.split("\n")[0];
  const told = verdict.kind === "unusable" ? `UNUSABLE: ${message}` : message;
  const seeds = verdict.kind === "noticed" ? verdict.seeds : "-";
  return `| ${file} | ${name} | ${seeds} | ${told.slice(0, 150)} |`;
}

function failureOf({ file, name }: Rule, verdict: Verdict): string | undefined {
  switch (verdict.kind) {
    case "noticed":
      return undefined;
    case "survived":
      return `SURVIVED: ${file}: ${name}`;
    case "unusable":
      return `UNUSABLE: ${file}: ${name}: ${verdict.message}`;
  }
}

async function main(): Promise<void> {
  const command = task("sim:mutation")
    .description(
      "Reports how many seeds the simulator needs to detect each mutant. " +
        "Fails if a mutant survives or does not run.",
    )
    .argument("[filters...]", "substrings of rule names or files (default: all rules)")
    .option("--seeds <n>", "maximum seeds per mutant", integer(1), 4000)
    .option("--jobs <n>", "concurrent mutants", integer(1, 256), 2)
    .option("--minutes <n>", "timeout per seed", integer(1, 1440), 5)
    .parse();
  const parts = command.args;
  const { seeds, jobs, minutes } = command.opts();
  const limits = { seedsMax: seeds, silenceMsMax: minutes * 60_000 };
  checkRules(MUTANTS, "src");
  const intact = await tryRule(undefined, { ...limits, seedsMax: INTACT_SEEDS });
  if (intact.kind !== "survived") throw new Error(`the intact sources fail: ${intact.message}`);
  const chosen = MUTANTS.filter(({ name, file }) =>
    parts.length === 0 || parts.some((part) => name.includes(part) || file.includes(part))
  );
  const failures = await tryRules(chosen, jobs, limits, console.log);
  console.log(`${chosen.length - failures.length} of ${chosen.length} broken rules noticed`);
  for (const failure of failures) console.error(failure);
  if (failures.length > 0) process.exitCode = 1;
}

if (import.meta.main) await main();
