import assert from "node:assert/strict";
import { test } from "node:test";
import { isFailure } from "../../../src/embed/sqlite_machine/mod.ts";
import { rejected, summaryOf, withReplicas, type Work } from "./support.ts";

const TABLE = "CREATE TABLE t (a UNIQUE);";
const ROWID_MAX = 2n ** 63n - 1n;

test(
  "results and rows do not depend on batching, speculation, restarts or snapshots",
  withReplicas(async (create) => {
    const schema = `
    CREATE TABLE parent (id INTEGER PRIMARY KEY AUTOINCREMENT, a UNIQUE, r DEFAULT (random()));
    CREATE TABLE child (id REFERENCES parent ON DELETE CASCADE);
    CREATE TABLE audit (text);
    CREATE VIRTUAL TABLE search USING fts5(text);
    CREATE TRIGGER one AFTER INSERT ON parent BEGIN
      INSERT INTO audit VALUES (CASE WHEN new.a > 3 THEN 'large;' END); -- a comment;
      INSERT INTO search VALUES ('word ' || new.a);
    END;
    CREATE TRIGGER two AFTER INSERT ON parent BEGIN INSERT INTO audit VALUES (randomblob(3)); END`;
    const commands = Array.from({ length: 30 }, (_, at): Work => [
      `INSERT INTO audit VALUES (${at})`,
      `INSERT OR ${at % 2 ? "FAIL" : "ROLLBACK"} INTO parent (a) VALUES (${at % 11}) RETURNING *`,
      `INSERT INTO child VALUES (${at % 7 === 6 ? -1 : "last_insert_rowid()"}) RETURNING *`,
      { sql: "SELECT 1", changes: Number(at % 5 === 4) },
      `DELETE FROM audit WHERE text = ${at - 2}`,
      `DELETE FROM parent WHERE a = ${at % 3}`,
      "SELECT rowid, text FROM search('word')",
    ]);
    const [batched, single] = [create(schema), create(schema)];
    const expected = batched.apply(...commands);
    for (const text of [/UNIQUE/, /FOREIGN KEY/, /must change/, /word/]) {
      assert.match(`${expected.map(summaryOf)}`, text);
    }
    for (const [at, command] of commands.entries()) {
      const before = single.machine.digest();
      const speculation = await single.machine.speculate(false);
      speculation.enter({ id: "other", timeMs: 1, isBackground: false, allowsRecursion: false });
      speculation.run(
        ["INSERT INTO parent (a) VALUES (99)", "SELECT * FROM search('word')"].map((sql) => ({
          sql,
          args: [],
        })),
      );
      speculation.suspend();
      const [result] = single.apply(command);
      assert.deepEqual(result, expected[at]);
      assert.equal(single.machine.digest() === before, isFailure(result));
      if (at % 10 === 3) {
        single.restart();
      }
      if (at % 10 === 7) await single.machine.restore(single.machine.snapshot(), at + 1);
    }
    assert.equal(single.machine.digest(), batched.machine.digest());
  }),
);

