/**
 * `deno task mutation <core|sim|check>`: checks that the core's tests, or the simulator, kill every
 * mutant. `check` only verifies that the mutants still apply to the sources.
 *
 * @module
 */

import process from "node:process";
import { Argument } from "commander";
import { integer, task } from "../../../scripts/options.ts";
import { AVAILABILITY_MUTANTS } from "./availability_mutants.ts";
import { CORE_MUTANTS, SAFETY_MUTANTS } from "./core_mutants.ts";
import { DIVERGENCE_MUTANTS } from "./divergence_mutants.ts";
import { LEADERSHIP_MUTANTS } from "./leadership_mutants.ts";
import { LOST_STATE_MUTANTS } from "./lost_state_mutants.ts";
import type { Mutant } from "./mutant.ts";
import { checkMutants, runMutant, runMutants } from "./runner.ts";
import { serviceOf, simDetector } from "./sim_detector.ts";
import { testDetector } from "./test_detector.ts";
import { NODE_MUTANTS } from "./node_mutants.ts";
import { REGION_MUTANTS } from "./region_mutants.ts";
import { SESSION_MUTANTS } from "./session_mutants.ts";
import { SQL_MUTANTS } from "./sql_mutants.ts";
import { STORE_MUTANTS } from "./store_mutants.ts";
import { VERSION_MUTANTS } from "./version_mutants.ts";
import { WORLD_MUTANTS } from "./world_mutants.ts";

/** Number of seeds that must pass on the unmodified sources first. */
const BASELINE_SEEDS = 100;

/** The mutants that the simulator must kill. */
const SIM_MUTANTS: readonly Mutant[] = [
  ...SAFETY_MUTANTS,
  ...NODE_MUTANTS,
  ...AVAILABILITY_MUTANTS,
  ...DIVERGENCE_MUTANTS,
  ...LEADERSHIP_MUTANTS,
  ...LOST_STATE_MUTANTS,
  ...REGION_MUTANTS,
  ...SESSION_MUTANTS,
  ...SQL_MUTANTS,
  ...STORE_MUTANTS,
  ...VERSION_MUTANTS,
  ...WORLD_MUTANTS,
];

async function main(): Promise<void> {
  const command = task("mutation")
    .description("Tests each mutant. Fails if one survives or does not run.")
    .addArgument(
      new Argument("<suite>", "core tests, simulator, or only a check for stale mutants")
        .choices(["core", "sim", "check"]),
    )
    .argument("[filters...]", "substrings of mutant names or files (default: all mutants)")
    .option("--jobs <n>", "concurrent mutants", integer(1, 256), 2)
    .option("--seeds <n>", "sim: maximum seeds per mutant", integer(1), 4000)
    .option("--minutes <n>", "sim: timeout per seed", integer(1, 1440), 5)
    .parse();
  const [suite, ...filters] = command.args;
  if (suite === "check") {
    for (const mutants of [CORE_MUTANTS, SIM_MUTANTS]) checkMutants(mutants);
    return console.log("all mutants apply to the sources");
  }
  const { seeds, jobs, minutes } = command.opts();
  const mutants = suite === "core" ? CORE_MUTANTS : SIM_MUTANTS;
  const detector = (seedsMax: number) =>
    suite === "core" ? testDetector : simDetector({ seedsMax, seedTimeoutMs: minutes * 60_000 });
  const selected = mutants.filter(({ name, file }) =>
    filters.length === 0 || filters.some((text) => name.includes(text) || file.includes(text))
  );
  if (selected.length === 0) command.error(`error: no mutant matches "${filters.join('" or "')}"`);
  checkMutants(mutants);
  // A simulation that always fails would kill all of its mutants.
  for (const [mutant] of Map.groupBy(selected, serviceOf).values()) {
    const baseline = await runMutant(
      undefined,
      (root) => detector(BASELINE_SEEDS)(root, suite === "sim" ? mutant : undefined),
    );
    if (baseline.kind !== "survived") {
      throw new Error(`unmodified sources fail: ${baseline.message}`);
    }
  }
  const failures = await runMutants(selected, jobs, detector(seeds), console.log);
  console.log(`${selected.length - failures.length} of ${selected.length} mutants killed`);
  for (const failure of failures) console.error(failure);
  if (failures.length > 0) process.exitCode = 1;
}

if (import.meta.main) await main();
