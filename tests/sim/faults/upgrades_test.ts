import assert from "node:assert/strict";
import { Coverage } from "../../../src/sim/world/coverage.ts";
import { simulate } from "../../../src/sim/mod.ts";
import { fullTest } from "../../harness/tiers.ts";

const WEIGHTS = { "upgrade": 6, "rollback": 3, "replace": 1, "partition": 1 };

fullTest("mixed versions cause upgrades, rejections and stops, and no violation", async () => {
  const coverage = new Coverage();
  for (let seed = 0; seed < 10; seed++) {
    const faults = { weights: WEIGHTS, intervalUs: 150_000 };
    const result = await simulate({ seed, regions: 1 + seed % 2, faults });
    assert.ifError(result.violation);
    coverage.addAll(result.coverage);
  }
  assert.ok(coverage.get("version upgrades") > 10);
  assert.ok(coverage.get("proposals rejected for their version") > 0);
  assert.ok(coverage.get("rollbacks that the status allowed") > 0);
  assert.ok(coverage.get("first versions recorded without a member") > 0);
  assert.ok(coverage.get("members stopped as too old") > 0);
});
