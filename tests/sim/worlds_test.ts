import assert from "node:assert/strict";
import { test } from "node:test";
import {
  Coverage,
  type Environment,
  type RareEvent,
  simulate,
  type SimulationOptions,
} from "../../src/sim/mod.ts";
import { fullTest } from "../harness/tiers.ts";

const SEEDS = 30;

/** Runs seeds in an environment and returns the violations and coverage counts. */
async function runs(
  environment: Partial<Environment>,
  faults: SimulationOptions["faults"] = {},
  steps?: number,
): Promise<{ broken: Set<string>; count: (event: RareEvent) => number }> {
  const coverage = new Coverage();
  const broken = new Set<string>();
  for (let seed = 0; seed < SEEDS; seed++) {
    const result = await simulate({ seed, environment, faults, steps });
    if (result.violation !== undefined) broken.add(result.violation.invariant);
    if (result.isUndecided) broken.add(`the check of seed ${seed} was inconclusive`);
    coverage.addAll(result.coverage);
  }
  return { broken, count: (event) => coverage.get(event) };
}

fullTest("membership requests take effect, and removed ids are never reused", async () => {
  const environment = {};
  const weights = { "add-learner": 4, "promote": 2, "remove": 2, "replace": 2, "demote": 1 };
  const { broken, count } = await runs(environment, { weights, intervalUs: 20_000 });
  assert.deepEqual([...broken], []);
  assert.ok(count("membership changes applied") > SEEDS);
  assert.ok(count("membership changes rejected") > SEEDS);
  assert.ok(count("attempts to reuse a peer id") > SEEDS / 4);
});

test("an initial member keeps its disk while a joining node may be learning the cluster id", async () => {
  // Otherwise the initial members could bootstrap a second cluster while the joining node belongs
  // to the first.
  const { violation } = await simulate({ seed: 124_807, nodes: 3, regions: 1, steps: 2_000 });
  assert.equal(violation, undefined);
});

fullTest("wire-encoding messages does not change a run's outcome", async () => {
  for (let seed = 0; seed < 10; seed++) {
    const asObjects = await simulate({ seed, environment: { encodesMessages: false } });
    const asBytes = await simulate({ seed, environment: { encodesMessages: true } });
    assert.equal(asBytes.violation, undefined);
    assert.equal(asBytes.traceHash, asObjects.traceHash);
    assert.deepEqual(asBytes.histories, asObjects.histories);
  }
});

fullTest("commands retried through sessions take effect once", async () => {
  const sessionLimits = { sessionsMax: 3, sessionResultBytesMax: 150, resultBytesMax: 300 };
  const environment = { usesSessions: true, sessionLimits, sessionClockMs: 50 };
  const { broken, count } = await runs(environment, { intervalUs: 15_000 });
  assert.deepEqual([...broken], []);
  for (
    const event of [
      "session commands retried",
      "retained results returned",
      "sessions expired",
      "sessions evicted",
      "commands of expired sessions",
    ] as const
  ) assert.ok(count(event) > 0, `${event} never happened`);
});

fullTest(
  "a voter that restarts with an empty disk does not participate and is replaced",
  async () => {
    const environment = {};
    const weights = { "restart-wiped": 2, "wipe-voter": 2, "crash": 1, "crash-leader": 1 };
    // A wiped initial member stops at bootstrap, so a run must last until a replacement is wiped.
    const { broken, count } = await runs(environment, { weights, intervalUs: 30_000 }, 6_000);
    assert.deepEqual([...broken], []);
    assert.ok(count("restarts with an empty disk") > SEEDS / 2);
    assert.ok(count("messages rejected by wiped voters") > SEEDS);
  },
);
