/**
 * Tests the mutation runner: each mutant must match the source, and the runner must distinguish
 * detected, surviving and unusable mutants.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { CORE_MUTANTS } from "../harness/mutation/core_mutants.ts";
import { SIM_MUTANTS } from "../harness/mutation/main.ts";
import { checkMutants, runMutant, runMutants } from "../harness/mutation/runner.ts";
import { simDetector, type TrialLimits } from "../harness/mutation/sim_detector.ts";
import { fullTest } from "../harness/tiers.ts";

const LIMITS: TrialLimits = { seedsMax: 8, seedTimeoutMs: 240_000 };
const LONG = { timeout: 300_000 };

const DETECTED = SIM_MUTANTS.find(({ name }) =>
  name === "state machine results depend on batch boundaries"
)!;

/** Returns a mutant that inserts `text` before `simulate`. */
function before(text: string) {
  const search = "export async function simulate(";
  return { name: `has ${text}`, file: "sim/simulation.ts", search, replace: `${text}\n${search}` };
}

test("each mutant's search text occurs exactly once", () => {
  assert.ok(SIM_MUTANTS.length > 100);
  checkMutants(SIM_MUTANTS);
  checkMutants(CORE_MUTANTS);
  const stale = { ...SIM_MUTANTS[0], search: "a text that is nowhere" };
  assert.throws(() => checkMutants([stale]), /its text occurs 0 times in/);
  assert.throws(() => checkMutants([SIM_MUTANTS[0], SIM_MUTANTS[0]]), /duplicate mutant name/);
});

fullTest(
  "the runner distinguishes detected, surviving and unusable mutants",
  LONG,
  async () => {
    const survivor = before("// nothing that matters");
    const unusable = before("const = 1;");
    const rows: string[] = [];
    const failures = await runMutants(
      [DETECTED, survivor, unusable],
      1,
      simDetector(LIMITS),
      (row) => rows.push(row),
    );
    assert.equal(rows.length, 4);
    assert.match(
      rows[1],
      /\| state machine results depend on batch boundaries \| \d \| equal-state: /,
    );
    assert.match(rows[2], /\| - \| SURVIVED \|$/);
    assert.match(rows[3], /\| - \| UNUSABLE: the worker ended with exit code 1 after 0 seeds: /);
    assert.equal(failures.length, 2);
    assert.equal(failures[0], "SURVIVED: sim/simulation.ts: has // nothing that matters");
    assert.match(failures[1], /^UNUSABLE: sim\/simulation.ts: has const = 1;: .*error/i);
  },
);

fullTest(
  "a mutant that only prints a warning is unusable",
  LONG,
  async () => {
    const verdict = await runMutant(before('console.error("a warning");'), simDetector(LIMITS));
    assert.equal(verdict.kind, "unusable");
    assert.match(verdict.message, /after \d seeds: a warning$/);
  },
);

fullTest(
  "a mutant that references an undefined name is unusable",
  LONG,
  async () => {
    const verdict = await runMutant(
      { ...DETECTED, replace: "return nowhere;" },
      simDetector(LIMITS),
    );
    assert.equal(verdict.kind, "unusable");
    assert.match(verdict.message, /^no-exception: [^]*nowhere is not defined/);
  },
);

fullTest("a mutant that hangs the simulation times out", LONG, async () => {
  const verdict = await runMutant(
    before("for (;;);"),
    simDetector({ ...LIMITS, seedTimeoutMs: 2_000 }),
  );
  assert.deepEqual(verdict, { kind: "unusable", message: "no response within 2 s after 0 seeds" });
});
