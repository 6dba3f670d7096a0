/** Tests the generated scripts of the worker threads. */
import assert from "node:assert/strict";
import { generateWorkers } from "../../scripts/generate/workers.ts";
import { readSource } from "../../scripts/project_files.ts";
import { integrationTest } from "../harness/tiers.ts";

integrationTest("the worker scripts are up to date", () => {
  for (const [file, source] of generateWorkers()) {
    assert.equal(readSource(file), source, "run `deno task generate workers`");
  }
});