test(
  "statements that depend on the connection, file or batch are rejected",
  withReplicas(async (create) => {
    const replica = create(TABLE);
    for (
      const sql of [
        "VACUUM INTO 'copy.db'",
        "PRAGMA writable_schema = ON",
        "PRAGMA main.recursive_triggers(1)",
        "PRAGMA schema_version = 9",
        "PRAGMA encoding = 'UTF-16'",
        "EXPLAIN PRAGMA foreign_keys = OFF",
        "SELECT * FROM pragma_schema_version",
        "SELECT * FROM t, ('SQLITE_TEMP_MASTER')",
        "SELECT * FROM temp.sqlite_schema",
        "SELECT * FROM dbstat",
        "CREATE VIEW v AS SELECT 1 IN pragma_page_count",
        "SELECT sqlite_version()",
        "EXPLAIN SELECT 1",
        "ATTACH ':memory:' AS other",
        "ROLLBACK",
        "RELEASE '_flaredb_entry'",
        "SELECT * FROM _flaredb_state",
        "UPDATE OR IGNORE main.'_flaredb_state' SET json = 1",
        "DROP TRIGGER IF EXISTS _flaredb_changed_INSERT_0",
        "CREATE TRIGGER r AFTER INSERT ON t BEGIN DELETE FROM sqlite_sequence; END",
        "CREATE VIRTUAL TABLE u USING fts5(json, content = '_flaredb_state')",
        "CREATE VIRTUAL TABLE u USING dbstat",
        "CREATE VIRTUAL TABLE u USING fts4(a, content=t)",
        "CREATE VIRTUAL TABLE u USING fts4(a)",
        "CREATE VIRTUAL TABLE u USING fts3",
      ]
    ) {
      assert.throws(() => replica.sql(sql), rejected(/not allowed/), sql);
      await assert.rejects(replica.migrate(sql), rejected(/not allowed/), sql);
    }
    for (const sql of ["BEGIN", "COMMIT", "END", "PRAGMA page_count", "PRAGMA table_list"]) {
      assert.throws(() => replica.sql(sql), rejected(/not allowed/), sql);
    }
    const drop = { statements: [{ sql: "DROP TABLE t", args: [] }] };
    assert.throws(() => replica.run(drop), rejected(/only a background entry/));
    await assert.rejects(replica.migrate("CREATE TABLE u (_ROWID_)"), rejected(/hides the rowid/));
    assert.throws(
      () => replica.sql("SELECT 1; SELECT 2"),
      rejected(/one SQL statement, but the text has 2/),
    );
    assert.deepEqual(replica.sql("SELECT 'it''s; ?' AS \"rollback\"; -- ROLLBACK"), ["it's; ?"]);
  }),
);

test(
  "arguments and rows have the same types on every runtime",
  withReplicas((create) => {
    const replica = create(TABLE);
    assert.deepEqual(replica.sql("SELECT 7 / ?, json_array(?), CAST(? AS TEXT)", 2, 2, 2), [
      3,
      "[2]",
      "2",
    ]);
    for (const value of [1.5, 2n ** 60n, "", "é", null, new Uint8Array(), Uint8Array.of(1)]) {
      assert.deepEqual(replica.sql("SELECT ?", value), [value]);
    }
    assert.deepEqual(replica.sql("SELECT ?", true), [1]);
    for (const value of [NaN, undefined, new Date(), new ArrayBuffer(1), {}, 2n ** 63n]) {
      assert.throws(() => replica.sql("SELECT ?", value as never), rejected(/argument 1 must be/));
    }
    assert.throws(() => replica.sql("SELECT ?, ?", 1), rejected(/takes 2 arguments: found 1/));
    assert.deepEqual(replica.sql("SELECT $1, ?1", 1), [1, 1]);
  }),
);

test(
  "SQL errors fail only their command, with SQLite's text",
  withReplicas(async (create) => {
    const replica = create(`${TABLE} CREATE VIRTUAL TABLE f USING fts5(content, columnsize=0)`);
    replica.sql("INSERT INTO f VALUES ('x')");
    for (
      const [sql, message] of [
        ["SELECT * FROM missing", /^no such table: missing$/],
        ["SELECT * FROM f('to-do')", /no such column: do$/],
        ["SELEC 1", /syntax error$/],
        ["SELECT FROM", /syntax error$/],
        ["SELECT json('{')", /malformed JSON$/],
        ["SELECT zeroblob(2000000000)", /too big$/],
        ["SELECT timediff(1)", /wrong number of arguments/],
        ["INSERT INTO t (rowid) VALUES ('x')", /datatype mismatch$/],
        ["SELECT snippet(f, 9, '[', ']', '', 3) FROM f('x')", /out of range$/],
      ] as const
    ) assert.throws(() => replica.sql(sql), rejected(message), sql);
    const insert = "INSERT INTO t VALUES (1)";
    const { seen } = await replica.transact(
      insert,
      "INSERT INTO f VALUES ('y')",
      insert,
      "SELECT * FROM f('y')",
    );
    assert.deepEqual(seen.map(summaryOf), ["", "", "UNIQUE constraint failed: t.a", "y"]);
    assert.deepEqual(replica.read("SELECT * FROM t").rows, [{ a: 1 }]);
  }),
);

