import assert from "node:assert/strict";
import { Coverage } from "../../src/sim/mod.ts";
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
    "survivors known only from DNS",
  ] as const;
  assert.deepEqual(events.filter((event) => coverage.get(event) === 0), []);
});
