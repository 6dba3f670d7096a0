/** Safety, liveness and determinism of `Peer` under seeded faults. */

import assert from "node:assert/strict";
import { test } from "node:test";
import { World, type WorldOptions } from "../support/peer_world.ts";

const STEPS = 2_500;
/** Allows for a loaded machine. Each test usually takes about a second. */
const LONG = { timeout: 300_000 };

async function run(options: WorldOptions): Promise<World> {
  const world = new World(options);
  for (let step = 0; step < STEPS; step++) world.step();
  await world.finish();
  return world;
}

/** Runs a range of seeds and returns their total event counts. A failure names its seed. */
async function sweep(seeds: number, options: Omit<WorldOptions, "seed">) {
  const counts: Record<string, number> = { acknowledged: 0 };
  for (let seed = 0; seed < seeds; seed++) {
    try {
      const world = await run({ seed, ...options });
      counts.acknowledged += world.acknowledged.size;
      for (const [event, count] of Object.entries(world.counts)) {
        counts[event] = (counts[event] ?? 0) + count;
      }
    } catch (error) {
      throw new Error(`seed ${seed}`, { cause: error });
    }
  }
  return counts;
}

function assertReached(counts: Record<string, number>, events: readonly string[]): void {
  for (const event of events) {
    assert.ok((counts[event] ?? 0) > 0, `${event} never happened: ${JSON.stringify(counts)}`);
  }
}

test("proposals and reads complete without faults", LONG, async () => {
  const world = await run({ seed: 1 });
  assertReached({ ...world.counts, acknowledged: world.acknowledged.size }, [
    "acknowledged",
    "reads",
  ]);
});

test("invariants hold under message loss, duplication and reordering", LONG, async () => {
  const counts = await sweep(15, { lose: 100, repeat: 100 });
  assertReached(counts, ["acknowledged", "reads", "repeatedProposals", "TIMED_OUT", "lost"]);
});

test("invariants hold under crashes at any step", LONG, async () => {
  const counts = await sweep(15, { lose: 30, repeat: 50, crash: 6 });
  assertReached(counts, ["acknowledged", "reads", "STOPPED", "crashes", "repeatedProposals"]);
});

test("configuration changes are stored before any state machine passes them", LONG, async () => {
  const counts = await sweep(15, {
    peers: 4,
    lose: 30,
    repeat: 50,
    crash: 6,
    changeConfiguration: true,
  });
  assertReached(counts, ["acknowledged", "configurations", "crashes"]);
});

test("the same seed produces the same trace", LONG, async () => {
  const options = { seed: 7, lose: 50, repeat: 50, crash: 4, changeConfiguration: true };
  const first = await run(options);
  const second = await run(options);
  assert.equal(first.trace, second.trace);
  const other = await run({ ...options, seed: 8 });
  assert.notEqual(other.trace, first.trace);
});
