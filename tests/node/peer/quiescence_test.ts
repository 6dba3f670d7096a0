/** Tests quiescence on real nodes. The simulator covers the wake rules under faults. */

import assert from "node:assert/strict";
import { test } from "node:test";
import { NODE_REGION_ID } from "../../../src/transport/wire/mod.ts";
import { ELECTIONS_MAX } from "../../../src/node/context/resolved_options.ts";
import { BUSY_REGIONS } from "../../../src/node/scheduling/scheduler.ts";
import { fullTest, integrationTest } from "../../harness/tiers.ts";
import { ManualCluster, settle } from "../../harness/manual_cluster.ts";
import { withResource } from "../../harness/with_resource.ts";
import { command, ListMachine } from "../../harness/list_machine.ts";

const TWO = [1, 2];

function quiesce(cluster: ManualCluster): Promise<void> {
  return cluster.until(
    "all regions have quiesced",
    () =>
      [...cluster.nodes.values()].every((node) =>
        node.regionIds().every((id) => node.status(id).isQuiesced)
      ),
  );
}

/** Returns the regions of the messages that are sent in one election timeout. */
async function activeRegions(cluster: ManualCluster): Promise<number[]> {
  cluster.batches = [];
  await cluster.ticks(10);
  const ids = cluster.batches.flatMap(({ batch }) => batch.map(({ regionId }) => regionId));
  return [...new Set(ids)].sort((a, b) => a - b);
}

test("idle regions send only node heartbeats, and a request wakes only its own region", async () => {
  await withResource(await ManualCluster.open({ regionIds: TWO }), async (cluster) => {
    await quiesce(cluster);
    const { term } = cluster.node(1).status(2);
    assert.deepEqual(await activeRegions(cluster), [NODE_REGION_ID]);
    assert.equal(cluster.batches.length, 6 * 10);
    await cluster.ticks(30);
    const [follower] = cluster.others(await cluster.leader(undefined, 2));
    assert.equal((await cluster.node(follower).propose(command("a"), { regionId: 2 })).term, term);
    assert.deepEqual(await activeRegions(cluster), [2, NODE_REGION_ID]);
    await quiesce(cluster);
    for (const nodeId of [1, 2, 3]) assert.deepEqual(cluster.machine(nodeId, 2).texts, ["a"]);
  });
});

test("a single region keeps its heartbeats and sends no node heartbeats", async () => {
  await withResource(await ManualCluster.open(), async (cluster) => {
    await cluster.leader();
    await cluster.ticks(10);
    assert.deepEqual(await activeRegions(cluster), [1]);
    assert.equal(cluster.batches.length, 4 * 10);
  });
});

test("a member without the feature keeps its regions awake, and gets no node heartbeats", async () => {
  await withResource(await ManualCluster.open({ regionIds: TWO }), async (cluster) => {
    await quiesce(cluster);
    await cluster.crash(3);
    await cluster.start(3, { quiesce: false });
    for (const regionId of TWO) await cluster.leader(undefined, regionId);
    await cluster.ticks(10);
    assert.deepEqual(await activeRegions(cluster), [1, 2, NODE_REGION_ID]);
    const received = cluster.batches.filter(({ to }) => to === 3).flatMap(({ batch }) => batch);
    for (const { regionId, message: { index, reject } } of received) {
      assert.deepEqual([regionId === NODE_REGION_ID, index, reject], [false, 0, false]);
    }
  });
});

test("a region quiesces without a dead follower, which catches up when it returns", async () => {
  await withResource(await ManualCluster.open({ regionIds: TWO }), async (cluster) => {
    await quiesce(cluster);
    const leader = await cluster.leader();
    const [dead] = cluster.others(leader);
    await cluster.crash(dead);
    await cluster.node(leader).propose(command("a"));
    await cluster.ticks(30);
    await quiesce(cluster);
    assert.deepEqual(await activeRegions(cluster), [NODE_REGION_ID]);
    await cluster.start(dead);
    await quiesce(cluster);
    assert.deepEqual(cluster.machine(dead).texts, ["a"]);
  });
});

test("a quiesced leader knows that a removal would leave a dead node in the quorum", async () => {
  await withResource(await ManualCluster.open({ regionIds: TWO }), async (cluster) => {
    await quiesce(cluster);
    const leader = await cluster.leader();
    const [dead, healthy] = cluster.others(leader);
    await cluster.crash(dead);
    await cluster.ticks(12);
    await assert.rejects(cluster.node(leader).remove(healthy), { code: "QUORUM_AT_RISK" });
  });
});

test("an isolated quiesced leader serves no read, and its leader task ends", async () => {
  await withResource(await ManualCluster.open({ regionIds: TWO }), async (cluster) => {
    await quiesce(cluster);
    const old = await cluster.leader();
    const signal = await new Promise<AbortSignal>((resolve) =>
      cluster.node(old).whileLeader(({ signal }) => resolve(signal))
    );
    cluster.isolate(old);
    await cluster.until("the task is aborted", () => signal.aborted);
    await cluster.leader(cluster.others(old));
    const read = cluster.node(old).read({ timeoutMs: 500 });
    await assert.rejects(cluster.complete(read), { code: "TIMED_OUT" });
  });
});

