/** Closing a database under load, and opening it while its predecessor still runs. */

import assert from "node:assert/strict";
import { test } from "node:test";
import { open } from "../../../mod.ts";
import { Database, openDatabase, type SqlClient, SqliteMachine } from "../../../src/api/sqlite.ts";
import { SILENT_LOGGER } from "../../../src/raft/mod.ts";
import { withLoopbackCluster } from "../../harness/loopback_cluster.ts";
import { integrationTest } from "../../harness/tiers.ts";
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
              old.close(),
            ]);
            await withResource(await next, async (db) => {
              assert.deepEqual((await db.run("SELECT a FROM t")).values, [[1]]);
            });
          });
        }),
    );
  }
}
