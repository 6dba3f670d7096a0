/**
 * Runs every scenario in testdata on both memory and SQLite storage. The integration tier also runs
 * the traces in the directory that FLAREDB_TEST_TRACES names, if it is set.
 */

import assert from "node:assert/strict";
import { basename, relative } from "node:path";
import process from "node:process";
import { test } from "node:test";
import { fileURLToPath } from "node:url";
import { STORAGE_KINDS, type StorageKind } from "../../harness/compat/conformance/disks.ts";
import { describeFailure, findTraces } from "../../harness/compat/conformance/main.ts";
import { runFile } from "../../harness/compat/conformance/runner.ts";
import { integrationTest } from "../../harness/tiers.ts";

const OWN_SCENARIOS = fileURLToPath(new URL("./testdata", import.meta.url));
const EXTERNAL_TRACES = process.env.FLAREDB_TEST_TRACES;

async function assertPasses(file: string, storage: StorageKind): Promise<void> {
  const { failures } = await runFile(file, storage);
  assert.equal(failures.map((failure) => describeFailure(file, failure)).join("\n"), "");
}

const scenarios = await findTraces([OWN_SCENARIOS]);

test("there are at least thirty scenarios of our own", () => {
  assert.ok(scenarios.length >= 30, `found ${scenarios.length}`);
});

for (const file of scenarios) {
  const name = basename(file, ".txt").replaceAll("_", " ");
  test(`scenario: ${name} (memory)`, () => assertPasses(file, "memory"));
  integrationTest(`scenario: ${name} (sqlite)`, () => assertPasses(file, "sqlite"));
}

if (EXTERNAL_TRACES) {
  const traces = await findTraces([EXTERNAL_TRACES]);

  integrationTest("all 41 external traces are found", () => assert.equal(traces.length, 41));

  for (const storage of STORAGE_KINDS) {
    for (const file of traces) {
      const name = relative(EXTERNAL_TRACES, file);
      integrationTest(`external trace: ${name} (${storage})`, () => assertPasses(file, storage));
    }
  }
}
