/**
 * A seeded simulation of shipping under crashes, partitions, leader changes and a destination that
 * fails, delays and loses responses. `FLAREDB_SHIPPING_SEEDS=FIRST-LAST` selects other seeds.
 */
import assert from "node:assert/strict";
import process from "node:process";
import { chooseHistory, listHistories, rangesOf } from "../../../src/embed/shipping/mod.ts";
import { RandomStream } from "../../../src/sim/world/random.ts";
import { command } from "../../harness/list_machine.ts";
import { fullTest, integrationTest } from "../../harness/tiers.ts";
import { outage, type Shipping, SHORT_LOG, withShipping } from "./support.ts";

const STEPS = 120;
const [FIRST, LAST = FIRST] = (process.env.FLAREDB_SHIPPING_SEEDS ?? "2-13").split("-").map(Number);

/** Returns the requests that the destination received, with their times. */
async function simulate(seed: number): Promise<string[]> {
  const random = new RandomStream(seed, 0);
  const trace: string[] = [];
  // A third of the runs exceed the byte limit, and another third expire objects.
  const settings = [{ logBytesMax: 1_000 }, {}, { retentionMs: 8_000 }][seed % 3];
  await withShipping({ node: SHORT_LOG, settings }, async (it) => {
    const { cluster, destination } = it;
    await it.shipped();
    let failuresPerMille = 0;
    destination.fault = async (step, name) => {
      trace.push(`${cluster.clock.now()} ${step} ${name.replace(/-\w{8}-\w{16}/, "")}`);
      if (random.hits(50)) {
        await new Promise<void>((done) => cluster.clock.after(1 + random.below(4_000), done));
      }
      if (random.hits(failuresPerMille)) outage();
    };
    const restores = [];
    for (let step = 0; step < STEPS; step++) {
      if (random.hits(100)) failuresPerMille = random.pick([0, 0, 100, 1_000]);
      await disturb(it, random);
      for (const [id, node] of cluster.nodes) {
        for (let left = random.below(4); left > 0; left--) {
          node.propose(command(`${step}/${id}/${left}`)).catch(() => {});
        }
      }
      await cluster.ticks(1 + random.below(6));
      if (step % 10 === 0) restores.push(await restoreLatest(it));
    }
    destination.fault = () => {};
    cluster.network.heal();
    for (const id of [1, 2, 3]) if (!cluster.nodes.has(id)) await it.start(id);
    await cluster.ticks(200);
    await it.shipped();

    const { state: { applied }, texts } = cluster.machine(await cluster.leader());
    assert.ok(texts.length > 20);
    assert.deepEqual((await it.restore()).texts, texts);
    assert.equal((await listHistories(it.archive)).length, 1);
    const ranges = await rangesOf(await chooseHistory(it.archive));
    if (settings.logBytesMax === undefined) assert.equal(ranges.length, 1);
    for (let count = 0; count < 10; count++) {
      const { fromIndex, toIndex } = random.pick(ranges);
      restores.push(
        await it.restore({ toIndex: fromIndex + random.below(toIndex - fromIndex + 1) }),
      );
    }
    for (const { index, texts } of restores) {
      assert.deepEqual(texts, applied.filter((it) => it.index <= index).map(({ text }) => text));
    }
  });
  return trace;
}

async function disturb(it: Shipping, random: RandomStream): Promise<void> {
  const { cluster } = it;
  const id = 1 + random.below(3);
  if (!cluster.nodes.has(id)) {
    if (random.hits(400)) await it.start(id);
  } else if (random.hits(60)) await cluster.crash(id);
  else if (random.hits(50)) cluster.isolate(id);
  else if (random.hits(120)) cluster.network.heal();
  else if (random.hits(100)) cluster.node(id).transferLeader(id).catch(() => {});
}

/** Restores as if all disks were lost now. After a gap, the error must name a restorable point. */
function restoreLatest(it: Shipping) {
  return it.restore().catch((error) => {
    const [, index] = /can restore is index (\d+)/.exec(error.message) ?? assert.fail(error);
    return it.restore({ toIndex: Number(index) });
  });
}

integrationTest("a seed determines every request of the shipping simulation", async () => {
  assert.deepEqual(await simulate(1), await simulate(1));
});

for (let seed = FIRST; seed <= LAST; seed++) {
  fullTest(`every restore is a prefix of the committed log: seed ${seed}`, async () => {
    await simulate(seed);
  });
}
