/** Cluster bootstrap and disk loss, on full nodes. */

import assert from "node:assert/strict";
import { test } from "node:test";
import type { MemoryDisk } from "../../../src/storage/memory.ts";
import { ManualCluster, settle } from "../../harness/manual_cluster.ts";
import { withResource } from "../../harness/with_resource.ts";
import { command, ListMachine } from "../../harness/list_machine.ts";

function wipe(disk: MemoryDisk): void {
  disk.bootstrapRecord = undefined;
  disk.identity = undefined;
  disk.regions.clear();
}

test("an initial member waits for all others and reports why each is missing", async () => {
  await withResource(await ManualCluster.open({ started: [1, 2] }), async (cluster) => {
    const waits = "waiting for all initial members to respond: node 3. " +
      "request to node 3 failed: node 3 is not on the network";
    assert.equal(cluster.node(1).status().waitsFor, waits);
    const cancel = new AbortController();
    const cancelled = cluster.node(2).propose(command("never"), { signal: cancel.signal });
    const late = cluster.node(1).read({ timeoutMs: 1_000 });
    const proposed = cluster.node(1).propose(command("a"), { timeoutMs: 60_000 });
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
    assert.deepEqual(cluster.batches, [], "no Raft messages are sent before bootstrap");
    const warnings = cluster.logger.lines.filter((line) =>
      line.includes("is not bootstrapped yet")
    );
    assert.equal(warnings.length, 2, warnings.join("\n"));

    await cluster.start(3);
    await cluster.complete(proposed);
    await cluster.complete(cluster.node(3).read());
    assert.equal(cluster.node(3).status().waitsFor, undefined);
    assert.deepEqual(cluster.machine(3).texts, ["a"]);
  });
});

test("a voter that lost its disk is rejected, and acknowledged writes survive", async () => {
  await withResource(await ManualCluster.open(), async (cluster) => {
    const leader = await cluster.leader();
    const [voter, absent] = cluster.others(leader);
    await cluster.crash(absent);
    await cluster.complete(cluster.node(leader).propose(command("acknowledged")));
    for (const id of [leader, voter]) await cluster.crash(id);
    wipe(cluster.disk(leader));
    cluster.forget(leader);

    // Start the node that lacks the write first: with the wiped node it would form a quorum.
    await cluster.start(absent);
    const { stopped } = await cluster.start(leader);
    const error = await cluster.complete(stopped);
    assert.equal(error?.code, "DISK_LOST");
    await cluster.start(voter);
    await cluster.complete(cluster.node(absent).read());
    assert.deepEqual(cluster.machine(absent).texts, ["acknowledged"]);
  });
});

test("bootstrap tolerates restarts and disk loss before it completes", async () => {
  await withResource(await ManualCluster.open({ started: [1, 2] }), async (cluster) => {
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

test("a node does not complete bootstrap with another state than it reported", async () => {
  await withResource(await ManualCluster.open({ started: [] }), async (cluster) => {
    const start = (id: number, digest: string) => {
      const machine = Object.assign(new ListMachine(), { digest: () => digest });
      return cluster.start(id, { regions: [{ members: cluster.members, machine }] });
    };
    for (const id of [1, 2, 3]) await start(id, "empty");
    await cluster.until("bootstrap", () => cluster.node(1).status().waitsFor === undefined);
    await cluster.crash(1);
    // Simulate a crash just before the final record was saved.
    const disk = cluster.disk(1);
    const record = { ...JSON.parse(disk.bootstrapRecord!), isBootstrapped: false };
    disk.bootstrapRecord = JSON.stringify(record);
    disk.regions.clear();
    await assert.rejects(start(1, "seeded"), { code: "INITIAL_STATE_DIFFERS" });
    await start(1, "empty");
  });
});

test("a node rejects requests from another cluster with the same name", async () => {
  await withResource(await ManualCluster.open(), async (cluster) => {
    const stranger = await cluster.stranger(9);
    stranger.identify("another");
    await assert.rejects(
      stranger.request(1, Uint8Array.of(1), 1_000),
      /belongs to another cluster/,
    );
    await stranger.close();
  });
});

test("nodes with different regions bootstrap one cluster when given initialNodes", async () => {
  const initialNodes = [1, 2, 3];
  await withResource(await ManualCluster.open({ started: [] }), async (cluster) => {
    const region = (regionId: number, ids: number[]) => ({
      regionId,
      members: ids.map((peerId) => ({ peerId, address: "memory:1" })),
      machine: new ListMachine(),
    });
    const [left, right] = [[1, 2], [2, 3]];
    await cluster.start(1, { initialNodes, regions: [region(1, left)] });
    await cluster.start(2, { initialNodes, regions: [region(1, left), region(2, right)] });
    await cluster.start(3, { initialNodes, regions: [region(2, right)] });
    cluster.node(1).addNode(3, "memory:1");
    cluster.node(3).addNode(1, "memory:1");
    await cluster.until(
      "all nodes are bootstrapped",
      () => initialNodes.every((id) => cluster.node(id).status().waitsFor === undefined),
    );
    await cluster.complete(cluster.node(1).propose(command("a"), { regionId: 1 }));
    await cluster.complete(cluster.node(3).propose(command("b"), { regionId: 2 }));
  });
});

test("a single-voter region waits for the initial members of the node's other regions", async () => {
  await withResource(await ManualCluster.open({ started: [] }), async (cluster) => {
    const region = (regionId: number, ids: number[]) => ({
      regionId,
      members: ids.map((peerId) => ({ peerId, address: "memory:1" })),
      machine: new ListMachine(),
    });
    await cluster.start(1, { regions: [region(1, [1]), region(2, [1, 2])] });
    await cluster.ticks(5);
    await cluster.start(2, { regions: [region(2, [1, 2])] });
    await cluster.complete(cluster.node(1).propose(command("a"), { regionId: 1 }));
    await cluster.complete(cluster.node(1).propose(command("b"), { regionId: 2 }));
  });
});
