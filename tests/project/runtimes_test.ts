/**
 * Tests that runtime limitations are listed in `tests/runtimes.json` and cause no skipped tests.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { readSource, sourceFiles } from "../../scripts/project_files.ts";

/** A runtime limitation and its workaround. */
interface RuntimeLimit {
  readonly runtime: string;
  readonly cannot: string;
  readonly reason: string;
  readonly instead: string;
}

test("every runtime limitation names a runtime, a reason and a workaround", () => {
  const limits: RuntimeLimit[] = JSON.parse(readSource("tests/runtimes.json"));
  for (const limit of limits) {
    assert.match(limit.runtime, /^(Deno|Node|Bun)/);
    for (const text of [limit.cannot, limit.reason, limit.instead]) assert.ok(text.length > 5);
  }
});

test("no test is skipped for a particular runtime", () => {
  const skipping = sourceFiles("tests").filter((path) =>
    path !== "tests/project/runtimes_test.ts" &&
    /skip\w*[:=(][^,;]*(versions|[rR]untime|typeof (Deno|Bun))/.test(readSource(path))
  );
  assert.deepEqual(skipping, []);
});
