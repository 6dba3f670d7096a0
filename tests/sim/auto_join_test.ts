import assert from "node:assert/strict";
import { Coverage, simulate } from "../../src/sim/mod.ts";
import { runSeeds } from "../harness/sim/seeds.ts";
import { fullTest } from "../harness/tiers.ts";

fullTest("pods join, replace themselves and never form a second cluster under faults", async () => {
  const summary = await runSeeds(0, 24, { autoJoin: true });
  assert.deepEqual(summary.failed, []);
  const coverage = new Coverage();
  coverage.addAll(summary.coverage);
  const events = [
    "pods that claim a used name",
    "assigned IDs abandoned",
    "voters replaced by their namesake",
    "wiped followers back in time",
    "wiped leaders back in time",
    "all initial members wiped",
    "initial members waiting with all survivors down",
    "late inits refused",
    "failed lookups",
    "pods of removed names started",
    "added learners claimed by pods",
    "learners succeeded by their namesake",
    "voters replaced by the operator",
  ] as const;
  assert.deepEqual(events.filter((event) => coverage.get(event) === 0), []);
});

fullTest("at default timing, a wiped voter is back within three election timeouts", async () => {
  const environment = { electionTick: 10, heartbeatTick: 1 };
  const options = { autoJoin: true, steps: 200, environment, faults: { weights: { crash: 1 } } };
  const coverage = new Coverage();
  const seeds = 100;
  for (let seed = 0; seed < seeds; seed++) {
    const result = await simulate({ ...options, seed });
    assert.equal(result.violation, undefined, `seed ${seed}`);
    coverage.addAll(result.coverage);
  }
  const followers = coverage.get("wiped followers back in time");
  assert.equal(followers + coverage.get("wiped leaders back in time"), seeds);
  assert.ok(followers > 0 && followers < seeds);
});
