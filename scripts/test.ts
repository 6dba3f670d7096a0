/**
 * `deno task test`: runs a test tier with a runtime's own test runner.
 *
 * @module
 */

import { spawnSync } from "node:child_process";
import { existsSync, readdirSync, statSync } from "node:fs";
import { availableParallelism } from "node:os";
import { resolve } from "node:path";
import process from "node:process";
import { InvalidArgumentError } from "commander";
import { task } from "./options.ts";
import { currentRuntime, findRuntime, type Runtime, RUNTIMES } from "./npm/runtimes.ts";

const DEFAULTS = [RUNTIMES.deno, RUNTIMES.node24, RUNTIMES.bun];

const RUNNER_ARGUMENTS = {
  deno: ["test", "-A", "--no-check", "--parallel"],
  // Node leaves one core unused by default.
  node: ["--test", `--test-concurrency=${availableParallelism()}`],
  bun: ["test", "--parallel", "--timeout", "300000"],
};

function parseRuntime(text: string): Runtime {
  const [name, version] = text.split("@");
  const runtime = DEFAULTS.find((runtime) => runtime.name === name);
  if (runtime === undefined) throw new InvalidArgumentError("Allowed names are deno, node, bun.");
  return { name: runtime.name, version: version || runtime.version };
}

/** Expands directories, which each runner would treat differently. */
function testFiles(path: string): string[] {
  if (!existsSync(path)) return [];
  if (!statSync(path).isDirectory()) return [resolve(path)];
  return readdirSync(path, { recursive: true, encoding: "utf8" })
    .filter((name) => name.endsWith("_test.ts")).sort().map((name) => resolve(path, name));
}

function main(): number {
  const command = task("test")
    .argument("[paths...]", "test files or directories", ["tests"])
    .option("--full", "run the full tier as well as the fast tier")
    .option("--runtime <name[@version]>", "deno, node or bun, fetched with npx", parseRuntime)
    .parse();
  const { full, runtime = currentRuntime() } = command.opts<{ full?: true; runtime?: Runtime }>();
  const files = command.processedArgs[0].flatMap((path: string) => {
    const files = testFiles(path);
    return files.length > 0 ? files : command.error(`error: no test files in "${path}"`);
  });
  const found = findRuntime(runtime);
  if ("missing" in found) return command.error(`error: cannot run ${found.missing}`);
  if (!full) console.log("Running the fast tier. Add --full to include the slow tests.");
  const { status, error } = spawnSync(found.path, [...RUNNER_ARGUMENTS[runtime.name], ...files], {
    stdio: "inherit",
    env: { ...process.env, FLAREDB_TEST_TIER: full ? "full" : "fast" },
  });
  if (error) throw error;
  return status ?? 1;
}

process.exitCode = main();