test("a leadership transfer that cannot complete times out in an idle region", async () => {
  await withResource(await ManualCluster.open({ regionIds: TWO }), async (cluster) => {
    await quiesce(cluster);
    const leader = await cluster.leader();
    cluster.network.setDeliveryPolicy(({ item }) => item.message.type === "timeout-now" ? [] : [0]);
    const [to] = cluster.others(leader);
    const transfer = cluster.node(leader).transferLeader(to, { timeoutMs: 500 });
    await assert.rejects(cluster.complete(transfer), { code: "TIMED_OUT" });
  });
});

test("a region compacts its log before it stops ticking", async () => {
  const node = { compaction: { entriesMax: 10, keepEntries: 0 } };
  await withResource(await ManualCluster.open({ regionIds: TWO, node }), async (cluster) => {
    await quiesce(cluster);
    const leader = cluster.node(await cluster.leader());
    await Promise.all(Array.from({ length: 30 }, () => leader.propose(command("a"))));
    await cluster.ticks(10);
    for (const node of cluster.nodes.values()) assert.ok(node.status().firstIndex > 30);
  });
});

fullTest(
  "mass elections are paced, and a region with a caller goes first",
  { timeout: 120_000 },
  async () => {
    const regionIds = Array.from({ length: 10 * ELECTIONS_MAX }, (_, at) => at + 1);
    await withResource(await ManualCluster.open({ regionIds }), async (cluster) => {
      await quiesce(cluster);
      for (const regionId of regionIds) void cluster.node(1).transferLeader(1, { regionId });
      await settle();
      await quiesce(cluster);
      await cluster.crash(1);
      const node = cluster.node(2);
      const led = () => regionIds.filter((id) => node.status(id).leaderNodeId > 1).length;
      let isServed = false;
      void node.read({ regionId: 500 }).then(() => isServed = true);
      await cluster.ticks(13);
      assert.deepEqual([isServed, led()], [true, 1]);
      let before = 1;
      await cluster.until("all regions have a leader", () => {
        const elected = led() - before;
        assert.ok(elected <= 2 * ELECTIONS_MAX, `${elected} elections in one tick`);
        return (before += elected) === regionIds.length;
      });
    });
  },
);

fullTest(
  "regions that cannot elect a leader give their slots to others",
  { timeout: 120_000 },
  async () => {
    await withResource(await ManualCluster.open({ started: [] }), async (cluster) => {
      // Only the last region exists on a majority.
      const regionsOf = (first: number) =>
        Array.from({ length: 2 * ELECTIONS_MAX - first + 1 }, (_, at) => ({
          regionId: first + at,
          members: cluster.members,
          machine: new ListMachine(),
        }));
      const last = 2 * ELECTIONS_MAX;
      await cluster.start(1, { regions: regionsOf(1) });
      for (const id of [2, 3]) {
        await cluster.start(id, { regions: regionsOf(last), electionTick: 10_000 });
      }
      await settle();
      await cluster.ticks(20);
      assert.equal(cluster.node(1).status(last).role, "follower");
      assert.equal(await cluster.leader(undefined, last), 1);
    });
  },
);

test("wake-ups do not keep an idle leader from quiescing", async () => {
  await withResource(await ManualCluster.open({ regionIds: TWO }), async (cluster) => {
    await quiesce(cluster);
    const leader = await cluster.leader();
    const [late] = cluster.others(leader);
    // The follower hears appends and its leader's node, but the region's heartbeats are late.
    cluster.network.setDeliveryPolicy(({ toNodeId, item: { regionId, message } }) =>
      toNodeId === late && regionId === 1 && message.type === "heartbeat" ? [] : [0]
    );
    await cluster.complete(cluster.node(leader).propose(command("a")));
    const sent = () =>
      cluster.batches.flatMap(({ batch }) => batch).filter((it) => it.regionId === 1);
    cluster.batches = [];
    await cluster.until("a wake-up", () => sent().some(({ message }) => message.reject));
    cluster.batches = [];
    await cluster.ticks(3);
    assert.ok(sent().some(({ message }) => message.type === "heartbeat" && message.index !== 0));
  });
});

integrationTest(
  "many active regions send a third of their heartbeats, and delay no read",
  async () => {
    const regionIds = Array.from({ length: BUSY_REGIONS + 1 }, (_, at) => at + 1);
    await withResource(await ManualCluster.open({ regionIds }), async (cluster) => {
      await quiesce(cluster);
      // Entries that wait for a link keep their regions awake.
      cluster.delayOf = (_, { message }) => message.type === "append" ? 2_000 : 0;
      const writes = regionIds.map((regionId) =>
        cluster.node(1).propose(command("a"), { regionId })
      );
      await cluster.ticks(4);
      cluster.batches = [];
      await cluster.ticks(9);
      const types = cluster.batches.flatMap(({ batch }) => batch)
        .filter(({ regionId, message }) => regionId === 1 && message.type !== "append")
        .map(({ message }) => message.type);
      assert.deepEqual(types.sort(), [
        ...Array(6).fill("heartbeat"),
        ...Array(6).fill("heartbeat-response"),
      ]);
      await Promise.all(regionIds.map((regionId) => cluster.node(1).read({ regionId })));
      await cluster.complete(Promise.all(writes));
      await quiesce(cluster);
    });
  },
);
