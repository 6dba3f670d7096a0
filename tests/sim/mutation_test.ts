/** Tests the check for stale mutants. `deno task mutation check` runs it on the real ones. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { CORE_MUTANTS } from "../harness/mutation/core_mutants.ts";
import { checkMutants } from "../harness/mutation/runner.ts";

test("checkMutants() rejects stale and duplicate mutants", () => {
  const valid = { ...CORE_MUTANTS[0], file: "raft/mod.ts", search: "@module" };
  checkMutants([valid]);
  const stale = { ...valid, search: "a text that is nowhere" };
  assert.throws(() => checkMutants([stale]), /its text occurs 0 times in/);
  assert.throws(() => checkMutants([valid, valid]), /duplicate mutant name/);
});
