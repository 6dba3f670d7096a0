/** Tests of the rate limit and CPU share of snapshot sending. */

import assert from "node:assert/strict";
import { test } from "node:test";
import { setImmediate } from "node:timers/promises";
import { SnapshotThrottle } from "../../src/transport/snapshot_throttle.ts";

/** A manually advanced clock. */
class Clock {
  ms = 0;
  readonly now = (): number => this.ms;
}

test("a time slice ends after 0.5 ms of work, excluding idle time", async () => {
  const clock = new Clock();
  const throttle = new SnapshotThrottle(2 ** 30, clock.now, () => 0);
  throttle.work(() => clock.ms += 0.4);
  clock.ms += 50;
  assert.equal(throttle.isDue, false);
  throttle.work(() => clock.ms += 0.1);
  assert.equal(throttle.isDue, true);
  await throttle.pause(1);
  assert.equal(throttle.isDue, false);
});

test("a pause satisfies both the rate limit and the CPU share", async () => {
  const pauseMs = async (bytesPerSecondMax: number, bytes: number, workMs: number) => {
    let [worked, messages] = [0, 0];
    // The first time slice starts in the constructor, and counts toward the rate limit.
    const start = performance.now();
    // Use the real clock plus simulated work time.
    const throttle = new SnapshotThrottle(
      bytesPerSecondMax,
      () => performance.now() + worked,
      () => messages++,
    );
    throttle.work(() => worked += workMs);
    await throttle.pause(bytes);
    return performance.now() - start;
  };
  // Timers may fire up to a millisecond early.
  assert.ok(await pauseMs(1_000_000, 50_000, 0) >= 48, "50 KB at 1 MB/s take 50 ms");
  assert.ok(await pauseMs(2 ** 30, 1, 10) >= 38, "10 ms of work require a 40 ms pause");
});

test("without competing work, a pause lasts one turn of the event loop", async () => {
  const clock = new Clock();
  const throttle = new SnapshotThrottle(2 ** 30, clock.now, () => 7);
  throttle.work(() => clock.ms += 25);
  const paused = throttle.pause(1).then(() => "resumed");
  const later = setImmediate().then(() => setImmediate("still paused"));
  assert.equal(await Promise.race([paused, later]), "resumed");
});

test("throughput over many time slices stays below the rate limit", async () => {
  const start = performance.now();
  const throttle = new SnapshotThrottle(1_000_000, () => performance.now(), () => 0);
  for (let turn = 0; turn < 20; turn++) await throttle.pause(5_000);
  assert.ok(performance.now() - start >= 90, "100 KB at 1 MB/s take 100 ms");
});
