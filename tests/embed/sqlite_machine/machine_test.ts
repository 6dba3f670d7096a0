import assert from "node:assert/strict";
import { Buffer } from "node:buffer";
import { copyFileSync, existsSync, readFileSync, rmSync, statSync, writeFileSync } from "node:fs";
import { test } from "node:test";
import { connect, whileConnected } from "../../../src/base/sqlite.ts";
import { SqliteMachine } from "../../../src/embed/sqlite_machine/mod.ts";
import { until } from "../../harness/wait.ts";
import { rejected, type Replica, TIME_MS, withReplicas } from "./support.ts";

const TABLE = "CREATE TABLE t (a); INSERT INTO t VALUES (1)";
const ADD_COLUMN = "ALTER TABLE t ADD b DEFAULT 2";
const MEGABYTE = "INSERT INTO t VALUES (zeroblob(1000000))";

async function* chunksOf(...chunks: Uint8Array[]): AsyncGenerator<Uint8Array> {
  yield* chunks;
}

test(
  "cached statements see a migration",
  withReplicas(async (create) => {
    const replica = create(TABLE);
    const sql = "SELECT * FROM t";
    const both = () => [replica.read(sql).rows[0], replica.run(sql)[0].rows[0]];
    assert.deepEqual(both(), [{ a: 1 }, { a: 1 }]);
    await replica.migrate(ADD_COLUMN, "ALTER TABLE t RENAME a TO c");
    assert.deepEqual(both(), [{ c: 1, b: 2 }, { c: 1, b: 2 }]);
  }),
);

test(
  "a failed migration is rolled back and can be corrected",
  withReplicas(async (create) => {
    const replica = create(TABLE);
    const before = replica.machine.digest();
    await assert.rejects(
      replica.migrate(ADD_COLUMN, "DROP TABLE missing"),
      rejected(/no such table: missing$/),
    );
    assert.equal(replica.machine.digest(), before);
    await replica.migrate(ADD_COLUMN);
    assert.deepEqual(replica.sql("SELECT * FROM t"), [1, 2]);
  }),
);

/** Grows the WAL during a snapshot, and ends the snapshot. */
async function withBacklog(replica: Replica): Promise<Replica> {
  const snapshot = replica.machine.snapshot()[Symbol.asyncIterator]();
  replica.sql("INSERT INTO t VALUES (zeroblob(?))", 17 * 2 ** 20);
  await snapshot.return!();
  return replica;
}

function checkpointed({ machine }: Replica): Promise<unknown> {
  return until("the WAL is checkpointed", () => {
    machine.flush();
    return machine.durableIndex() === machine.lastApplied();
  });
}

test(
  "a checkpoint fails once the WAL has been deleted",
  withReplicas((create) => {
    const replica = create(TABLE);
    replica.sql(MEGABYTE);
    rmSync(`${replica.path}-wal`);
    assert.throws(() => replica.machine.flush(), /-wal was deleted or replaced/);
  }),
);

test(
  "overlapping snapshots each hold the state of their call",
  withReplicas(async (create) => {
    const [source, target] = [create(TABLE), create(TABLE)];
    const { machine } = source;
    const taken = [1, 2, 3].map(() => {
      source.sql(MEGABYTE);
      source.sql("UPDATE t SET a = a + 1 WHERE rowid = 1");
      machine.flush();
      return { chunks: machine.snapshot(), digest: machine.digest(), index: machine.lastApplied() };
    });
    for (const { chunks, digest, index } of taken) {
      source.sql("DELETE FROM t");
      whileConnected(source.path, {}, (other) => other.run("PRAGMA wal_checkpoint"));
      machine.flush();
      assert.equal(machine.durableIndex(), 2);
      await target.machine.restore(chunks, index);
      target.restart();
      assert.equal(target.machine.digest(), digest);
      assert.deepEqual([target.machine.durableIndex(), target.machine.lastTimeMs()], [
        index,
        TIME_MS,
      ]);
    }
    await machine.snapshot()[Symbol.asyncIterator]().return!();
    source.sql(MEGABYTE);
    machine.flush();
    assert.equal(machine.durableIndex(), machine.lastApplied());
  }),
);

test(
  "a failed restore keeps the old state",
  withReplicas(async (create) => {
    const [source, target] = [create(TABLE), create(TABLE)];
    const bytes = Buffer.concat(await Array.fromAsync(source.machine.snapshot()));
    target.sql("UPDATE t SET a = 2");
    for (const chunks of [[], [bytes.subarray(0, -1)], [bytes, bytes], [bytes.subarray(1)]]) {
      await assert.rejects(target.machine.restore(chunksOf(...chunks), 9), /the snapshot/);
      assert.deepEqual(target.sql("SELECT a FROM t"), [2]);
    }
    const stale = target.machine.snapshot();
    await target.machine.restore(chunksOf(bytes.subarray(0, 7), bytes.subarray(7)), 9);
    assert.deepEqual(target.read("SELECT a FROM t").rows, [{ a: 1 }]);
    await assert.rejects(Array.fromAsync(stale), /replaced during a snapshot/);
  }),
);

test(
  "another connection's read fails a snapshot or restore without data loss",
  withReplicas(async (create) => {
    const replica = create(TABLE);
    const other = connect(replica.path, { readOnly: true });
    other.run("BEGIN");
    other.run("SELECT * FROM t");
    replica.sql("UPDATE t SET a = 2");
    assert.throws(() => replica.machine.snapshot(), /another connection/);
    await assert.rejects(
      replica.machine.restore(create(TABLE).machine.snapshot(), 9),
      /close other/,
    );
    other.close();
    replica.restart();
    assert.deepEqual(replica.sql("SELECT a FROM t"), [2]);
  }),
);

