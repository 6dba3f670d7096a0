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

/** Runs seeds in a world, and returns what was broken and how often the rare events happened. */
async function runs(
  environment: Partial<Environment>,
  faults: SimulationOptions["faults"] = {},
): Promise<{ broken: Set<string>; count: (event: RareEvent) => number }> {
  const coverage = new Coverage();
  const broken = new Set<string>();
  for (let seed = 0; seed < SEEDS; seed++) {
    const result = await simulate({ seed, environment, faults });
    if (result.violation !== undefined) broken.add(result.violation.invariant);
    if (result.isUndecided) broken.add(`the check of seed ${seed} was given up`);
    coverage.addAll(result.coverage);
  }
  return { broken, count: (event) => coverage.get(event) };
}

fullTest("members change by requests, and used ids never come back", async () => {
  const environment = {};
  const weights = { "add-learner": 4, "promote": 2, "remove": 2, "replace": 2, "demote": 1 };
  const { broken, count } = await runs(environment, { weights, intervalUs: 20_000 });
  assert.deepEqual([...broken], []);
  assert.ok(count("requests to change members carried out") > SEEDS);
  assert.ok(count("requests to change members refused") > SEEDS);
  assert.ok(count("used peer ids offered again") > SEEDS / 4);
});

test("a founder keeps its disk while it may be telling a node that joins of the bootstrap", async () => {
  // Else the others found another cluster, and the node that joins is of the first one.
  const { violation } = await simulate({ seed: 124_807, nodes: 3, regions: 1, steps: 2_000 });
  assert.equal(violation, undefined);
});

test("a run that sends bytes sees what one that hands over objects sees", async () => {
  for (let seed = 0; seed < 10; seed++) {
    const asObjects = await simulate({ seed, environment: { encodesMessages: false } });
    const asBytes = await simulate({ seed, environment: { encodesMessages: true } });
    assert.equal(asBytes.violation, undefined);
    assert.equal(asBytes.traceHash, asObjects.traceHash);
    assert.deepEqual(asBytes.histories, asObjects.histories);
  }
});

test("commands that are repeated through sessions take effect once", async () => {
  const sessionLimits = { sessionsMax: 3, sessionResultBytesMax: 150, resultBytesMax: 300 };
  const environment = { usesSessions: true, sessionLimits, sessionClockMs: 50 };
  const { broken, count } = await runs(environment, { intervalUs: 15_000 });
  assert.deepEqual([...broken], []);
  for (
    const event of [
      "commands repeated through a session",
      "answers that were kept",
      "sessions expired",
      "sessions evicted",
      "commands of sessions that are gone",
    ] as const
  ) assert.ok(count(event) > 0, `${event} never happened`);
});

test("a voter that comes back without its data takes no part, and is replaced", async () => {
  const environment = {};
  const weights = { "forget": 2, "crash": 1, "crash-leader": 1 };
  const { broken, count } = await runs(environment, { weights, intervalUs: 30_000 });
  assert.deepEqual([...broken], []);
  assert.ok(count("nodes that came back without their data") > SEEDS / 2);
  assert.ok(count("messages refused by voters without their data") > SEEDS);
});
