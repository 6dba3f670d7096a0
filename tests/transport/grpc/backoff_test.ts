import { test } from "node:test";
import assert from "node:assert/strict";
import { Backoff } from "../../../src/transport/grpc/backoff.ts";

test("Backoff doubles up to its limit and resets after a long-lived connection", () => {
  const backoff = new Backoff(50, 2000, () => 1);
  const delays = (count: number) => Array.from({ length: count }, () => backoff.next());
  assert.deepEqual(delays(8), [50, 100, 200, 400, 800, 1600, 2000, 2000]);
  backoff.lost(1999);
  assert.deepEqual(delays(1), [2000]);
  backoff.lost(2000);
  assert.deepEqual(delays(2), [50, 100]);
});

test("jitter reduces a backoff delay by at most half", () => {
  assert.equal(new Backoff(50, 2000, () => 0).next(), 25);
  assert.equal(new Backoff(50, 2000, () => 0.5).next(), 37.5);
});
