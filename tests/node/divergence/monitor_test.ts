/** Tests how often a node compares its replicas, on manual ticks with a scripted comparison. */

import assert from "node:assert/strict";
import { test } from "node:test";
import { setImmediate } from "node:timers/promises";
import {
  DivergenceMonitor,
  type DivergenceMonitorDeps,
} from "../../../src/node/divergence/monitor.ts";
import type { Region } from "../../../src/node/region/region.ts";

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
