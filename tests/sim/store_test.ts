import assert from "node:assert/strict";
import { test } from "node:test";
import { missedEvents } from "../harness/sim/report.ts";
import { runServiceSeeds } from "../harness/sim/services.ts";
import { simulateStore } from "../harness/sim/store/simulate_store.ts";
import { STORE_EVENTS } from "../harness/sim/store/store_events.ts";
import { fullTest } from "../harness/tiers.ts";

const SEEDS = 80;

fullTest(
  "the store preserves its key-value, watch and lease invariants under faults",
  async () => {
    const summary = await runServiceSeeds("store", 0, SEEDS);
    assert.deepEqual(summary.failed, []);
    assert.equal(summary.seeds, SEEDS);
    assert.deepEqual(missedEvents(summary, STORE_EVENTS), []);
  },
);

test("the store simulation is deterministic", async () => {
  const [first, second] = [await simulateStore({ seed: 3 }), await simulateStore({ seed: 3 })];
  assert.equal(first.traceHash, second.traceHash);
  assert.deepEqual(first, second);
  const other = await simulateStore({ seed: 4 });
  assert.notEqual(other.traceHash, first.traceHash);
});
