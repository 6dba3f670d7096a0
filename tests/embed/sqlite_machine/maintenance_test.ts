/** The size of the file, its WAL and the statement cache, and warnings about them. */
import assert from "node:assert/strict";
import { statSync } from "node:fs";
import { test } from "node:test";
import { connect } from "../../../src/base/sqlite.ts";
import {
  CACHE_BYTES_MAX,
  StatementCache,
} from "../../../src/embed/sqlite_machine/engine/statement_cache.ts";
import { ManualClock, RecordingLogger } from "../../harness/manual_cluster.ts";
import { integrationTest } from "../../harness/tiers.ts";
import { withResource } from "../../harness/with_resource.ts";
import { sqlCluster } from "../database/support.ts";
import { type Replica, withReplicas } from "./support.ts";

const MIB = 2 ** 20;
const TABLE = "CREATE TABLE t (a)";
const COUNT = [{ sql: "SELECT count(*) FROM t", args: [] }];

function attach({ machine }: Replica) {
  const host = { clock: new ManualClock(), logger: new RecordingLogger(), fail: assert.ifError };
  machine.attach(host);
  return host;
}

test(
  "the file shrinks in bounded steps after the last write, across a restart, and keeps its rowids",
  withReplicas(async (create) => {
    const [replica, copy] = [create(TABLE), create(TABLE)];
    let { clock } = attach(replica);
    replica.run(Array(60).fill("INSERT INTO t VALUES (zeroblob(100000))"));
    replica.sql("DELETE FROM t WHERE rowid % 20 <> 0");
    const digest = replica.machine.digest();
    const snapshot = replica.machine.snapshot();
    const { size } = statSync(replica.path);
    for (let step = 0; step < 3; step++) clock.advance(1_000);
    await copy.machine.restore(snapshot, 2);
    clock.advance(1_000);
    replica.restart();
    const released = size - statSync(replica.path).size;
    assert.ok(released >= MIB && released < 1.1 * MIB, `${released}`);
    for (const one of [replica, copy]) {
      ({ clock } = attach(one));
      for (let step = 0; step < 10; step++) clock.advance(1_000);
      assert.ok(statSync(one.path).size < MIB / 2);
      assert.deepEqual([one.machine.digest(), one.machine.damage()], [digest, undefined]);
    }
  }),
);

for (const open of ["view", "viewInBackground"] as const) {
  integrationTest(
    `the WAL stays bounded while each ${open}() overlaps the next`,
    withReplicas(async (create) => {
      const replica = create(`${TABLE}; INSERT INTO t VALUES (1)`);
      let view = await replica.machine[open]();
      for (let count = 0; count < 60; count++) {
        await replica.start([{
          sql: "UPDATE t SET a = ?",
          args: [new Uint8Array(2 * MIB).fill(count)],
        }]);
        // Lets a background checkpoint end, as it would between the writes of a real load.
        if (view.run([]) === undefined) await Array.fromAsync(replica.machine.snapshot());
        const next = await replica.machine[open]();
        await next.run(COUNT);
        view.close();
        view = next;
        assert.ok(statSync(`${replica.path}-wal`).size < 48 * MIB);
      }
      assert.ok(replica.machine.durableIndex() > 30);
    }),
  );
}

test(
  "a view postpones a checkpoint for 5 s, and a background view is reported after 10 s",
  withReplicas(async (create) => {
    const replica = create(TABLE);
    const [{ machine }, { clock }] = [replica, attach(replica)];
    const view = machine.view();
    replica.sql("INSERT INTO t VALUES (1)");
    machine.flush();
    clock.advance(4_000);
    assert.notEqual(view.run(COUNT), undefined);
    clock.advance(1_000);
    assert.deepEqual([view.run(COUNT), machine.durableIndex()], [undefined, 1]);
    await (await machine.viewInBackground()).run(COUNT);
    replica.sql("INSERT INTO t VALUES (1)");
    machine.flush();
    clock.advance(10_000);
    assert.match(machine.problem()!, /^a background query/);
  }),
);

test("a reader that prevents checkpoints is logged once, and is the problem until it ends", async () =>
  withResource(await sqlCluster({ nodes: 1 }), async ({ cluster, db, pathOf, machines }) => {
    const other = connect(pathOf(1), { readOnly: true });
    other.driver.exec("BEGIN; SELECT * FROM notes");
    await db().run("INSERT INTO notes (text) VALUES (1)");
    machines.get(1)!.flush();
    await cluster.ticks(90);
    assert.equal(db().node.status().problem, undefined);
    await cluster.ticks(40);
    assert.match(db().node.status().problem!, /another connection.*prevented checkpoints/);
    assert.equal(cluster.logger.lines.filter((line) => /prevented check/.test(line)).length, 1);
    other.close();
    await cluster.ticks(11);
    assert.equal(db().node.status().problem, undefined);
  }));

test(
  "a statement that blocks is logged without its arguments, at most every 10 s",
  withReplicas(async (create) => {
    const replica = create(TABLE);
    const { clock, logger: { lines } } = attach(replica);
    const statement = { sql: "SELECT ?", args: ["secret"] };
    replica.machine.read([statement]);
    assert.equal(lines.length, 0);
    let now = 0;
    clock.now = () => now += 150;
    replica.machine.read([statement]);
    replica.machine.view().run([statement]);
    const speculation = await replica.machine.speculate(false);
    speculation.enter({ id: "", timeMs: 1, isBackground: false, allowsRecursion: false });
    speculation.run([statement]);
    speculation.end();
    now += 10_000;
    replica.sql("INSERT INTO t\n  VALUES (?)", "secret");
    assert.deepEqual(lines.map((line) => line.split(": add an index")[0]), [
      "warn SQL blocked the event loop for 150 ms: SELECT ?",
      "warn SQL blocked the event loop for 150 ms (2 more since the last warning): INSERT INTO t VALUES (?)",
    ]);
  }),
);

test("the statement cache is bounded by the size of its statements", () => {
  /** Returns how many of the latest statements of one length the cache holds. */
  const capacity = (length: number) => {
    const cache = new StatementCache(() => ({}));
    const texts = Array.from({ length: 500 }, (_, at) => `${at}`.padEnd(length));
    const values = texts.map((sql) => cache.get(sql));
    cache.get("too large to evict the others".padEnd(CACHE_BYTES_MAX / 32));
    return texts.length - 1 - texts.findLastIndex((sql, at) => cache.get(sql) !== values[at]);
  };
  assert.deepEqual([100, 2_000, 10_000].map(capacity), [500, 246, 51]);
});
