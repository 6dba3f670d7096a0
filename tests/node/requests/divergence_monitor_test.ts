/** Tests the timing of comparisons, checks and rebuilds, with scripted replicas. */

import assert from "node:assert/strict";
import { test } from "node:test";
import { setImmediate } from "node:timers/promises";
import {
  DivergenceMonitor,
  type DivergenceMonitorDeps,
} from "../../../src/node/requests/divergence_monitor.ts";
import { ComparisonResponse } from "../../../src/proto/generated/raft.ts";
import type { Region } from "../../../src/node/region/region.ts";
import type { RepairRequest } from "../../../src/node/contract/events.ts";

test("rounds slow down under steady writes, unless one is undecided or urgent", async () => {
  const deps = { electionTick: 10, checkIntervalMs: 0, fail: assert.ifError };
  const monitor = new DivergenceMonitor(deps as unknown as DivergenceMonitorDeps);
  const rounds: number[] = [];
  let tick = 0;
  const judge = () => void rounds.push(tick);
  const comparison = { isPending: true, attempts: 0, query: () => ({}), judge };
  const peer = {
    id: 1,
    members: {},
    status: () => ({ voters: [1], votersOutgoing: [], learners: [] }),
  };
  const region = { peer, comparison, replacement: {} } as unknown as Region;
  const writeUntil = async (end: number) => {
    while (tick < end) {
      monitor.changed(region, false);
      monitor.tick(++tick);
      await setImmediate();
    }
    return rounds.splice(0);
  };
  assert.deepEqual(await writeUntil(75), [10, 40, 70]);
  monitor.changed(region, true);
  comparison.attempts = 1;
  assert.deepEqual(await writeUntil(100), [76, 80, 90, 100]);
});

test("a check that makes no progress ends, even if some responses are lost", async () => {
  let now = 0;
  const status = () => ({ voters: [1, 2], votersOutgoing: [], learners: [] });
  const comparison = { query: () => ({}), report: () => ({ peerId: 1, lastApplied: 9 }) };
  const region = { regionId: 1, peerId: 1, peer: { id: 1, members: {}, status }, comparison };
  const reports = [{ regionId: 1, peerId: 2, lastApplied: 5 }];
  const request = () =>
    now % 20 === 0 ? Promise.resolve(ComparisonResponse.encode({ reports })) : Promise.reject();
  const after = (ms: number, run: () => void) => {
    assert.ok((now += ms) < 1_000, "the check must end within a few election timeouts");
    run();
  };
  const monitor = new DivergenceMonitor({
    electionTick: 10,
    tickMs: 10,
    clock: { now: () => now, after },
    calls: { propose: () => ({ index: 9 }), region: () => region },
    members: { nodeOf: () => 2 },
    transport: { request },
  } as unknown as DivergenceMonitorDeps);
  assert.deepEqual((await monitor.check({})).unchecked, [1, 2]);
});

test("the leader ends a rebuild whose source needs a snapshot", () => {
  const requests: RepairRequest[] = [];
  const changeMembers = ({ request }: { request: RepairRequest }) =>
    Promise.resolve(requests.push(request));
  const deps = { electionTick: 10, checkIntervalMs: 0, calls: { changeMembers } };
  const monitor = new DivergenceMonitor({ ...deps, fail() {} } as unknown as DivergenceMonitorDeps);
  const source = { state: "replicate" };
  const rebuilds = [{ peerId: 2, source: 3, index: 7, isRunning: true }];
  const peer = { id: 1, members: { repairs: { rebuilds } }, progress: new Map([[3, source]]) };
  monitor.changed({ peer, comparison: {}, replacement: {} } as unknown as Region, true);
  monitor.tick(1);
  assert.equal(requests.length, 0);
  source.state = "snapshot";
  monitor.tick(2);
  assert.equal(requests[0].end?.index, 7);
  assert.match(requests[0].end.failure, /too far behind/);
});
