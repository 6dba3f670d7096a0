/** Tests the generated script of the log writer thread. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { SCRIPT_FILE, scriptModule } from "../../../scripts/generate/log_writer.ts";
import { readSource } from "../../../scripts/project_files.ts";

test("the log writer script is up to date", () => {
  assert.equal(readSource(SCRIPT_FILE), scriptModule(), "run `deno task generate log-writer`");
});
