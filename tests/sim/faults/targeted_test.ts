import assert from "node:assert/strict";
import { Coverage, type Environment, type RareEvent, simulate } from "../../../src/sim/mod.ts";
import { SCRIPTS, type TargetedKind } from "../../../src/sim/faults/targeted/mod.ts";
import { PROFILES } from "../../../src/sim/world/profiles.ts";
import { fullTest } from "../../harness/tiers.ts";

const SEEDS = 10;

/** The coverage event that each targeted fault must produce. */
const REACHES: Readonly<Record<TargetedKind, RareEvent>> = {
  "split-majorities": "partitions along the two majorities of a joint configuration",
  "truncate-leader-log": "leaders re-elected with a shorter log",
  "stall-disk-at-new-term": "disk stalls between a new leader's term and entry writes",
  "slow-disks": "slow disks on all members",
  "delay-heartbeat-responses": "reads issued on a deposed leader",
  "reelect-during-read": "reads pending across a leader's re-election",
  "wipe-voter": "wiped voters needed for a majority",
  "crash-during-install": "crashes while a snapshot is installed",
};

const FAST: Partial<Environment> = {
  electionTick: 10,
  heartbeatTick: 1,
  limits: {},
  delayMinUs: 300,
  delayMaxUs: 1_500,
  diskMinUs: 200,
  diskMaxUs: 1_500,
  transactionWritesMax: 1,
  applyMaxUs: 3_000,
  thinkMaxUs: 8_000,
};

for (const kind of Object.keys(SCRIPTS) as TargetedKind[]) {
  fullTest(`${kind} reaches its scenario within ${SEEDS} seeds without a violation`, async () => {
    const profile = PROFILES.find(({ weights }) => weights[kind] !== undefined)!;
    const environment = { ...FAST, ...profile.settings };
    const faults = { weights: profile.weights, intervalUs: 30_000, lossPerMille: 0 };
    const coverage = new Coverage();
    for (let seed = 0; seed < SEEDS; seed++) {
      const result = await simulate({ seed, nodes: 5, environment, faults });
      assert.equal(result.violation, undefined, `seed ${seed}`);
      assert.equal(result.isUndecided, false, `seed ${seed}`);
      coverage.addAll(result.coverage);
    }
    assert.ok(coverage.get(REACHES[kind]) > 0, REACHES[kind]);
  });
}
