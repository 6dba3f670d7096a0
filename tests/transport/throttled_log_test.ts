import { test } from "node:test";
import assert from "node:assert/strict";
import {
  QUIET_PERIOD_MS,
  ThrottledLog,
  WARNING_KEYS_MAX,
} from "../../src/transport/throttled_log.ts";
import { Lines } from "./support.ts";

test("ThrottledLog repeats a warning only after it is resolved or a quiet period passes", () => {
  let now = 0;
  const lines = new Lines();
  const log = new ThrottledLog(lines, () => now);
  log.warn("a", "A");
  log.warn("b", "B");
  for (let i = 0; i < 5; i++) log.warn("a", "A");
  assert.deepEqual(lines.warnings, ["A", "B"]);
  now += QUIET_PERIOD_MS - 1;
  log.warn("a", "A");
  now += QUIET_PERIOD_MS;
  log.warn("a", "A");
  assert.deepEqual(lines.warnings.slice(2), ["A (6 similar warnings suppressed)"]);
  assert.deepEqual([log.resolve("a"), log.resolve("a")], [true, false]);
  log.warn("a", "A");
  assert.deepEqual(lines.warnings.slice(3), ["A"]);
});

test("ThrottledLog tracks a bounded number of keys", () => {
  const lines = new Lines();
  const log = new ThrottledLog(lines, () => 0);
  for (let i = 0; i <= WARNING_KEYS_MAX; i++) log.warn(`key ${i}`, "warning");
  log.warn(`key ${WARNING_KEYS_MAX}`, "remembered");
  log.warn("key 0", "forgotten");
  assert.equal(lines.warnings.length, WARNING_KEYS_MAX + 2);
  assert.equal(lines.warnings.at(-1), "forgotten");
});

test("a periodic ThrottledLog repeats a persistent warning every minute, with its count", () => {
  let now = 0;
  const lines = new Lines();
  const log = new ThrottledLog(lines, () => now, { isPeriodic: true });
  for (; now <= 2 * QUIET_PERIOD_MS; now += QUIET_PERIOD_MS / 4) log.warn("a", "A");
  const repeated = "A (3 similar warnings suppressed)";
  assert.deepEqual(lines.warnings, ["A", repeated, repeated]);
});
