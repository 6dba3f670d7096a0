/** Entries and queries on worker threads, and what happens meanwhile. */
import assert from "node:assert/strict";
import { Buffer } from "node:buffer";
import { existsSync } from "node:fs";
import { test } from "node:test";
import { Database, SqliteMachine } from "../../../src/api/sqlite.ts";
import { TestCluster } from "../../../src/embed/testing/mod.ts";
import { settle } from "../../harness/manual_cluster.ts";
import { fullTest } from "../../harness/tiers.ts";
import { withResource } from "../../harness/with_resource.ts";
import { BANK, sqlCluster } from "../database/support.ts";
import { withReplicas } from "./support.ts";

const TABLE = "CREATE TABLE t (a); INSERT INTO t VALUES (1)";
const MIGRATION = "ALTER TABLE t ADD b; UPDATE t SET a = 2";
const QUERY = [{ sql: "SELECT a FROM t", args: [] }];
const ONE = [{ columns: ["a"], values: [[1]], changes: 0, rowid: 0n }];

test(
  "a snapshot has the state of lastApplied(), even after the thread has committed",
  withReplicas(async (create) => {
    const [replica, copy] = [create(TABLE), create(TABLE)];
    const { machine } = replica;
    const content = [...machine.digestChunks()].slice(1);
    const chunks = machine.digestChunks()[Symbol.iterator]();
    chunks.next();
    replica.sql("INSERT INTO t VALUES (3)");
    const before = machine.digest();
    const migrating = replica.migrate(MIGRATION);
    let last = machine.snapshot();
    while (await settle(1), machine.lastApplied() === 1) {
      await last[Symbol.asyncIterator]().return!();
      last = machine.snapshot();
      assert.match(JSON.stringify(replica.read("SELECT * FROM t").values[0]), /^\[(1|2,null)\]$/);
    }
    await migrating;
    await copy.machine.restore(last, 1);
    assert.equal(copy.machine.digest(), before);
    await copy.machine.restore(machine.snapshot(), 2);
    assert.equal(copy.machine.digest(), machine.digest());
    assert.deepEqual([...{ [Symbol.iterator]: () => chunks }], content);
  }),
);

test(
  "close() waits for a background entry and a running query, and rejects a waiting one",
  withReplicas(async (create) => {
    const replica = create(TABLE);
    const view = await replica.machine.viewInBackground();
    await view.run(QUERY);
    const [running, migrating] = [view.run(QUERY), replica.migrate(MIGRATION)];
    const waiting = assert.rejects(replica.machine.readInBackground(QUERY), { code: "STOPPED" });
    await replica.machine.close();
    assert.ok(!existsSync(`${replica.path}-wal`));
    assert.deepEqual((await Promise.all([running, migrating, waiting]))[0], ONE);
    replica.restart();
    assert.deepEqual(replica.sql("SELECT * FROM t"), [2, null]);
  }),
);

test(
  "snapshots and restores proceed during a background view",
  withReplicas(async (create) => {
    const [replica, copy] = [create(TABLE), create(TABLE)];
    const view = await replica.machine.viewInBackground();
    await view.run(QUERY);
    replica.sql("UPDATE t SET a = 2");
    await copy.machine.restore(replica.machine.snapshot(), 1);
    assert.deepEqual(copy.sql("UPDATE t SET a = a + 1 RETURNING a"), [3]);
    const running = view.run(QUERY);
    await replica.machine.restore(copy.machine.snapshot(), 2);
    assert.deepEqual([await running, view.run(QUERY)], [ONE, undefined]);
    assert.deepEqual(replica.sql("SELECT a FROM t"), [3]);
  }),
);

test("a read-only background transaction sees one state, off the event loop", async () =>
  withResource(await sqlCluster({ nodes: 1, schema: TABLE }), async ({ db, machines }) => {
    const machine = machines.get(1)!;
    machine.view = machine.speculate = () => assert.fail("not a background view");
    const run = (meanwhile: () => Promise<unknown>) => {
      let attempts = 0;
      return db().transaction(async (tx) => {
        const first = await tx.get("SELECT a FROM t");
        if (++attempts === 1) await meanwhile();
        const second = await tx.transaction((nested) => nested.get("SELECT a FROM t"));
        return [first!.a, second!.a, attempts];
      }, { readOnly: true, background: true });
    };
    const write = () => db().run("UPDATE t SET a = a + 1");
    const revoke = () => machine.restore(machine.snapshot(), machine.lastApplied());
    assert.deepEqual(await run(write), [1, 1, 1]);
    assert.deepEqual(await run(revoke), [2, 2, 1]);
    assert.deepEqual(await run(() => write().then(revoke)), [3, 3, 2]);
  }));

