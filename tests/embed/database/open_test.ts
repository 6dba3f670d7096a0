/** Tests `openDatabase`, and the ways between a standalone database and a cluster. */

import assert from "node:assert/strict";
import { existsSync, readFileSync, writeFileSync } from "node:fs";
import process from "node:process";
import { test } from "node:test";
import { restoreBackup, saveBackup } from "../../../src/api/backup.ts";
import { type Database, openDatabase, type OpenDatabaseOptions } from "../../../src/api/sqlite.ts";
import { SILENT_LOGGER } from "../../../src/raft/mod.ts";
import { checksumsOf } from "../../formats/checksums.ts";
import { type LoopbackCluster, withLoopbackCluster } from "../../harness/loopback_cluster.ts";
import { ManualClock } from "../../harness/manual_cluster.ts";
import { fullTest, integrationTest } from "../../harness/tiers.ts";
import { TIMEOUT_MS, until } from "../../harness/wait.ts";
import { withResource } from "../../harness/with_resource.ts";
import { flaredb } from "../open/support.ts";
import { sqlCluster } from "./support.ts";

const USERS = ["CREATE TABLE users (name TEXT); INSERT INTO users VALUES ('ada')"];

const names = async (db: Database) => (await db.run("SELECT name FROM users")).values.flat();

async function start(cluster: LoopbackCluster, options: OpenDatabaseOptions): Promise<Database> {
  const db = await openDatabase({ requestTimeoutMs: TIMEOUT_MS, ...options });
  await cluster.adopt(Promise.resolve(db.node));
  return db;
}

async function succeeds(...args: string[]): Promise<void> {
  const { code, text } = await flaredb(...args);
  assert.equal(code, 0, text);
}

test("openDatabase() rejects invalid options before it creates a file", () =>
  withLoopbackCluster({}, async (cluster) => {
    const { data, members } = cluster.placement(1);
    const cases: [object, RegExp][] = [
      [{ data: undefined }, /data must be/],
      [{ data: ":memory:" }, /data must be/],
      [{ machine: {} }, /machine/],
      [{ id: "a" }, /members is required with id/],
      [{ cluster: "shop" }, /members is required with cluster/],
      [{ members, id: 1 }, /cluster is required with members/],
      [{ members, cluster: "shop" }, /id is required with members/],
      [{ members, id: 1, cluster: "standalone" }, /reserved/],
    ];
    for (const [options, message] of cases) {
      await assert.rejects(openDatabase({ data, ...options }), { name: "ConfigError", message });
    }
    assert.equal(existsSync(data), false);
  }));

test("openDatabase() rejects a file as its directory, and does not change it", () =>
  withLoopbackCluster({}, async (cluster) => {
    const { data, members } = cluster.placement(1);
    writeFileSync(data, "content");
    for (const options of [{}, { members, id: 1, cluster: "shop" }]) {
      await assert.rejects(openDatabase({ data, ...options }), {
        code: "STORAGE_IO",
        message: /it is a file, not a directory/,
      });
      await assert.rejects(openDatabase({ data: `${data}/inner`, ...options }), {
        name: "StorageError",
      });
    }
    assert.equal(readFileSync(data, "utf8"), "content");
  }));

integrationTest(
  "a standalone database serves before its first tick, and only one opener",
  () =>
    withLoopbackCluster({}, async (cluster) => {
      const options = { data: cluster.data(1), tickMs: 3_600_000 };
      for (const applied of [["1"], []]) {
        const db = (await start(cluster, options)).with({ signal: AbortSignal.timeout(30_000) });
        assert.deepEqual(await db.migrate(USERS), applied);
        await assert.rejects(openDatabase(options), { code: "STORAGE_LOCKED" });
        assert.equal((await db.run("UPDATE users SET name = name || '!'")).changes, 1);
        await db.close();
      }
    }),
);

