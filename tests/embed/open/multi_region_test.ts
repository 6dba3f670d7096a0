/** Tests `openMultiRegion` with SQLite storage, SQLite state machines and gRPC. */
import assert from "node:assert/strict";
import { existsSync, rmSync } from "node:fs";
import { join } from "node:path";
import { DatabaseSync } from "node:sqlite";
import { test } from "node:test";
import { Registry } from "prom-client";
import { type Node, openMultiRegion, type ReplicaId } from "../../../mod.ts";
import { verifyDataDirectory } from "../../../src/embed/backup/verify.ts";
import { diagnoseDirectory } from "../../../src/server/cli/repair/doctor_data_directory.ts";
import { Database, SqliteMachine } from "../../../src/api/sqlite.ts";
import { fullTest, integrationTest } from "../../harness/tiers.ts";
import { until } from "../../harness/wait.ts";
import { type Placement, withLoopbackCluster } from "../../harness/loopback_cluster.ts";

const options = { regionId: 7, timeoutMs: 60_000 };

/** Returns the options of a node with a database per region. */
function nodeOptions(placement: Placement) {
  const folderOf = ({ regionId, peerId }: ReplicaId) =>
    join(placement.data, `${regionId}-${peerId}`);
  return {
    ...placement,
    machine: (replica: ReplicaId) => new SqliteMachine({ path: join(folderOf(replica), "app.db") }),
    destroy: (replica: ReplicaId) => rmSync(folderOf(replica), { recursive: true, force: true }),
  };
}

function launch(placement: Placement): Promise<Node<unknown, unknown>> {
  return openMultiRegion(nodeOptions(placement));
}

fullTest("a region moves to a node that joined later, and survives its restart", {
  timeout: 180_000,
}, () =>
  withLoopbackCluster({ launch }, async ({ start, peer, directory }) => {
    const [first, second] = [await start(1), await start(2)];
    first.addNode(2, peer(2));
    await first.createRegion({ ...options, members: [{ peerId: 1 }] });
    await Database.of(first, 7).migrate(["CREATE TABLE notes (text TEXT)"]);
    await Database.of(first, 7).run("INSERT INTO notes VALUES (?)", "a");
    await second.createRegion({ ...options, peerId: 2, members: first.members(7), join: true });
    await first.replace(1, { peerId: 2, address: peer(2) }, options);
    await until("the old replica's files are deleted", () =>
      !existsSync(join(directory, "1", "7-1")));
    assert.deepEqual(first.regionIds(), []);
    await second.stop();
    const db = Database.of(await start(2), 7);
    assert.equal((await db.run("INSERT INTO notes VALUES (?)", "b")).lastInsertRowid, 2);
  }));

integrationTest(
  "metrics count the regions by state until the node stops",
  () =>
    withLoopbackCluster({}, async (cluster) => {
      const metrics = new Registry();
      const own = nodeOptions(cluster.placement(1));
      const node = await openMultiRegion({
        ...own,
        metrics,
        machine: () => ({ apply: () => 1, snapshot: () => new Uint8Array(), restore() {} }),
      });
      try {
        for (const regionId of [1, 2]) {
          await node.createRegion({ regionId, members: [{ peerId: 1 }] });
        }
        await node.createRegion({ regionId: 3, members: [{ peerId: 1 }, { peerId: 2 }] });
        await until("two regions quiesce", () => node.summary().quiesced === 2);
        const lines = (await metrics.metrics()).split("\n")
          .map((line) => line.replace('{raft_cluster="shop",raft_node="1"}', ""));
        assert.deepEqual(lines.filter((line) => line.startsWith("flaredb_regions")), [
          "flaredb_regions 3",
          "flaredb_regions_led 2",
          "flaredb_regions_quiesced 2",
          "flaredb_regions_leaderless 1",
          "flaredb_regions_failed 0",
        ]);
        assert.ok(lines.includes("etcd_server_leader_changes_seen_total 2"));
      } finally {
        await node.stop();
      }
      assert.deepEqual(metrics.getMetricsAsArray(), []);
    }),
);

integrationTest(
  "a corrupt tombstone prevents the start",
  () =>
    withLoopbackCluster({}, async (cluster) => {
      const own = nodeOptions(cluster.placement(1));
      const node = await openMultiRegion(own);
      try {
        await node.createRegion({ ...options, members: [{ peerId: 5, nodeId: 1 }] });
        await node.destroyRegion(7);
      } finally {
        await node.stop();
      }
      const database = new DatabaseSync(join(own.data, "raft.db"));
      database.exec("UPDATE raft_tombstone SET peer_id = 4");
      database.close();
      await assert.rejects(openMultiRegion(own), /region 7 in raft_tombstone fails its checksum/);
    }),
);

integrationTest(
  "doctor does not judge a multi-region node by its first region",
  () =>
    withLoopbackCluster({}, async (cluster) => {
      const own = nodeOptions(cluster.placement(1));
      const node = await openMultiRegion(own);
      try {
        for (const regionId of [6, 7, 8]) {
          await node.createRegion({ ...options, regionId, members: [{ peerId: 1 }] });
        }
        await node.destroyRegion(6);
      } finally {
        await node.stop();
      }
      const data = verifyDataDirectory(own.data);
      const findings = (regions: typeof data.regions) =>
        diagnoseDirectory({
          data: { ...data, regions },
          isOpenToOthers: false,
          syncMs: 1,
          freeFraction: 1,
        }).join("\n");
      const [first, second] = data.regions;
      const removed = { ...first, members: { records: [], removed: [1] } };
      assert.deepEqual(data.problems, []);
      assert.doesNotMatch(findings([removed, second]), /obsolete/);
      assert.doesNotMatch(findings([]), /not bootstrapped/);
      assert.match(findings([first, { ...second, hasLostEntries: true }]), /region 8 has lost/);
    }),
);

test("openMultiRegion() rejects invalid options before it creates any region", () =>
  withLoopbackCluster({}, async (cluster) => {
    const own = nodeOptions(cluster.placement(1));
    const cases: [object, RegExp][] = [
      [{ machine: {} }, /machine must be a function/],
      [{ admin: {} }, /admin must be the result of adminPort/],
      [{ metrics: {} }, /must be a prom-client Registry/],
      [{ electionTick: 1 }, /electionTick must be/],
      [{ limits: { pendingReadsMax: 0 } }, /pendingReadsMax must be/],
    ];
    for (const [change, error] of cases) {
      await assert.rejects(openMultiRegion({ ...own, ...change }), error);
    }
  }));
