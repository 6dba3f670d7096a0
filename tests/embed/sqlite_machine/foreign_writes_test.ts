/** Another program opens a running member's database. */
import assert from "node:assert/strict";
import { existsSync, rmSync } from "node:fs";
import { test } from "node:test";
import { connect, whileConnected } from "../../../src/base/sqlite.ts";
import type { Database } from "../../../src/embed/database/mod.ts";
import { withDirectory } from "../../harness/temporary_directory.ts";
import { fullTest } from "../../harness/tiers.ts";
import { withResource } from "../../harness/with_resource.ts";
import { sqlCluster } from "../database/support.ts";
import { withReplicas } from "./support.ts";

const DIVERGED = { code: "DIVERGED" };
const CENTS = "SELECT cents FROM accounts";

function runOutside(path: string, sql = "UPDATE accounts SET cents = 7"): void {
  whileConnected(path, {}, ({ driver }) => driver.exec(sql));
}

const USES: Record<string, (db: Database) => Promise<unknown>> = {
  "a read": (db) => db.all(CENTS),
  "a local read": (db) => db.with({ consistency: "local" }).all(CENTS),
  "a transaction": (db) => db.transaction((tx) => tx.all(CENTS)),
  "a write": (db) => db.run("UPDATE accounts SET cents = cents + 1 RETURNING cents"),
  "a backup": async (db) => await Array.fromAsync(db.node.backup()),
};

for (const [name, use] of Object.entries(USES)) {
  test(`${name} does not serve another program's write`, async () =>
    withResource(await sqlCluster({ nodes: 1 }), async ({ cluster, db, pathOf }) => {
      await cluster.complete(use(db()));
      runOutside(pathOf(1));
      await assert.rejects(cluster.complete(use(db())), DIVERGED);
    }));
}

test(
  "the machine itself withholds rows and verdicts, in case the write follows the node's check",
  withReplicas(async (create) => {
    const replica = create("CREATE TABLE t (a)");
    const { machine } = replica;
    runOutside(replica.path, "INSERT INTO t VALUES (1)");
    assert.deepEqual(await replica.start("CREATE INDEX i ON t (a)"), []);
    assert.deepEqual(replica.apply("DELETE FROM t RETURNING a"), []);
    assert.throws(() => replica.read("SELECT * FROM t"), DIVERGED);
    assert.throws(() => machine.view(), DIVERGED);
    await assert.rejects(machine.readInBackground([]), DIVERGED);
    for (const inBackground of [false, true]) {
      await assert.rejects(machine.speculate(inBackground), DIVERGED);
    }
  }),
);

test(
  "readers, checkpoints and rollbacks are no damage, and a write just before a stop is",
  withReplicas(async (create) => {
    const replica = create("CREATE TABLE t (a)");
    for (
      const sql of [
        "SELECT * FROM t",
        "PRAGMA wal_checkpoint(TRUNCATE)",
        "BEGIN; DELETE FROM t; ROLLBACK",
        `VACUUM INTO '${replica.path}.copy'`,
      ]
    ) {
      replica.sql("INSERT INTO t VALUES (1)");
      runOutside(replica.path, sql);
      assert.equal(replica.machine.damage(), undefined, sql);
    }
    await (await replica.machine.speculate(true)).end();
    await replica.migrate("CREATE INDEX i ON t (a)");
    replica.restart();
    assert.equal(replica.machine.damage(), undefined);
    runOutside(replica.path, "DELETE FROM t");
    replica.restart();
    assert.match(replica.machine.damage()!, /another program has written/);
  }),
);

for (const [role, id] of [["leader", 1], ["follower", 3]] as const) {
  test(`a modified ${role} stays out of service across a restart, until it is rebuilt`, () =>
    withDirectory(async (directory) =>
      withResource(await sqlCluster({ directory }), async ({ cluster, db, pathOf, column }) => {
        runOutside(pathOf(id));
        const findings = () => cluster.node(2).status().divergences;
        await cluster.until("the others know", () => findings().length > 0);
        assert.match(findings()[0].cause, /another program has written/);
        await cluster.complete(db(2).run("UPDATE accounts SET cents = cents + 1"));
        await cluster.crash(id);
        await cluster.start(id);
        await assert.rejects(USES["a local read"](db(id)), DIVERGED);
        await cluster.ticks(25);
        assert.match(cluster.node(id).status().problem!, /another program.*rebuild/);
        const { keptAt } = await cluster.complete(
          cluster.node(2).rebuild(id, { timeoutMs: 60_000 }),
        );
        assert.ok(existsSync(keptAt));
        assert.deepEqual(await cluster.complete(column(CENTS, id)), [101, 101]);
        assert.deepEqual([findings(), existsSync(`${pathOf(id)}-modified`)], [[], false]);
      })
    ));
}

for (const nodes of [1, 3]) {
  test(`if all of ${nodes} members were modified, the operator can accept one's data`, () =>
    withDirectory(async (directory) =>
      withResource(await sqlCluster({ nodes, directory }), async ({ cluster, pathOf, column }) => {
        for (const id of cluster.nodes.keys()) runOutside(pathOf(id));
        await cluster.ticks(20);
        const { divergences } = cluster.node(1).status();
        const source = [1, 2, 3].find((id) => divergences.every(({ peerId }) => peerId !== id))!;
        await cluster.crash(source);
        rmSync(`${pathOf(source)}-modified`);
        const node = await cluster.start(source);
        await cluster.until("it leads", () => node.status().role === "leader");
        await cluster.ticks(3);
        for (const id of cluster.others(source)) {
          await cluster.complete(node.rebuild(id, { source, timeoutMs: 60_000 }));
        }
        for (const id of cluster.nodes.keys()) {
          assert.deepEqual(await cluster.complete(column(CENTS, id)), [7, 7]);
        }
      })
    ));
}

fullTest("a transaction has no effect while another program holds the write lock", async () => {
  await withResource(await sqlCluster({ nodes: 1 }), async ({ db, pathOf }) => {
    const transact = () => db().transaction((tx) => tx.run("DELETE FROM accounts"));
    const other = connect(pathOf(1));
    other.run("BEGIN IMMEDIATE");
    const busy = { code: "SQLITE_BUSY", mayHaveTakenEffect: false };
    await assert.rejects(transact().finally(other.close), busy);
    assert.equal((await transact()).changes, 2);
  });
});
