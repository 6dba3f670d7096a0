/** A leader sends its stored snapshot instead of taking a new one. */

import assert from "node:assert/strict";
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { ManualCluster } from "../../harness/manual_cluster.ts";
import { withResource } from "../../harness/with_resource.ts";

/** Counts commands, and the snapshots taken of it. */
class Counter {
  count = 0;
  snapshots = 0;
  apply(): void {
    this.count++;
  }
  snapshot(): Uint8Array {
    this.snapshots++;
    return Uint8Array.of(this.count);
  }
  restore([count]: Uint8Array): void {
    this.count = count;
  }
}

test("lagging followers and new learners catch up from the stored snapshot", async () => {
  const directory = await mkdtemp(join(tmpdir(), "flaredb-stored-"));
  const counters = new Map<number, Counter>();
  const memory = (nodeId: number) => {
    counters.set(nodeId, new Counter());
    return { machine: counters.get(nodeId)! };
  };
  const node = { compaction: { entriesMax: 40, keepEntries: 2, laggingEntriesMax: 2 } };
  await withResource(
    await ManualCluster.open({ nodes: 5, directory, memory, node }),
    async (cluster) => {
      const leaderId = await cluster.leader();
      const leader = cluster.node(leaderId);
      const write = (length: number) =>
        cluster.complete(
          Promise.all(Array.from({ length }, () => leader.propose(Uint8Array.of(1)))),
        );
      const lagging = cluster.others(leaderId).slice(0, 2);
      for (const id of lagging) await cluster.crash(id);
      await write(50);
      await cluster.until("the log is compacted", () => leader.status().firstIndex > 40);
      await write(3);
      const { snapshots } = counters.get(leaderId)!;

      for (const id of lagging) await cluster.start(id);
      for (const peerId of [6, 7]) {
        const { members } = cluster;
        await cluster.start(peerId, {
          regions: [{ ...memory(peerId), peerId, join: true, members }],
        });
        await cluster.complete(leader.addLearner({ peerId, address: "memory:1" }));
      }
      const { lastApplied } = leader.status();
      await cluster.until(
        "all members have caught up",
        () => [...cluster.nodes.values()].every((node) => node.status().lastApplied >= lastApplied),
      );
      assert.equal(counters.get(leaderId)!.snapshots, snapshots);

      await cluster.crash(7);
      await cluster.start(7, { regions: [{ ...memory(7), peerId: 7, join: true, members: [] }] });
      await cluster.until("the log is replayed", () => counters.get(7)!.count === 53);
      for (const [id, node] of cluster.nodes) {
        assert.equal(counters.get(id)!.count, 53);
        assert.deepEqual(node.status().learners, [6, 7]);
      }
    },
  );
  await rm(directory, { recursive: true });
});

test("a cluster without a file system compacts, catches up by snapshot and restarts", async () => {
  const counters = new Map<number, Counter>();
  const memory = (nodeId: number) => {
    counters.set(nodeId, new Counter());
    return { machine: counters.get(nodeId)! };
  };
  const node = { compaction: { entriesMax: 40, keepEntries: 2, laggingEntriesMax: 2 } };
  await withResource(await ManualCluster.open({ memory, node }), async (cluster) => {
    const leaderId = await cluster.leader();
    const leader = cluster.node(leaderId);
    const [lagging] = cluster.others(leaderId);
    await cluster.crash(lagging);
    for (const index of [40, 90]) {
      await cluster.complete(
        Promise.all(Array.from({ length: 50 }, () => leader.propose(Uint8Array.of(1)))),
      );
      await cluster.until("the log is compacted", () => leader.status().firstIndex > index);
    }
    await cluster.start(lagging);
    await cluster.until("the follower has caught up", () => counters.get(lagging)!.count === 100);
    assert.ok(cluster.node(lagging).status().firstIndex > 90);
    assert.equal(counters.get(lagging)!.snapshots, 0);

    for (const id of [1, 2, 3]) await cluster.crash(id);
    for (const id of [1, 2, 3]) {
      assert.equal(cluster.disk(id).snapshots.size, 1);
      await cluster.start(id);
    }
    await cluster.until(
      "all members have recovered",
      () => [...counters.values()].every(({ count }) => count === 100),
    );
  });
});
