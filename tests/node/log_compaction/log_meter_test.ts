/** Compares the estimates of `LogMeter` with the exact sizes of a log. */

import assert from "node:assert/strict";
import { test } from "node:test";
import { LogMeter } from "../../../src/node/log_compaction/policy.ts";
import { createEntry, entriesSize, type RaftLogEntry } from "../../../src/raft/mod.ts";

/** Two marks, each of which may end with a large entry. */
const ERROR_BYTES_MAX = 2 * (64 + 20) * 1024;

test("size estimates stay close through appends, overwrites and compactions", () => {
  const meter = new LogMeter(1, 0, 0);
  const log: RaftLogEntry[] = [];
  let base = 0;
  for (let step = 1; step <= 60; step++) {
    if (step % 7 === 0) log.length -= 30;
    const command = new Uint8Array([10, 20_000, 700][step % 3]);
    const entries = Array.from(
      { length: 100 },
      (_, at) => createEntry({ index: log.length + 1 + at, term: step, command }),
    );
    log.push(...entries);
    meter.append(entries);
    if (step % 10 === 0) meter.discard(base += 500);
    const high = log.length - 20;
    const assertClose = (low: number, bytes: number) =>
      assert.ok(Math.abs(entriesSize(log.slice(low, high)) - bytes) <= ERROR_BYTES_MAX, `${step}`);
    const bytes = meter.bytes(base, high);
    assertClose(base, bytes);
    assertClose(meter.lowestWithin(bytes / 2, high), bytes / 2);
    assert.equal(meter.lowestWithin(0, high), high);
    assert.ok(meter.lowestWithin(Infinity, high) <= base);
  }
  meter.reset(9_000);
  assert.deepEqual([meter.bytes(0, 9_000), meter.lowestWithin(1, 9_000)], [0, 9_000]);
});