test(
  "a write to an R*Tree that its statement is reading fails only its command",
  withReplicas((create) => {
    const replica = create("CREATE VIRTUAL TABLE r USING rtree(id, low, high)");
    const [, locked, rows] = replica.apply(
      "INSERT INTO r VALUES (1, 1, 2), (2, 2, 3)",
      "UPDATE r SET high = (SELECT high FROM r WHERE low > 0) + 9",
      "SELECT high FROM r ORDER BY id",
    );
    assert.match(summaryOf(locked), /database table is locked/);
    assert.equal(summaryOf(rows), "2 3");
  }),
);

test(
  "an FTS5 setting that was rolled back does not stay in the connection",
  withReplicas(async (create) => {
    const schema = `CREATE VIRTUAL TABLE f USING fts5(a);
      INSERT INTO f VALUES ('a b'), ('c'), ('d')`;
    const setting = "INSERT INTO f (f, rank) VALUES ('pgsz', 32)";
    const insert = `INSERT INTO f VALUES ('${Array.from({ length: 50 }, (_, at) => at)}')`;
    const expected = create(schema);
    expected.apply(insert, insert);
    const [batched, caught, migrated] = [create(schema), create(schema), create(schema)];
    batched.apply(insert, [setting, "SELECT * FROM missing"], insert);
    await caught.transact(insert, `${setting}, ('unknown', 1)`, insert);
    await assert.rejects(migrated.migrate(`${setting}; SELECT * FROM missing`), /no such table/);
    migrated.apply(insert, insert);
    for (const { machine } of [batched, caught, migrated]) {
      assert.equal(machine.digest(), expected.machine.digest());
    }
  }),
);

test(
  "a command sees no counters left by earlier statements",
  withReplicas(async (create) => {
    const replica = create(TABLE);
    const counts = replica.run([
      "INSERT INTO t VALUES (1), (2) RETURNING a",
      "WITH x AS (SELECT 1) SELECT * FROM x",
      "WITH x AS (SELECT 1) REPLACE INTO t SELECT * FROM x",
      "UPDATE t SET a = 5 WHERE a = 4",
    ]).map(({ changes }) => changes);
    assert.deepEqual(counts, [2, 0, 1, 0]);
    const { verdict } = await replica.transact("INSERT INTO t VALUES (changes())");
    assert.match(summaryOf(verdict), /is not deterministic/);
    assert.deepEqual(replica.sql("SELECT last_insert_rowid()"), [0]);
    assert.deepEqual(replica.sql("SELECT count(*) FROM t"), [2]);
    for (const name of ["changes", "total_changes"]) {
      assert.throws(() => replica.sql(`SELECT ${name}()`), rejected(/is not deterministic/));
    }
  }),
);

test(
  "every way of reading the clock gives the entry's timestamp",
  withReplicas((create) => {
    const replica = create("CREATE TABLE t (a DEFAULT CURRENT_TIMESTAMP, b DEFAULT (date('now')))");
    assert.deepEqual(replica.sql("INSERT INTO t DEFAULT VALUES RETURNING *"), [
      "2001-09-09 01:46:40",
      "2001-09-09",
    ]);
    for (
      const [expression, value] of Object.entries({
        "current_date": "2001-09-09",
        "current_time": "01:46:40",
        "time()": "01:46:40",
        "unixepoch() || ''": "1000000000",
        "unixepoch('subsec')": 1_000_000_000.123,
        "datetime('now', '+1 day')": "2001-09-10 01:46:40",
        "strftime('%Y %f')": "2001 40.123",
        "strftime('now', 'now')": "now",
        "CAST(julianday() AS INTEGER)": 2452161,
        "timediff('now', '2001-09-09')": "+0000-00-00 01:46:40.123",
        "date(0, 'unixepoch')": "1970-01-01",
        "date(NULL)": null,
      })
    ) assert.deepEqual(replica.sql(`SELECT ${expression}`), [value], expression);
    for (const now of ["NOW", "now\0", new TextEncoder().encode("now")]) {
      assert.deepEqual(replica.sql("SELECT date(?)", now), ["2001-09-09"]);
    }
    for (const zone of ["localtime", "UTC"]) {
      assert.throws(() => replica.sql("SELECT time('12:00', ?)", zone), rejected(/time zone/));
    }
  }),
);