integrationTest(
  "a directory that is opened in the wrong way is refused, and stays unchanged",
  () =>
    withLoopbackCluster({}, async (cluster) => {
      const [first, second] = [cluster.data(1), cluster.data(2)];
      const member = cluster.placement(1);
      const named = { ...member, id: "a", members: { a: member.address } };
      const cases: [OpenDatabaseOptions, OpenDatabaseOptions, RegExp][] = [
        [member, { data: first }, /member of the cluster "shop": set id, cluster and members/],
        [{ data: second }, { ...member, data: second }, /standalone database.*restore/],
        [{ data: second }, { ...named, data: second }, /standalone database.*restore/],
      ];
      for (const [right, wrong, message] of cases) {
        await withResource(await openDatabase(right), async (db) => void await db.migrate(USERS));
        const before = checksumsOf(right.data);
        await assert.rejects(start(cluster, wrong), { name: "ConfigError", message });
        assert.deepEqual(checksumsOf(right.data), before);
        await withResource(
          await openDatabase(right),
          async (db) => assert.deepEqual(await names(db), ["ada"]),
        );
      }
      const other = { ...member, data: cluster.data(3) };
      await (await cluster.start(1, other)).stop();
      await assert.rejects(start(cluster, other), /not a SQL database/);
    }),
);

fullTest(
  "a standalone database grows to three members, is recovered, and shrinks again",
  () =>
    withLoopbackCluster({}, async (cluster) => {
      const { path, peer } = cluster;
      const [file, voters] = [path("backup"), ["a", "b", "c"]];
      const single = await start(cluster, { data: path("single") });
      await single.migrate(USERS);
      await saveBackup(single.node, file);
      await single.close();

      await restoreBackup({ from: file, data: path("unnamed"), id: "a", voters });
      await assert.rejects(start(cluster, { data: path("unnamed") }), /restore it again/);

      const shop = { cluster: "shop", members: { a: peer(1), b: peer(2), c: peer(3) } };
      const dbs = [];
      for (const id of voters) {
        await restoreBackup({ from: file, data: path(id), id, voters, cluster: "shop" });
        dbs.push(await start(cluster, { ...shop, id, data: path(id) }));
      }
      assert.deepEqual(await dbs[0].migrate(USERS), []);
      await dbs[0].close();
      await dbs[1].transaction((tx) => tx.run("INSERT INTO users VALUES ('bob')"));
      assert.deepEqual(await names(dbs[2]), ["ada", "bob"]);
      await Promise.all(dbs.map((db) => db.close()));

      await succeeds("recover", path("c"), "--data-dir", path("recovered"), "--yes");
      const recovered = await start(cluster, { ...shop, id: "c", data: path("recovered") });
      await recovered.run("INSERT INTO users VALUES ('eve')");
      await saveBackup(recovered.node, file);

      const flags = ["--name", "1", "--initial-cluster-token", "standalone"];
      await succeeds("snapshot", "restore", file, "--data-dir", path("copy"), ...flags);
      assert.deepEqual(await names(await start(cluster, { data: path("copy") })), [
        "ada",
        "bob",
        "eve",
      ]);
    }),
);

integrationTest(
  "migrate() says why a new cluster waits, although there is no logger",
  () =>
    withLoopbackCluster({ initial: [1, 2] }, async (cluster) => {
      const clock = new ManualClock();
      const db = await start(cluster, { ...cluster.placement(1), clock });
      const warnings: string[] = [];
      const listener = ({ message }: Error) => warnings.push(message);
      process.on("warning", listener);
      const stopped = assert.rejects(db.migrate(USERS), { code: "STOPPED" });
      await until("the warning", () => {
        clock.advance(5_000);
        return warnings.some((text) => /^migrate\(\) is waiting.*not bootstrapped.*2/.test(text));
      }).finally(() => process.off("warning", listener));
      await db.close({ drainMs: 0 });
      await stopped;
    }),
);

integrationTest("migrate() logs once that there is no leader", async () => {
  const warnings: string[] = [];
  const logger = { ...SILENT_LOGGER, warn: (text: string) => void warnings.push(text) };
  await withResource(await sqlCluster({ node: { logger } }), async ({ cluster, db }) => {
    for (const id of [1, 2]) await cluster.crash(id);
    const migrated = db(3).migrate([]);
    await cluster.ticks(200);
    assert.equal(warnings.filter((text) => /migrate\(\).*no leader/.test(text)).length, 1);
    await cluster.start(1);
    assert.deepEqual(await cluster.complete(migrated), []);
  });
});
