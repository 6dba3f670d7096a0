/** A short, fixed-seed run of the message fuzzer. Use `deno task sim fuzz` for long runs. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { fuzz } from "../harness/sim/fuzz/main.ts";

test("replicas in every role survive 20,000 valid, mutated and random messages", () => {
  const report = fuzz(1, 20_000);
  assert.equal(report.count, 20_000);
  assert.ok(report.rejected > 1000, "some messages are rejected");
  for (const type of ["append", "vote", "heartbeat", "propose", "snapshot"]) {
    for (const role of ["follower", "candidate", "leader", "learner"]) {
      assert.ok((report.table.get(type)?.get(role) ?? 0) > 0, `no ${type} reached a ${role}`);
    }
  }
});
