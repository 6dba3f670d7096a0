/** Tests of the rule that accepts one process per node ID. */

import assert from "node:assert/strict";
import { test } from "node:test";
import { setImmediate } from "node:timers/promises";
import { NO_PROCESS, Processes } from "../../src/transport/processes.ts";

/** Creates the rule with probes and timers that the test completes. */
function setUp() {
  const probes: ((process: string) => void)[] = [];
  const timers: (() => void)[] = [];
  const processes = new Processes({
    probe: () => [new Promise((resolve) => probes.push(resolve))],
    timeoutMs: 1_000,
    sleep: () => new Promise((resolve) => timers.push(resolve)),
  });
  const decisions: string[] = [];
  return {
    probes,
    timers,
    decisions,
    check: (process: string) =>
      processes.check(2, process, false, (isAccepted) => {
        decisions.push(`${process} ${isAccepted ? "accepted" : "rejected"}`);
      }),
    respond: (process: string) => (probes.shift()!(process), setImmediate()),
  };
}

test("a restarted process is accepted without waiting for a timer", async () => {
  const { check, respond, decisions } = setUp();
  check("a");
  await respond("a");
  check("b");
  await respond("b");
  check("c");
  await respond(NO_PROCESS);
  assert.deepEqual(decisions, ["a accepted", "b accepted", "c accepted"]);
});

test("concurrent calls of one process share a probe", async () => {
  const { check, respond, probes, decisions } = setUp();
  check("a");
  check("a");
  assert.equal(probes.length, 1);
  await respond("a");
  assert.deepEqual(decisions, ["a accepted", "a accepted"]);
});

test("of two processes that appear together, the second is checked against the first", async () => {
  const { check, respond, decisions } = setUp();
  check("a");
  check("b");
  await respond(NO_PROCESS);
  await respond(NO_PROCESS);
  await respond("a");
  assert.deepEqual(decisions, ["a accepted", "b rejected"]);
});

test("a rejected process that responds at the address does not keep the member out", async () => {
  const { check, respond, decisions } = setUp();
  check("copy");
  await respond("a");
  check("b");
  await respond("copy");
  assert.deepEqual(decisions, ["copy rejected", "b accepted"]);
});

test("a local stall does not count as the member's silence", async () => {
  const { check, respond, timers, decisions } = setUp();
  check("copy");
  // After a stall, all timers that were set fire before any response is read.
  for (const fire of timers.splice(0)) fire();
  await setImmediate();
  await respond("a");
  assert.deepEqual(decisions, ["copy rejected"]);
});

test("callers with many node IDs cannot grow the table without bound", async () => {
  const processes = new Processes({
    probe: () => [],
    timeoutMs: 1,
    sleep: () => Promise.resolve(),
  });
  for (let nodeId = 1; nodeId <= 5_000; nodeId++) {
    await new Promise((done) => processes.check(nodeId, "a", false, done));
  }
  assert.deepEqual([1, 5_000].map((nodeId) => processes.isAccepted(nodeId, "a")), [false, true]);
});
