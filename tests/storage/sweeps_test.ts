/**
 * Short runs of the crash, lost-write, corruption and system call fault sweeps in
 * `tests/harness/sweeps`.
 *
 * @module
 */

import assert from "node:assert/strict";
import { corruptionSweep } from "../harness/sweeps/corruption_sweep.ts";
import { crashSweep } from "../harness/sweeps/crash_sweep.ts";
import { diskSweep, followerDiskSweep, restartDiskSweep } from "../harness/sweeps/disk_sweep.ts";
import { faultSweep, hiddenFaults } from "../harness/sweeps/fault_sweep.ts";
import { fullDiskSweep, fullStoreSweep } from "../harness/sweeps/full_disk_sweep.ts";
import { installSweep } from "../harness/sweeps/install_sweep.ts";
import { snapshotSweep } from "../harness/sweeps/snapshot_sweep.ts";
import { storeSweep } from "../harness/sweeps/store_sweep.ts";
import { straceMissing } from "../harness/sweeps/sweep.ts";
import { fullTest } from "../harness/tiers.ts";

/** Long timeout, because the sweeps start many processes. */
const SLOW = { timeout: 300_000 };

/** The seed differs on each run. A failure reports its position in the sweep. */
const seed = Date.now() % 1_000_000;

const skip = straceMissing();

fullTest(
  "a node killed 25 times while it writes loses nothing, and applies everything once",
  SLOW,
  async () => {
    const report = await crashSweep(25, seed);
    assert.equal(report["kills"], 25);
    assert.ok(report["puts acknowledged"] > 100);
  },
);

fullTest(
  "a follower killed while it installs a snapshot has the old state or the new, and catches up",
  SLOW,
  async () => {
    const report = await installSweep(2, seed);
    assert.equal(Object.values(report).reduce((sum, times) => sum + times, 0), 2);
  },
);

fullTest(
  "losing unsynced writes loses no acknowledged data",
  { ...SLOW, skip },
  async () => {
    const report = await diskSweep(60, seed);
    assert.ok(report["disk images with lost writes"] > 10);
    assert.ok(report["recorded events"] > 200);
  },
);

fullTest(
  "corruption of any log page or frame is detected, harmless, or in the last transaction",
  SLOW,
  async () => {
    const report = await corruptionSweep(1, seed);
    assert.ok(report["frame: corruption detected by open and verify"] > 50);
    assert.ok(report["page: corruption detected by open and verify"] > 0);
  },
);

fullTest(
  "corruption of any key-value store page or frame is detected or changes no response",
  SLOW,
  async () => {
    const report = await storeSweep(1, seed);
    assert.ok(report["store's page: corruption detected by open and verify"] > 10);
    assert.ok(report["store's page: corruption detected on read"] > 5);
    assert.ok(report["store's frame: rolled back to an earlier index"] > 100);
  },
);

fullTest(
  "a received snapshot with any corrupt block is never installed",
  SLOW,
  async () => {
    const report = await snapshotSweep(1, seed);
    const times = (found: RegExp) =>
      Object.entries(report).reduce(
        (sum, [outcome, count]) => found.test(outcome) ? sum + count : sum,
        0,
      );
    const targets = times(
      /corruption detected by verify and start, and replaced$/,
    );
    assert.ok(targets > 10);
    assert.equal(times(/ignored and resent$/), targets);
    assert.ok(times(/block: replaced by the running node$/) > 5);
    assert.equal(times(/the running node/), targets);
  },
);

fullTest(
  "a follower recovers after losing unsynced writes to its log, store and snapshots",
  { ...SLOW, skip },
  async () => {
    const report = await followerDiskSweep(60, seed);
    assert.ok(report["follower's disk images with lost writes"] > 10);
    assert.ok(report["follower's images with a store behind its log"] > 10);
    assert.ok(report["follower's recorded events"] > 200);
  },
);

fullTest(
  "the log and store recover from a failed sync and a kill, then survive a power failure",
  { ...SLOW, skip },
  async () => {
    const report = await restartDiskSweep(40, seed);
    assert.ok(report["restarted log's disk images with lost writes"] > 5);
    assert.ok(report["restarted store's disk images with lost writes"] > 5);
  },
);

fullTest(
  "any failed system call leads to a correct state or a typed error",
  { ...SLOW, skip },
  async () => {
    const report = await faultSweep({ count: 16, seed });
    assert.ok(report["runs in which a call failed"] > 8);
  },
);

fullTest(
  "open rejects a database that is read-only or whose WAL fails",
  { ...SLOW, skip },
  async () => {
    const found = await hiddenFaults();
    assert.equal(found.logCreation, "failed STORAGE_IO opening 0");
    assert.equal(found.storeCreation, "failed KV_STORAGE opening 0");
    assert.equal(found.lock, "failed STORAGE_READ_ONLY opening 0");
    assert.equal(found.log, "failed STORAGE_READ_ONLY opening 0");
    assert.equal(found.logRewriting, "failed STORAGE_IO opening");
    assert.equal(found.storeOpening, "failed KV_STORAGE opening");
    assert.equal(found.storeCheckpoint, "failed KV_STORAGE running");
  },
);

fullTest("a full log database of any size fails with a typed error", SLOW, async () => {
  const report = await fullDiskSweep(3);
  assert.ok(report["STORAGE_FULL"] > 1);
});

fullTest(
  "a full store of any size fails with a typed error and resumes when given more space",
  SLOW,
  async () => {
    const report = await fullStoreSweep(2);
    assert.ok(report["KV_STORAGE"] > 5);
  },
);
