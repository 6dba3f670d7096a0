/** Tier selection and exit codes of `deno task test`. */

import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { commandOf, runProcess } from "../harness/sweeps/sweep.ts";
import { withDirectory } from "../harness/temporary_directory.ts";

/** Unsets the variable that makes a nested `node --test` skip its files. */
function run(...args: string[]) {
  return runProcess([
    "env",
    "-u",
    "NODE_TEST_CONTEXT",
    ...commandOf("../../../scripts/test.ts", args),
  ]);
}

test("a full-tier test runs only with --full, and its failure fails the task", () =>
  withDirectory(async (directory) => {
    writeFileSync(
      join(directory, "sample_test.ts"),
      `import { test } from "node:test";
      import { fullTest } from "${new URL("../harness/tiers.ts", import.meta.url)}";
      test("fast", () => console.log("fast ran"));
      fullTest("slow", () => { throw new Error("slow ran"); });`,
    );
    const fast = await run(directory);
    assert.equal(fast.code, 0, fast.errors);
    assert.match(fast.lines.join() + fast.errors, /fast ran/);
    const full = await run("--full", directory);
    assert.equal(full.code, 1, full.errors);
    assert.match(full.lines.join() + full.errors, /slow ran/);
  }));

test("a path without tests is an error", async () => {
  const { code, errors } = await run("no/such/path");
  assert.equal(code, 2);
  assert.match(errors, /no test files in "no\/such\/path"/);
});
