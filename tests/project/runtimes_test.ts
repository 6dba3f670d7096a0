/** Tests that runtime limitations (`tests/runtimes.json`) cause no skipped tests. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { readSource, sourceFiles } from "../../scripts/project_files.ts";

test("no test is skipped for a particular runtime", () => {
  const skipping = sourceFiles("tests").filter((path) =>
    path !== "tests/project/runtimes_test.ts" &&
    /skip\w*[:=(][^,;]*(versions|[rR]untime|typeof (Deno|Bun))/.test(readSource(path))
  );
  assert.deepEqual(skipping, []);
});
