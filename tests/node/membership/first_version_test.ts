/** The version at which a new region applies its first command. */

import assert from "node:assert/strict";
import { test } from "node:test";
import { json, type LogCommand, type NodeOptions } from "../../../src/node/mod.ts";
import { NoResponseError } from "../../../src/transport/mod.ts";
import { ManualCluster } from "../../harness/manual_cluster.ts";
import { withResource } from "../../harness/with_resource.ts";
import { command, ListMachine } from "../../harness/list_machine.ts";

const MEMBERS = [{ peerId: 1 }, { peerId: 2 }, { peerId: 3 }];

/** A machine whose result is the command's version. */
const open = () => ({
  machine: {
    apply: (_: unknown, { version }: LogCommand) => version,
    snapshot: () => json().encode(null),
    restore() {},
  },
});

/** Runs `body` on three bootstrapped nodes without regions. */
async function withReleases(
  releases: Partial<NodeOptions>[],
  body: (cluster: ManualCluster) => Promise<void>,
  node: Partial<NodeOptions> = {},
): Promise<void> {
  const nodes = { 1: "memory:1", 2: "memory:1", 3: "memory:1" };
  const replicas = { open, destroy() {} };
  const cluster = await ManualCluster.open({
    started: [],
    node: { nodes, regions: [], replicas, ...node },
  });
  await withResource(cluster, async () => {
    for (const [at, release] of releases.entries()) await cluster.start(at + 1, release);
    await cluster.ticks(5);
    await body(cluster);
  });
}

async function create(cluster: ManualCluster, regionId: number, ids: number[]): Promise<void> {
  for (const id of ids) {
    await cluster.complete(cluster.node(id).createRegion({ regionId, members: MEMBERS }));
  }
}

async function versionAt(cluster: ManualCluster, regionId: number, id = 1): Promise<unknown> {
  const options = { regionId, timeoutMs: 30_000 };
  return (await cluster.complete(cluster.node(id).propose(command("a"), options))).result;
}

/** Creates a region in which `leader` campaigns first, and returns the version of a command. */
async function versionUnder(cluster: ManualCluster, leader: number): Promise<unknown> {
  const regionId = leader + 2;
  await create(cluster, regionId, [...cluster.others(leader), leader]);
  const version = await versionAt(cluster, regionId, 2);
  assert.equal(cluster.node(leader).status(regionId).role, "leader");
  return version;
}

const HELD = { version: 7, holdVersion: true };

test("a region that is created while a member is down starts at the others' version", () =>
  withReleases([HELD, HELD, HELD], async (cluster) => {
    await cluster.crash(3);
    await create(cluster, 1, [1, 2]);
    assert.equal(cluster.node(1).status(1).rollbackLimit.version, 7);
    assert.equal(await versionAt(cluster, 1), 7);
  }));

test("a state machine's release is recorded while a member is down", () =>
  withReleases([{}, {}, {}], async (cluster) => {
    await cluster.crash(3);
    await create(cluster, 1, [1, 2]);
    await versionAt(cluster, 1);
    assert.deepEqual(cluster.node(1).status(1).machineRelease, { build: "b" });
  }, {
    holdVersion: true,
    replicas: {
      open: () => ({
        machine: Object.assign(new ListMachine(), { release: { build: "b" } }),
      }),
      destroy() {},
    },
  }));

for (const lowest of [0, 6]) {
  for (const leader of [1, 3]) {
    test(`a region starts at version ${lowest} of member 3 if member ${leader} leads`, () =>
      withReleases([HELD, HELD, { version: lowest }], async (cluster) => {
        assert.equal(await versionUnder(cluster, leader), lowest);
      }));
  }
}

for (const leader of [1, 3]) {
  test(`member 3 implements no requests and counts as version 0 if member ${leader} leads`, () =>
    withReleases([HELD, HELD, {}], async (cluster) => {
      for (const id of [1, 2]) {
        await cluster.crash(id);
        const transport = cluster.network.transport(id);
        const request = transport.request.bind(transport);
        const error = new NoResponseError(3, "unimplemented", false, { isUnimplemented: true });
        transport.request = (to, ...rest) =>
          to === 3 ? Promise.reject(error) : request(to, ...rest);
        await cluster.start(id, { ...HELD, transport });
      }
      assert.equal(await versionUnder(cluster, leader), 0);
    }));
}

for (const isHeld of [true, false]) {
  const cause = isHeld ? "the members hold" : "an older member is down";
  test(`a new region starts at the version of the other regions if ${cause}`, () =>
    withReleases([HELD, HELD, HELD], async (cluster) => {
      await create(cluster, 1, [1, 2, 3]);
      await versionAt(cluster, 1);
      await cluster.ticks(5);
      const running = isHeld ? [1, 2, 3] : [1, 2];
      for (const id of [1, 2, 3]) await cluster.crash(id);
      for (const id of running) await cluster.start(id, { version: 8, holdVersion: isHeld });
      await create(cluster, 2, running);
      assert.equal(await versionAt(cluster, 2), 7);
    }));
}
