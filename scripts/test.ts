/**
 * `deno task test`: runs a test tier with a runtime's own test runner.
 *
 * Each runner loads the project's modules again for every file that it is given, which takes longer
 * than most files' tests. So files that run only default tests are combined into one generated
 * module per job, which also enforces that tier's rules. Every other file runs in isolation.
 *
 * @module
 */

import { spawnSync } from "node:child_process";
import {
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  writeFileSync,
} from "node:fs";
import { availableParallelism } from "node:os";
import { join, relative, resolve } from "node:path";
import process from "node:process";
import { pathToFileURL } from "node:url";
import { InvalidArgumentError } from "commander";
import type { Tier } from "../tests/harness/tiers.ts";
import { PROJECT_ROOT } from "./project_files.ts";
import { task } from "./options.ts";
import { currentRuntime, findRuntime, type Runtime, RUNTIMES } from "./npm/runtimes.ts";

const DEFAULTS = [RUNTIMES.deno, RUNTIMES.node24, RUNTIMES.bun];

/** Returns the arguments of a runner that runs `jobs` files at a time. Deno reads `DENO_JOBS`. */
function runnerArguments({ name }: Runtime, jobs: number): string[] {
  return {
    deno: ["test", "-A", "--no-check", "--parallel"],
    node: ["--test", `--test-concurrency=${jobs}`],
    bun: ["test", `--parallel=${jobs}`, "--timeout", "300000"],
  }[name];
}

/** Matches the source of a file that defines more than default tests in a run of each tier. */
const NEEDS_ISOLATION: Record<Tier, RegExp> = {
  default: /\bsmokeTest\b/,
  integration: /\b(smokeTest|integrationTest)\b/,
  full: /\b(smokeTest|integrationTest|fullTest)\b/,
};

/** Matches the source of a file that can define default tests. */
const HAS_DEFAULT_TESTS = /^import [^;]*\b(test|it)\b[^;]* from "node:test"/m;

/** Parent of each run's generated modules. Git ignores it. */
const GENERATED = join(PROJECT_ROOT, ".data");

interface Flags {
  readonly integration?: true;
  readonly full?: true;
  readonly runtime?: Runtime;
}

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

/** Sorts files by how they run, and omits those whose tests are all in later tiers. */
function selectFiles(files: readonly string[], tier: Tier) {
  const shared: string[] = [];
  const isolated: string[] = [];
  for (const file of files) {
    const source = readFileSync(file, "utf8");
    if (NEEDS_ISOLATION[tier].test(source)) isolated.push(file);
    else if (HAS_DEFAULT_TESTS.test(source) || !NEEDS_ISOLATION.full.test(source)) {
      shared.push(file);
    }
  }
  return { shared, isolated };
}

function specifierOf(path: string): string {
  return JSON.stringify(pathToFileURL(path).href);
}

/** Returns the source of a module that defines the tests of `files`. */
function importsOf(files: readonly string[], runtime: Runtime): string {
  if (runtime.name !== "bun") return files.map((file) => `import ${specifierOf(file)};`).join("\n");
  // Bun does not report where a failed test is defined, so a suite supplies the file's name.
  const suites = files.map((file) =>
    `describe(${JSON.stringify(relative(".", file))}, () => import(${specifierOf(file)}));`
  );
  return ['import { describe } from "node:test";', ...suites].join("\n");
}

/** Distributes `files` over one module per job in `directory`, and returns the modules' paths. */
function combine(
  files: readonly string[],
  runtime: Runtime,
  directory: string,
  jobs: number,
): string[] {
  const count = Math.min(jobs, files.length);
  const rules = join(PROJECT_ROOT, "tests/harness/default_tier.ts");
  return Array.from({ length: count }, (_, job) => {
    const imports = join(directory, `imports_${job}.mjs`);
    writeFileSync(imports, importsOf(files.filter((_, at) => at % count === job), runtime));
    const path = join(directory, `default_${job}_test.mjs`);
    // A static import would bind the tests to `node:child_process` before the rules replace it.
    writeFileSync(path, `import ${specifierOf(rules)};\nawait import(${specifierOf(imports)});`);
    return path;
  });
}

function main(): number {
  const command = task("test")
    .argument("[paths...]", "test files or directories", ["tests"])
    .option("--integration", "also run the tests with processes or nodes on the system clock")
    .option("--full", "run every tier")
    .option("--runtime <name[@version]>", "deno, node or bun, fetched with npx", parseRuntime)
    .parse();
  const { integration, full, runtime = currentRuntime() } = command.opts<Flags>();
  const tier: Tier = full ? "full" : integration ? "integration" : "default";
  const files: string[] = command.processedArgs[0].flatMap((path: string) => {
    const files = testFiles(path);
    return files.length > 0 ? files : command.error(`error: no test files in "${path}"`);
  });
  const found = findRuntime(runtime);
  if ("missing" in found) return command.error(`error: cannot run ${found.missing}`);
  if (tier === "default") {
    console.log("Running the default tier. Add --integration or --full for more.");
  }
  const { shared, isolated } = selectFiles(files, tier);
  // Without a file, a runner would search the whole project for tests.
  if (shared.length + isolated.length === 0) {
    return command.error(`error: these files have no tests in the ${tier} tier: add --full`);
  }
  mkdirSync(GENERATED, { recursive: true });
  const directory = mkdtempSync(join(GENERATED, "tests-"));
  try {
    // Default tests wait for disks and sockets a third of the time, which would leave cores idle.
    // Tests of the other tiers start processes, which need those cores.
    const jobs = availableParallelism() + (tier === "default" ? 1 : 0);
    const combined = combine(shared, runtime, directory, jobs);
    const args = [...runnerArguments(runtime, jobs), ...combined, ...isolated];
    // Without a cache, Node strips the types from every module again in each process and worker.
    const cache = runtime.name === "node" ? { NODE_COMPILE_CACHE: join(directory, "cache") } : {};
    const { status, error } = spawnSync(found.path, args, {
      stdio: "inherit",
      env: { DENO_JOBS: String(jobs), ...cache, ...process.env, FLAREDB_TEST_TIER: tier },
    });
    if (error) throw error;
    return status ?? 1;
  } finally {
    rmSync(directory, { recursive: true });
  }
}

process.exitCode = main();
