/** Closing a database under load, and opening it while its predecessor still runs. */

import assert from "node:assert/strict";
import { existsSync, mkdirSync, renameSync, rmSync } from "node:fs";
import { test } from "node:test";
import { initCluster, open } from "../../../mod.ts";
import { restoreBackup, saveBackup } from "../../../src/embed/backup/mod.ts";
import { Database, openDatabase, type SqlClient, SqliteMachine } from "../../../src/api/sqlite.ts";
import { SILENT_LOGGER } from "../../../src/raft/mod.ts";
import { withLoopbackCluster } from "../../harness/loopback_cluster.ts";
import { fullTest, integrationTest } from "../../harness/tiers.ts";
import { TIMEOUT_MS } from "../../harness/wait.ts";
import { withResource } from "../../harness/with_resource.ts";
import { sqlCluster } from "./support.ts";

test("close() finishes statements and conflicting transactions, and refuses new ones", async () =>
  withResource(await sqlCluster(), async ({ cluster, db, column }) => {
    const closing = db(2);
    const gate = Promise.withResolvers<void>();
    let runs = 0;
    const increment = async (tx: SqlClient) => {
      const row = await tx.get<{ cents: number }>("SELECT cents FROM accounts WHERE id = 1");
      runs++;
      await gate.promise;
      await tx.run("UPDATE accounts SET cents = ? WHERE id = 1", row!.cents + 1);
    };
    const calls = () => [
      closing.run("UPDATE accounts SET cents = cents + 1 WHERE id = 2"),
      closing.batch(["SELECT 1"]),
      closing.transaction(increment),
      closing.retry(() => closing.transaction(increment, { retry: false })),
    ];
    const accepted = Promise.all([...calls(), closing.close()]);
    const refused = { code: "STOPPED", mayHaveTakenEffect: false };
    await Promise.all(calls().map((call) => assert.rejects(call, refused)));
    await cluster.until("both transactions have read", () => runs === 2);
    await cluster.complete(db().run("UPDATE accounts SET cents = 200 WHERE id = 1"));
    gate.resolve();
    await cluster.complete(accepted);
    assert.deepEqual(await cluster.complete(column("SELECT cents FROM accounts")), [202, 101]);
  }));

test("a search text that names no column fails only its statement, and stops no member", async () =>
  withResource(await sqlCluster(), async ({ cluster, db }) => {
    await cluster.complete(db().run("CREATE VIRTUAL TABLE search USING fts5(body)"));
    const search = db().run("DELETE FROM search WHERE search MATCH ?", "to-do");
    await assert.rejects(cluster.complete(search), /no such column: do/);
    for (const id of [1, 2, 3]) {
      await cluster.complete(db(id).run("INSERT INTO search VALUES ('a')"));
    }
  }));

// A crash can interrupt the move of the superseded files after any of them.
for (const moved of [[], ["app.db"]]) {
  fullTest(
    `with autoJoin, a database that was restored alone rejoins at its next start (moved: [${moved}])`,
    () =>
      withLoopbackCluster({}, async (cluster) => {
        const members = { a: cluster.peer(1), b: cluster.peer(2), c: cluster.peer(3) };
        const shared = { cluster: "shop", members, autoJoin: true, insecure: true, tickMs: 30 };
        const start = async (id: string) => {
          const data = `${cluster.directory}/${id}`;
          const db = await openDatabase({ ...shared, id, data, requestTimeoutMs: 60_000 });
          await cluster.adopt(Promise.resolve(db.node));
          return db;
        };
        const [a] = await Promise.all([start("a"), start("b"), start("c"), initCluster(members.a)]);
        const [file, data] = [`${cluster.directory}/backup`, `${cluster.directory}/a`];
        await a.migrate(["CREATE TABLE t (a)"]);
        await saveBackup(a.node, file);
        await a.run("INSERT INTO t VALUES (1)");
        await a.close();
        rmSync(data, { recursive: true });
        await restoreBackup({ from: file, data, id: "a", voters: ["a"] });
        const refusal = await start("a").then(({ node }) => node.stopped, (error) => error);
        assert.equal(refusal.code, "DISK_LOST");
        for (const name of moved) {
          mkdirSync(`${data}/superseded-1`, { recursive: true });
          renameSync(`${data}/${name}`, `${data}/superseded-1/${name}`);
        }
        assert.deepEqual((await (await start("a")).run("SELECT a FROM t")).values, [[1]]);
        for (const name of ["app.db", "raft.db"]) {
          assert.ok(existsSync(`${data}/superseded-1/${name}`));
        }
      }),
  );
}

type Options = Omit<Parameters<typeof open>[0], "machine"> & { data: string };

const OPENERS = {
  openDatabase,
  open: async (options: Options) =>
    Database.of(
      await open({
        ...options,
        machine: () => new SqliteMachine({ path: `${options.data}/app.db` }),
      }),
    ),
};

for (const [name, start] of Object.entries(OPENERS)) {
  for (const id of [1, "a"]) {
    integrationTest(
      `${name}() of member ${id} waits for its predecessor`,
      () =>
        withLoopbackCluster({}, async (cluster) => {
          const { data } = cluster.placement(1);
          const options = {
            id,
            data,
            cluster: "shop",
            awaitsClaims: false,
            members: { [id]: cluster.peer(1) },
          };
          await withResource(await start(options), async (old) => {
            await assert.rejects(start({ ...options, lockTimeoutMs: 30 }), {
              code: "STORAGE_LOCKED",
            });
            const patient = { ...options, lockTimeoutMs: Infinity };
            await assert.rejects(start({ ...patient, signal: AbortSignal.abort() }), {
              name: "AbortError",
            });
            const waiting = Promise.withResolvers<string>();
            const next = start({ ...patient, logger: { ...SILENT_LOGGER, info: waiting.resolve } });
            assert.match(await waiting.promise, /waiting for the previous process/);
            await Promise.all([
              old.migrate(["CREATE TABLE t (a); INSERT INTO t VALUES (1)"]),
              old.close({ drainMs: TIMEOUT_MS }),
            ]);
            await withResource(await next, async (db) => {
              assert.deepEqual((await db.run("SELECT a FROM t")).values, [[1]]);
            });
          });
        }),
    );
  }
}
