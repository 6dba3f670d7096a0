/** Members whose runtimes have different SQLite builds. */
import assert from "node:assert/strict";
import { join } from "node:path";
import { test } from "node:test";
import { Database, SqliteMachine } from "../../../src/api/sqlite.ts";
import { ManualCluster } from "../../harness/manual_cluster.ts";
import { withDirectory } from "../../harness/temporary_directory.ts";
import { withResource } from "../../harness/with_resource.ts";

const IDS = [1, 2, 3];
const SCHEMA = ["CREATE TABLE t (n); INSERT INTO t VALUES (0)"];

/** @param releases Each member's build, then its compatible builds, read at each start. */
function withBuilds(releases: string[], body: (cluster: ManualCluster) => Promise<void>) {
  return withDirectory(async (directory) => {
    const memory = (id: number) => {
      const [build, ...compatibleBuilds] = releases[id - 1].split(" ");
      const machine = new SqliteMachine({ path: join(directory, `${id}.db`), compatibleBuilds });
      return { machine: Object.assign(machine, { build, release: { ...machine.release, build } }) };
    };
    await withResource(await ManualCluster.open({ memory }), (cluster) => {
      cluster.node(1).campaign();
      return body(cluster);
    });
  });
}

function agreedOn(cluster: ManualCluster, build: string, ids = IDS): Promise<void> {
  const has = (id: number) => cluster.node(id).status().machineRelease.build === build;
  return cluster.until(`the build is ${build}`, () => ids.every(has));
}

async function migrate(cluster: ManualCluster, ids = IDS): Promise<void> {
  await cluster.leader(ids);
  await cluster.ticks(3);
  for (const id of ids) await Database.of(cluster.node(id)).migrate(SCHEMA);
}

/** Increments the counter on several members at once. Returns the highest result. */
async function increment(cluster: ManualCluster, ids = IDS): Promise<number> {
  const results = ids.map((id) =>
    Database.of(cluster.node(id)).transaction(async (tx) => {
      const n = Number((await tx.get("SELECT n FROM t"))!.n) + 1;
      await tx.run("UPDATE t SET n = ?", n);
      return n;
    })
  );
  return Math.max(...await cluster.complete(Promise.all(results)));
}

test("a region that starts during a rollout takes the build that all accept", () =>
  withBuilds(["new old", "new old", "old"], async (cluster) => {
    await agreedOn(cluster, "old");
    await migrate(cluster);
    assert.equal(await increment(cluster), 3);
  }));

test("a stray member stops only itself, even as the first leader and proposer", () =>
  withBuilds(["a-stray", "old", "old"], async (cluster) => {
    const refusal = /uses build old, but this member has a-stray/;
    await assert.rejects(cluster.complete(Database.of(cluster.node(1)).migrate(SCHEMA)), refusal);
    await agreedOn(cluster, "old", [2, 3]);
    await migrate(cluster, [2, 3]);
    assert.equal(await increment(cluster, [2, 3]), 2);
  }));

test("without a majority for any build, a new region waits and says why", () => {
  const releases = ["a", "b", "c"];
  return withBuilds(releases, async (cluster) => {
    await cluster.ticks(10);
    assert.match(cluster.logger.lines.join(), /no majority of the voters shares a build/);
    await cluster.crash(3);
    releases[2] = "a";
    await cluster.start(3);
    await agreedOn(cluster, "a", [1, 3]);
  });
});

test("a rolling upgrade and its rollback commit each transaction once", () => {
  const releases = ["old", "old", "old"];
  return withBuilds(releases, async (cluster) => {
    await agreedOn(cluster, "old");
    await migrate(cluster);
    let count = 0;
    for (const release of ["old old new", "new old new", "old old new", "new old new", "new"]) {
      for (const id of IDS) {
        await cluster.crash(id);
        assert.equal(await increment(cluster, cluster.others(id)), count += 2);
        releases[id - 1] = "third";
        await assert.rejects(cluster.start(id), /but this member has third/);
        releases[id - 1] = release;
        await cluster.start(id);
        assert.equal(await increment(cluster), count += 3);
      }
      await agreedOn(cluster, release.split(" ")[0]);
    }
  });
});
