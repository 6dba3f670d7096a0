/** How nodes found their cluster, and what becomes of those whose disk is lost. */

import assert from "node:assert/strict";
import { test } from "node:test";
import type { MemoryDisk } from "../../../src/storage/memory.ts";
import { settle, TestCluster, withResource } from "../support/cluster.ts";
import { command, ListMachine } from "../support/machines.ts";

function wipe(disk: MemoryDisk): void {
  disk.bootstrap = undefined;
  disk.identity = undefined;
  disk.regions.clear();
}

test("a founder takes no part before all others run, and says whom it waits for", async () => {
  await withResource(await TestCluster.open({ started: [1, 2] }), async (cluster) => {
    const waits = "it waits for all founders to run: node 3";
    assert.equal(cluster.node(1).status().waitsFor, waits);
    const cancel = new AbortController();
    const cancelled = cluster.node(2).propose(command("never"), { signal: cancel.signal });
    const late = cluster.node(1).read({ deadlineMs: 1_000 });
    const proposed = cluster.node(1).propose(command("a"), { deadlineMs: 60_000 });
    cancel.abort();
    await assert.rejects(cancelled, { code: "CANCELLED", mayHaveTakenEffect: false });
    await assert.rejects(
      cluster.complete(late),
      (error: Error) =>
        "code" in error && error.code === "TIMED_OUT" && error.message.endsWith(waits),
    );
    cluster.node(1).campaign();
    await cluster.ticks(100);
    assert.equal(cluster.node(1).status().role, "follower");
    assert.deepEqual(cluster.batches, [], "nothing was sent but questions");
    const told = cluster.logger.lines.filter((line) => line.includes("takes no part"));
    assert.equal(told.length, 2, told.join("\n"));

    await cluster.start(3);
    await cluster.complete(proposed);
    await cluster.complete(cluster.node(3).read());
    assert.equal(cluster.node(3).status().waitsFor, undefined);
    assert.deepEqual(cluster.machine(3).texts, ["a"]);
  });
});

test("a voter that lost its disk is refused, whoever led, and what it had acknowledged stays", async () => {
  await withResource(await TestCluster.open(), async (cluster) => {
    const leader = await cluster.leader();
    const [voter, absent] = cluster.others(leader);
    await cluster.crash(absent);
    await cluster.complete(cluster.node(leader).propose(command("acknowledged")));
    for (const id of [leader, voter]) await cluster.crash(id);
    wipe(cluster.disk(leader));
    cluster.forget(leader);

    // The node that misses the write is there first, and would make a majority with the empty one.
    await cluster.start(absent);
    const { stopped } = await cluster.start(leader);
    const error = await cluster.complete(stopped);
    assert.equal(error?.code, "DISK_LOST");
    await cluster.start(voter);
    await cluster.complete(cluster.node(absent).read());
    assert.deepEqual(cluster.machine(absent).texts, ["acknowledged"]);
  });
});

test("nodes restart at any moment of the bootstrap, and with lost disks before anyone took part", async () => {
  await withResource(await TestCluster.open({ started: [1, 2] }), async (cluster) => {
    await cluster.crash(1);
    wipe(cluster.disk(1));
    await cluster.start(1);
    await cluster.start(3);
    await cluster.crash(3);
    await cluster.start(3);
    await settle();
    const leader = await cluster.leader();
    await cluster.complete(cluster.node(leader).propose(command("a")));
  });
});

test("two clusters of one name never mix", async () => {
  await withResource(await TestCluster.open(), async (cluster) => {
    const stranger = await cluster.stranger(9);
    stranger.identify("another");
    await assert.rejects(stranger.request(1, Uint8Array.of(1), 1_000), /of another cluster/);
    await stranger.close();
  });
});

test("nodes whose regions have different members found one cluster, when they are told all founders", async () => {
  const founders = [1, 2, 3];
  await withResource(await TestCluster.open({ started: [] }), async (cluster) => {
    const region = (regionId: number, ids: number[]) => ({
      regionId,
      members: ids.map((peerId) => ({ peerId, address: "memory:1" })),
      stateMachine: new ListMachine(),
    });
    const [left, right] = [[1, 2], [2, 3]];
    await cluster.start(1, { founders, regions: [region(1, left)] });
    await cluster.start(2, { founders, regions: [region(1, left), region(2, right)] });
    await cluster.start(3, { founders, regions: [region(2, right)] });
    cluster.node(1).addNode(3, "memory:1");
    cluster.node(3).addNode(1, "memory:1");
    await cluster.until(
      "all take part",
      () => founders.every((id) => cluster.node(id).status().waitsFor === undefined),
    );
    await cluster.complete(cluster.node(1).propose(command("a"), { regionId: 1 }));
    await cluster.complete(cluster.node(3).propose(command("b"), { regionId: 2 }));
  });
});

test("a region with one voter waits for the founders of the others on its node", async () => {
  await withResource(await TestCluster.open({ started: [] }), async (cluster) => {
    const region = (regionId: number, ids: number[]) => ({
      regionId,
      members: ids.map((peerId) => ({ peerId, address: "memory:1" })),
      stateMachine: new ListMachine(),
    });
    await cluster.start(1, { regions: [region(1, [1]), region(2, [1, 2])] });
    await cluster.ticks(5);
    await cluster.start(2, { regions: [region(2, [1, 2])] });
    await cluster.complete(cluster.node(1).propose(command("a"), { regionId: 1 }));
    await cluster.complete(cluster.node(1).propose(command("b"), { regionId: 2 }));
  });
});