test(
  "indexes and generated columns can use date functions, but not the clock",
  withReplicas((create) => {
    for (
      const schema of [
        "CREATE TABLE t (a, day AS (date(a)))",
        `${TABLE} CREATE INDEX i ON t (date(a))`,
        `${TABLE} CREATE INDEX i ON t (a) WHERE date(a) > '2000'`,
      ]
    ) {
      const replica = create(schema);
      replica.restart();
      replica.sql("INSERT INTO t VALUES (datetime('now'))");
      assert.throws(() => replica.sql("INSERT INTO t VALUES ('now')"), rejected(/read the clock/));
      assert.equal(
        replica.read("SELECT * FROM t WHERE date(a) = '2001-09-09'").rows.length,
        1,
      );
    }
  }),
);

test(
  "random values differ by row and by command, but not by member",
  withReplicas((create) => {
    const sql = "SELECT random(), hex(randomblob(8)) FROM (VALUES (1), (2))";
    const [a, b] = [create(TABLE), create(TABLE)].map((one) => [...one.sql(sql), ...one.sql(sql)]);
    assert.deepEqual(a, b);
    assert.equal(new Set(a).size, 8);
  }),
);

test(
  "no table can hold the largest rowid",
  withReplicas((create) => {
    const replica = create(`${TABLE} CREATE VIRTUAL TABLE v USING fts5(a);
    CREATE TABLE s (id INTEGER PRIMARY KEY AUTOINCREMENT, a NOT NULL);
    CREATE TRIGGER skip AFTER INSERT ON t BEGIN SELECT RAISE(IGNORE); END`);
    const ignored = `INSERT OR IGNORE INTO s VALUES (${ROWID_MAX}, NULL)`;
    assert.throws(() => replica.sql(ignored), rejected(/too close/));
    assert.deepEqual(replica.sql("INSERT INTO s (a) VALUES (1) RETURNING id"), [1]);
    assert.throws(() => replica.sql("UPDATE s SET id = ?", ROWID_MAX - 1n), rejected(/too close/));
    for (
      const change of [
        `seq = ${ROWID_MAX}`,
        "seq = 1e30",
        `seq = '${ROWID_MAX}'`,
        `rowid = ${ROWID_MAX}`,
      ]
    ) {
      assert.throws(
        () => replica.sql(`UPDATE sqlite_sequence SET ${change}`),
        rejected(/too close/),
      );
    }
    assert.throws(
      () =>
        create(`CREATE TEMP TABLE u (a INTEGER PRIMARY KEY); INSERT INTO u VALUES (${ROWID_MAX})`),
      /random/,
    );
    for (const table of ["t", "v"]) {
      replica.sql(`INSERT INTO ${table} (rowid, a) VALUES (?, 1)`, ROWID_MAX - 1n);
      for (
        const sql of [
          `INSERT OR IGNORE INTO ${table} (a) VALUES (2), (3)`,
          `UPDATE ${table} SET rowid = rowid + 1`,
        ]
      ) {
        assert.throws(() => replica.sql(sql), rejected(/later rowids random/), sql);
      }
      assert.deepEqual(replica.sql(`SELECT rowid FROM ${table}`), [ROWID_MAX - 1n]);
      replica.restart();
    }
    assert.throws(() => create(`${TABLE} INSERT INTO t (rowid) VALUES (${ROWID_MAX})`), /random/);
  }),
);

test(
  "the database cannot be changed outside of apply",
  withReplicas((create) => {
    const replica = create(TABLE);
    for (const sql of ["INSERT INTO t VALUES (1)", "BEGIN", "PRAGMA case_sensitive_like = 1"]) {
      assert.match(summaryOf(replica.machine.read([{ sql, args: [] }])[0]), /read-only/);
    }
    assert.deepEqual(replica.read("SELECT * FROM t").rows, []);
  }),
);
