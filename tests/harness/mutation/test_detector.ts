/**
 * Detects mutants with the Raft core's unit tests and interaction scenarios.
 *
 * @module
 */

import { spawn } from "node:child_process";
import { readdirSync, writeFileSync } from "node:fs";
import { basename, join } from "node:path";
import process from "node:process";
import type { Verdict } from "./runner.ts";

/** Excluded tests: slow or randomized ones, and the scenarios, which run separately. */
const LEFT_OUT = ["fuzz_test.ts", "browser_test.ts", "interaction"];
/** Property tests, which run last because they are slower. */
const LAST = [
  "quorum_test.ts",
  "unstable_test.ts",
  "raft_log_test.ts",
  "changer_test.ts",
  "codec_test.ts",
  "inflights_test.ts",
  "equivalence_test.ts",
];
/** Runs the scenarios on memory storage only, since only the core is mutated. */
const SCENARIOS = `
import assert from "node:assert/strict";
import { test } from "node:test";
import { describeFailure, findTraces } from "./tests/harness/compat/conformance/main.ts";
import { runFile } from "./tests/harness/compat/conformance/runner.ts";

for (const file of await findTraces(["tests/raft/interaction/testdata"])) {
  test("scenario " + file, async () => {
    const { failures } = await runFile(file, "memory");
    assert.equal(failures.map((failure) => describeFailure(file, failure)).join("\\n"), "");
  });
}
`;
/** Limit on CPU time rather than wall time, so that machine load does not affect the verdict. */
const CPU_SECONDS_MAX = 60;

/** Runs the core's unit tests, then the interaction scenarios if those pass. */
export async function testDetector(root: string): Promise<Verdict> {
  const rank = (path: string) => LAST.indexOf(basename(path));
  const paths = readdirSync(join(root, "tests/raft"), { recursive: true, encoding: "utf8" })
    .filter((path) => path.endsWith("_test.ts") && !LEFT_OUT.includes(path.split("/")[0]))
    .sort((a, b) => rank(a) - rank(b) || (a < b ? -1 : 1));
  // A single module imports all tests, so the runtime starts only once.
  const imports = paths.map((path) => `import "./tests/raft/${path}";\n`);
  writeFileSync(join(root, "core_test.ts"), imports.join(""));
  writeFileSync(join(root, "scenarios_test.ts"), SCENARIOS);
  const message = await runTests(root, "core_test.ts") ?? await runTests(root, "scenarios_test.ts");
  if (message === undefined) return { kind: "survived" };
  return { kind: message.startsWith("(no test ran)") ? "unusable" : "killed", message };
}

/** Runs a test file and returns its first failure, if any. */
function runTests(root: string, file: string): Promise<string | undefined> {
  const args = process.versions.deno === undefined
    ? ["--test", "--test-isolation=none", "--test-reporter=tap", file]
    : ["test", "-A", "--no-check", "--fail-fast", file];
  const limited = [
    "-c",
    `ulimit -S -t ${CPU_SECONDS_MAX}; exec "$0" "$@"`,
    process.execPath,
    ...args,
  ];
  const child = spawn("sh", limited, {
    cwd: root,
    env: { ...process.env, NO_COLOR: "1" },
    stdio: ["ignore", "pipe", "pipe"],
  });
  let output = "";
  let failure: string | undefined;
  const fail = (why: string | undefined) => {
    if (why === undefined || failure !== undefined) return;
    failure = why;
    child.kill("SIGKILL");
  };
  const collect = (data: unknown) => {
    output += String(data);
    fail(firstFailure(output));
  };
  child.stdout.on("data", collect);
  child.stderr.on("data", collect);
  return new Promise((resolve, reject) => {
    child.on("error", reject);
    child.on("close", (code, signal) => {
      if (signal === "SIGXCPU") fail("(CPU time limit exceeded)");
      if (code !== 0) fail(`(no test ran) ${output.trim().slice(0, 300)}`);
      resolve(failure);
    });
  });
}

/** Returns the name of the first failed test in Deno or Node output. */
function firstFailure(output: string): string | undefined {
  return /^(.+?) \.\.\. FAILED/m.exec(output)?.[1] ?? /^not ok \d+ - (.+)$/m.exec(output)?.[1];
}