test("members that differ in doubleQuotedStrings apply each write with its caller's setting", async () => {
  const machine = (id: number) => ({ doubleQuotedStrings: id === 2 });
  await withResource(await sqlCluster({ schema: TABLE, machine }), async ({ db, column }) => {
    const sql = 'INSERT INTO t VALUES ("text")';
    await db(2).run(sql);
    await assert.rejects(db(1).run(sql), /no such column/);
    await db(2).transaction((tx) => tx.run(sql));
    await db(3).transaction((tx) => tx.run(sql).catch(() => tx.run("INSERT INTO t VALUES (3)")));
    for (const id of [1, 2, 3]) {
      assert.deepEqual(await column("SELECT a FROM t", id), [1, "text", "text", 3]);
    }
  });
});

fullTest(
  "indexing a million rows causes no election, and local reads go on",
  { timeout: 300_000 },
  async () => {
    const opened = await TestCluster.open({
      tickMs: 100,
      electionTick: 10,
      machine: ({ data }) => new SqliteMachine({ path: `${data}/app.db` }),
    });
    await withResource(opened, async (cluster) => {
      const db = Database.of((await cluster.leader()).node);
      const applied = () =>
        Promise.all(cluster.members.map(({ node }) => node.read({ timeoutMs: 200_000 })));
      const fill = `CREATE TABLE t (a);
      WITH RECURSIVE n (i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 1000000)
      INSERT INTO t SELECT printf('%040d', i * 7919 % 1000003) FROM n`;
      const { term } = db.node.status();
      await db.migrate([fill]);
      await applied();
      let [isDone, reads] = [false, 0];
      const indexing = db.migrate([fill, "CREATE INDEX i ON t (a)"]).finally(() => isDone = true);
      for (; !isDone; reads++) {
        assert.ok(await db.with({ consistency: "local" }).get("SELECT a FROM t WHERE rowid = 9"));
        await settle(1);
      }
      await indexing.then(applied);
      assert.ok(reads > 100);
      assert.deepEqual(cluster.members.map(({ node }) => node.status().term), [term, term, term]);
    });
  },
);

test("a query whose call ends while it waits for a thread does not run", async () => {
  await withResource(await sqlCluster({ nodes: 1 }), async ({ cluster, db, machines }) => {
    const [free, released] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()];
    const calls: string[] = [];
    const call = (method: string, ..._args: unknown[]) =>
      Promise.resolve(calls.push(method) as never);
    machines.get(1)!.readThreads = {
      acquire: () => free.promise.then(() => ({ call, release: released.resolve })),
    };
    const query = db().with({ background: true, timeoutMs: 200 }).all("SELECT 1");
    await assert.rejects(cluster.complete(query), { code: "TIMED_OUT" });
    free.resolve();
    await released.promise;
    assert.ok(!calls.includes("read"));
  });
});

/** Returns a test whose body starts during a migration of member 1, which lasts until `finish`. */
function duringMigration(
  body: (fixture: Awaited<ReturnType<typeof sqlCluster>>, finish: () => void) => Promise<void>,
  nodes = 1,
) {
  return async () =>
    withResource(await sqlCluster({ nodes }), async (fixture) => {
      const machine = fixture.machines.get(1)!;
      const [threads, gate] = [machine.writeThreads, Promise.withResolvers<void>()];
      machine.writeThreads = { acquire: () => gate.promise.then(() => threads.acquire()) };
      const migrated = fixture.db().migrate([BANK, TABLE]);
      await fixture.cluster.ticks(1);
      await body(fixture, gate.resolve).finally(gate.resolve);
      await fixture.cluster.complete(migrated);
    });
}

test(
  "writes that wait for a migration are not appended again, and keep their deadlines",
  duringMigration(async ({ cluster, db, column }, finish) => {
    const sql = "UPDATE accounts SET cents = cents + 1";
    const abort = new AbortController();
    const inDoubt = (code: string) => ({ code, mayHaveTakenEffect: true });
    const write = db().run(sql);
    const failures = Promise.all([
      assert.rejects(db().with({ timeoutMs: 5_000 }).run(sql), inDoubt("TIMED_OUT")),
      assert.rejects(db().with({ signal: abort.signal }).run(sql), inDoubt("CANCELLED")),
    ]);
    await cluster.ticks(1);
    const { lastIndex } = db().node.status();
    await cluster.ticks(70);
    abort.abort();
    await failures;
    assert.equal(db().node.status().lastIndex, lastIndex);
    finish();
    assert.equal((await cluster.complete(write)).changes, 2);
    assert.deepEqual(await column("SELECT cents FROM accounts"), [103, 103]);
  }),
);

test(
  "a backup waits for a migration, unless it has a timeout or no quorum",
  duringMigration(async ({ cluster, db }, finish) => {
    const backup = (timeoutMs?: number) => Array.fromAsync(db().node.backup({ timeoutMs }));
    const patient = backup();
    await assert.rejects(cluster.complete(backup(6_000)), { code: "TIMED_OUT" });
    cluster.isolate(1);
    await assert.rejects(cluster.complete(backup()), { code: "TIMED_OUT" });
    cluster.network.heal();
    finish();
    assert.ok(Buffer.concat(await cluster.complete(patient)).includes("CREATE TABLE t (a)"));
  }, 2),
);
