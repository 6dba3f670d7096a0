/** Agreement on command types, in releases that set no version. */

import assert from "node:assert/strict";
import { test } from "node:test";
import { handlers, json, type NodeOptions } from "../../../src/node/mod.ts";
import { ManualCluster } from "../../harness/manual_cluster.ts";
import { withResource } from "../../harness/with_resource.ts";

const IDS = [1, 2, 3];
const [OLD, NEW] = [["add"], ["add", "double"]];
const REFUSED = { code: "VERSION_UNSUPPORTED", mayHaveTakenEffect: false };

/** Returns a release whose commands return the number of commands applied. */
function release(types: string[]): Partial<NodeOptions> {
  const open = () => {
    let count = 0;
    const machine = {
      apply: handlers(Object.fromEntries(types.map((type) => [type, () => ++count]))),
      snapshot: () => json().encode(count),
      restore: (state: Uint8Array) => count = json<number>().decode(state),
    };
    return { machine, commands: json() };
  };
  return { replicas: { open, destroy() {} } };
}

async function withRegion(types: string[], body: (cluster: ManualCluster) => Promise<void>) {
  const nodes = { 1: "memory:1", 2: "memory:1", 3: "memory:1" };
  const node = { nodes, regions: [], ...release(types) };
  await withResource(await ManualCluster.open({ started: [], node }), async (cluster) => {
    for (const id of IDS) await cluster.start(id);
    await cluster.ticks(5);
    await create(cluster, 1, IDS);
    await cluster.ticks(40);
    await body(cluster);
  });
}

async function create(cluster: ManualCluster, regionId: number, ids: number[]): Promise<void> {
  const members = IDS.map((peerId) => ({ peerId }));
  for (const id of ids) {
    await cluster.complete(cluster.node(id).createRegion({ regionId, members }));
  }
}

async function deploy(cluster: ManualCluster, ids: number[], types: string[], holdVersion = false) {
  for (const id of ids) {
    await cluster.crash(id);
    await cluster.start(id, { ...release(types), holdVersion });
    await cluster.ticks(60);
  }
}

async function propose(cluster: ManualCluster, id: number, type: string, regionId = 1) {
  const options = { regionId, timeoutMs: 30_000 };
  return (await cluster.complete(cluster.node(id).propose({ type } as never, options))).result;
}

/** Asserts that all members run, and have applied `count` commands. */
async function assertApplied(cluster: ManualCluster, count: number, regionId = 1): Promise<void> {
  for (const id of IDS) assert.equal(await propose(cluster, id, "add", regionId), count + id);
}

test("a new type is refused until the last member has it, also while that member is down", () =>
  withRegion(OLD, async (cluster) => {
    await deploy(cluster, [1, 2], NEW);
    const refused = { ...REFUSED, message: /"double".* 3 has no handler/ };
    await assert.rejects(propose(cluster, 1, "double"), refused);
    await assertApplied(cluster, 0);
    await cluster.crash(3);
    await assert.rejects(propose(cluster, 2, "double"), refused);
    await cluster.start(3, release(NEW));
    assert.equal(await propose(cluster, 3, "double"), 4);
    await cluster.crash(3);
    assert.equal(await propose(cluster, 1, "double"), 5);
  }));

test("holdVersion keeps a new type refused", () =>
  withRegion(OLD, async (cluster) => {
    await deploy(cluster, IDS, NEW, true);
    await assert.rejects(propose(cluster, 1, "double"), {
      ...REFUSED,
      message: /sets holdVersion:/,
    });
  }));

test("a rollback after a complete rollout withdraws an unused type", () =>
  withRegion(OLD, async (cluster) => {
    await deploy(cluster, IDS, NEW);
    await deploy(cluster, [2], OLD);
    await assert.rejects(propose(cluster, 1, "double"), REFUSED);
    await assertApplied(cluster, 0);
  }));

test("a command from a member that missed a handler's removal has no effect, even on replay", () =>
  withRegion(NEW, async (cluster) => {
    await cluster.crash(3);
    await deploy(cluster, [1, 2], OLD);
    await cluster.start(3, release(NEW));
    await assert.rejects(propose(cluster, 3, "double"), { causeCode: "VERSION_UNSUPPORTED" });
    await assertApplied(cluster, 0);
    await deploy(cluster, IDS, NEW);
    await assertApplied(cluster, 3);
  }));

test("a member that lacks the handler of an applied command names the entry, and loses nothing", () =>
  withRegion(NEW, async (cluster) => {
    await cluster.crash(3);
    await propose(cluster, 1, "double");
    const { lastApplied } = cluster.node(1).status(1);
    await cluster.start(3, release(OLD));
    const error = await cluster.complete(cluster.node(3).stopped);
    assert.match(error!.message, new RegExp(`entry ${lastApplied},.*no handler .*"double"`));
    await deploy(cluster, [3], NEW);
    await assertApplied(cluster, 1);
  }));

test("a region that is created while an old member is down refuses what the others refuse", () =>
  withRegion(OLD, async (cluster) => {
    await deploy(cluster, [1, 2], NEW);
    await cluster.crash(3);
    await create(cluster, 2, [1, 2]);
    await propose(cluster, 1, "add", 2);
    await assert.rejects(propose(cluster, 1, "double", 2), REFUSED);
    await cluster.start(3, release(OLD));
    await create(cluster, 2, [3]);
    await assertApplied(cluster, 1, 2);
  }));
