/** Tests the restart that sizes the runtime, by running `runtime_size_process.ts`. */

import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import process from "node:process";
import { findRuntime, RUNTIMES } from "../../../../scripts/npm/runtimes.ts";
import { commandOf } from "../../../harness/sweeps/sweep.ts";
import { fullTest } from "../../../harness/tiers.ts";
import { withDirectory } from "../../../harness/temporary_directory.ts";

const IS_DENO = process.versions.deno !== undefined;
const OPTIONS = { timeout: 120_000, skip: process.platform !== "linux" && "needs Linux" };
const ARGS = ["start", "", "é b"];

const v8Flag = (flag: string): string => IS_DENO ? `--v8-flags=${flag}` : flag;

/** Returns the current runtime's executable, or Node's in place of Bun, which has no V8. */
function runtime(): string {
  if (process.versions.bun === undefined) return process.execPath;
  const node = findRuntime(RUNTIMES.node24);
  if ("missing" in node) throw new Error(node.missing);
  return node.path;
}

/** Runs the process, which reads a file from descriptor `fd`. Checks what must never change. */
function run(directory: string, flags: string[], variables = {}, fd = 0) {
  const [, ...args] = commandOf("../../server/cli/start/runtime_size_process.ts", []);
  const command = [runtime(), ...args.slice(0, -1), ...flags, ...args.slice(-1), ...ARGS];
  const input = join(directory, "input");
  writeFileSync(input, "input");
  const { MALLOC_ARENA_MAX: _, ...env } = process.env;
  const { status, stdout, stderr } = spawnSync(
    "sh",
    ["-c", `echo $$; exec "$@" ${fd}<"$0"`, input, ...command],
    { encoding: "utf8", env: { ...env, ...variables, INPUT_FD: String(fd) } },
  );
  assert.equal(status, 7, stderr);
  const [pid, report] = stdout.split("\n").map((line) => JSON.parse(line));
  assert.deepEqual([report.pid, report.args, report.input], [pid, ARGS, "input"]);
  return report as { isSmall: boolean; arenas?: string; budget: number };
}

fullTest(
  "the server gets a small young generation and one arena",
  OPTIONS,
  () =>
    withDirectory((directory) => {
      const { isSmall, arenas } = run(directory, []);
      assert.deepEqual({ isSmall, arenas }, { isSmall: true, arenas: "1" });
    }),
);

fullTest("the user's settings take precedence", OPTIONS, () =>
  withDirectory((directory) => {
    assert.equal(run(directory, [v8Flag("--max-semi-space-size=64")]).isSmall, false);
    const flags = [v8Flag("--max-old-space-size=256")];
    const { isSmall, arenas, budget } = run(directory, flags, { MALLOC_ARENA_MAX: "3" });
    assert.deepEqual({ isSmall, arenas, budget }, { isSmall: true, arenas: "3", budget: 256 });
  }));

fullTest("a preload runs once", OPTIONS, () =>
  withDirectory((directory) => {
    const [preload, runs] = [join(directory, "preload.cjs"), join(directory, "runs")];
    writeFileSync(preload, `require("node:fs").appendFileSync(${JSON.stringify(runs)}, "x");`);
    run(directory, [`--import=${preload}`]);
    assert.equal(readFileSync(runs, "utf8"), "x");
  }));

fullTest(
  "an inherited descriptor stays open",
  OPTIONS,
  () => withDirectory((directory) => void run(directory, [], {}, 3)),
);
