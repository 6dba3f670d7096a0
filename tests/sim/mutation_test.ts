/** Checks that the mutants still apply to the sources. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { CORE_MUTANTS } from "../harness/mutation/core_mutants.ts";
import { SIM_MUTANTS } from "../harness/mutation/main.ts";
import { checkMutants } from "../harness/mutation/runner.ts";

test("each mutant's search text occurs exactly once", () => {
  assert.ok(SIM_MUTANTS.length > 100);
  checkMutants(SIM_MUTANTS);
  checkMutants(CORE_MUTANTS);
  const stale = { ...SIM_MUTANTS[0], search: "a text that is nowhere" };
  assert.throws(() => checkMutants([stale]), /its text occurs 0 times in/);
  assert.throws(() => checkMutants([SIM_MUTANTS[0], SIM_MUTANTS[0]]), /duplicate mutant name/);
});