test(
  "the WAL stays bounded, and the database file holds everything up to durableIndex()",
  withReplicas((create) => {
    const [replica, copy] = [create(TABLE), create(TABLE)];
    for (let count = 0; count < 12; count++) replica.sql(MEGABYTE);
    assert.ok(statSync(`${replica.path}-wal`).size < 10_000_000);
    copy.machine.close();
    copyFileSync(replica.path, copy.path);
    copy.restart();
    const index = replica.machine.durableIndex();
    assert.equal(copy.machine.lastApplied(), index);
    assert.deepEqual(copy.sql("SELECT count(*) FROM t"), [1 + index]);
  }),
);

test(
  "a WAL that grew during a snapshot shrinks in steps",
  withReplicas(async (create) => {
    const replica = create(TABLE);
    const walMib = () => Math.floor(statSync(`${replica.path}-wal`).size / 2 ** 20);
    const snapshot = replica.machine.snapshot()[Symbol.asyncIterator]();
    replica.sql("INSERT INTO t VALUES (zeroblob(?))", 20 * 2 ** 20);
    assert.equal(replica.machine.durableIndex(), 0);
    await snapshot.return!();
    await checkpointed(replica);
    const sizes = [walMib()];
    for (let count = 0; count < 3; count++) {
      replica.sql("INSERT INTO t VALUES (1)");
      sizes.push(walMib());
    }
    assert.deepEqual(sizes, [20, 12, 8, 8]);
    replica.restart();
    assert.deepEqual(replica.sql("SELECT count(*) FROM t"), [5]);
  }),
);

test(
  "a large WAL is checkpointed in the background while batches are applied",
  withReplicas(async (create) => {
    const [replica, copy] = [await withBacklog(create(TABLE)), create(TABLE)];
    replica.sql("UPDATE t SET a = 2 WHERE rowid = 1");
    replica.machine.flush();
    assert.equal(replica.machine.durableIndex(), 0);
    await checkpointed(replica);
    copy.machine.close();
    copyFileSync(replica.path, copy.path);
    copy.restart();
    assert.equal(copy.machine.digest(), replica.machine.digest());
  }),
);

test(
  "a snapshot and a digest that start during a background checkpoint hold the state of their call",
  withReplicas(async (create) => {
    const [replica, copy] = [await withBacklog(create(TABLE)), create(TABLE)];
    replica.sql("UPDATE t SET a = 2 WHERE rowid = 1");
    const [digest, index] = [replica.machine.digest(), replica.machine.lastApplied()];
    const chunks = replica.machine.digestChunks()[Symbol.iterator]();
    let content = chunks.next().value;
    const deleting = replica.start("DELETE FROM t");
    const snapshot = replica.machine.snapshot();
    await deleting;
    assert.deepEqual(replica.sql("SELECT count(*) FROM t"), [0]);
    await copy.machine.restore(snapshot, index);
    assert.equal(copy.machine.digest(), digest);
    for (let next; !(next = chunks.next()).done;) content += next.value;
    assert.ok(content === [...copy.machine.digestChunks()].join(""));
  }),
);

test(
  "close() and restore() are safe at any point of a background checkpoint",
  withReplicas(async (create) => {
    const [replica, source] = [create(TABLE), create(TABLE)];
    const { size } = statSync(replica.path);
    for (const isStarted of [false, true]) {
      const before = statSync(replica.path).size;
      await withBacklog(replica);
      if (isStarted) await until("it copies", () => statSync(replica.path).size > before);
      const waiting = replica.machine.snapshot();
      replica.machine.close();
      assert.ok(!existsSync(`${replica.path}-wal`));
      await assert.rejects(Array.fromAsync(waiting), /closed or replaced/);
      replica.restart();
      assert.deepEqual(replica.sql("SELECT count(*) FROM t"), [isStarted ? 3 : 2]);
    }
    await withBacklog(replica);
    await replica.machine.restore(source.machine.snapshot(), 9);
    replica.restart();
    assert.equal(replica.machine.digest(), source.machine.digest());
    assert.ok(statSync(replica.path).size < size + 2 ** 20);
  }),
);

test(
  "a disk error stops the member and rolls back its batch",
  withReplicas((create) => {
    const replica = create(`${TABLE}; CREATE TABLE last (a)`);
    replica.machine.close();
    const bytes = readFileSync(replica.path);
    writeFileSync(replica.path, bytes.fill(0, bytes.length - 4096));
    replica.restart();
    assert.throws(() =>
      replica.apply(
        "DELETE FROM t",
        "SELECT * FROM last",
      ), /malformed/);
    assert.throws(() => replica.read("SELECT 1"), /closed after a failure/);
    replica.restart();
    assert.equal(replica.machine.lastApplied(), 0);
    assert.deepEqual(replica.sql("SELECT a FROM t"), [1]);
  }),
);

test(
  "a database in use, a foreign database and invalid options are rejected",
  withReplicas((create) => {
    const { options } = create(TABLE);
    assert.throws(() => new SqliteMachine(options), /already in use/);
    const path = `${options.path}.other`;
    whileConnected(path, {}, (other) => other.run("CREATE TABLE mine (a)"));
    assert.throws(() => new SqliteMachine({ ...options, path }), /not a replicated database/);
    for (
      const invalid of [{ path: ":memory:" }, { schema: "" }, { doubleQuotedStrings: 1 }, {
        compatibleBuilds: "",
      }]
    ) {
      assert.throws(() => new SqliteMachine({ ...options, ...invalid } as never), {
        code: "INVALID_CONFIG",
      });
    }
  }),
);
