import assert from "node:assert/strict";
import { test } from "node:test";
import { SqlError, type SqlWriter } from "../../../src/embed/sqlite_machine/mod.ts";
import { rejected, withReplicas, type Work } from "./support.ts";

const TABLE = "CREATE TABLE t (a UNIQUE);";
const ROWID_MAX = 2n ** 63n - 1n;

test(
  "results and rows do not depend on batching, restarts or snapshots",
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
    const commands = Array.from({ length: 30 }, (_, at): Work => (db) => {
      db.run("INSERT INTO audit VALUES (?)", at);
      const row = db.get("INSERT OR FAIL INTO parent (a) VALUES (?) RETURNING *", at % 11)!;
      db.run("INSERT INTO child VALUES (?) RETURNING *", at % 7 === 6 ? -1 : row.id);
      if (at % 5 === 4) throw new Error("changed my mind");
      db.run("DELETE FROM audit WHERE text = ?", at - 2);
      const deleted = db.run("DELETE FROM parent WHERE a = ?", at % 3);
      return JSON.stringify([deleted, db.all("SELECT rowid, rank FROM search('word')")]);
    });
    const [batched, single] = [create(schema), create(schema)];
    const expected = batched.apply(...commands).map(String);
    for (const text of [/UNIQUE/, /FOREIGN KEY/, /my mind/, /rank/]) {
      assert.match(`${expected}`, text);
    }
    for (const [at, command] of commands.entries()) {
      const before = single.machine.digest();
      const [result] = single.apply(command);
      assert.equal(String(result), expected[at]);
      assert.equal(single.machine.digest() === before, result instanceof Error);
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
        "ANALYZE",
        "/* */ analyze t",
        "DELETE FROM sqlite_stat1",
        "DROP TABLE [sqlite_stat1]",
        "VACUUM",
        "REINDEX",
        "PRAGMA optimize",
        "SELECT * FROM pragma_schema_version",
        "SELECT rootpage FROM 'SQLITE_MASTER'",
        "SELECT * FROM dbstat",
        "SELECT sqlite_version()",
        "EXPLAIN SELECT 1",
        "ATTACH ':memory:' AS other",
        "BEGIN",
        "COMMIT",
        "END",
        "SAVEPOINT s",
        "RELEASE entry",
        "INSERT OR ROLLBACK INTO t VALUES (1)",
        "CREATE TABLE u (a UNIQUE ON CONFLICT ROLLBACK)",
        "CREATE TRIGGER r AFTER INSERT ON t BEGIN SELECT RAISE(ROLLBACK, 'no'); END",
        "CREATE TABLE u (a REFERENCES t (a) DEFERRABLE INITIALLY /* */ DEFERRED)",
        "CREATE TEMP TABLE u (a)",
        'CREATE TABLE "temp".u (a)',
        "SELECT * FROM _flaredb_state",
        "CREATE VIRTUAL TABLE u USING fts5(a, content = t)",
        "CREATE VIRTUAL TABLE u USING \"FTS5\"(a, cont='')",
        "CREATE VIRTUAL TABLE u USING fts4(a, content=t)",
        "CREATE VIRTUAL TABLE u USING fts4(a)",
        "CREATE VIRTUAL TABLE u USING fts3",
      ]
    ) {
      assert.throws(() => replica.sql(sql), rejected(/not allowed/), sql);
      replica.restart({ migrations: [sql] });
      await assert.rejects(replica.migrate(), rejected(/not allowed/), sql);
    }
    assert.throws(() => create(`${TABLE} ANALYZE`), { code: "INVALID_CONFIG", message: /ANALYZE/ });
    assert.throws(() => replica.sql("DROP TABLE t"), rejected(/add a migration/));
    assert.throws(() => replica.sql("SELECT 1; SELECT 2"), rejected(/one SQL statement: found 2/));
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
    assert.throws(() => replica.sql("SELECT $1", 1), rejected(/not supported/));
    assert.throws(() => replica.sql("SELECT ?1", 1), rejected(/not supported/));
  }),
);

test(
  "SQL errors fail only their command, with SQLite's text",
  withReplicas((create) => {
    const replica = create(`${TABLE} CREATE VIRTUAL TABLE f USING fts5(content, columnsize=0)`);
    replica.sql("INSERT INTO f VALUES ('x')");
    for (
      const [sql, message] of [
        ["SELECT * FROM missing", /: no such table: missing$/],
        ["SELECT FROM", /syntax error$/],
        ["SELECT json('{')", /malformed JSON$/],
        ["SELECT zeroblob(2000000000)", /too big$/],
        ["SELECT timediff(1)", /wrong number of arguments/],
        ["INSERT INTO t (rowid) VALUES ('x')", /datatype mismatch$/],
        ["SELECT snippet(f, 9, '[', ']', '', 3) FROM f('x')", /out of range$/],
      ] as const
    ) assert.throws(() => replica.sql(sql), rejected(message), sql);
    replica.run((db) => {
      db.run("INSERT INTO t VALUES (1)");
      assert.throws(
        () => db.run("INSERT INTO t VALUES (1)"),
        (error) => error instanceof SqlError && error.errcode === 2067,
      );
    });
    assert.deepEqual(replica.machine.db.all("SELECT * FROM t"), [{ a: 1 }]);
  }),
);

test(
  "a write to an R*Tree that its statement is reading fails only its command",
  withReplicas((create) => {
    const replica = create("CREATE VIRTUAL TABLE r USING rtree(id, low, high)");
    const [, locked, rows] = replica.apply(
      (db) => db.run("INSERT INTO r VALUES (1, 1, 2), (2, 2, 3)"),
      (db) => db.run("UPDATE r SET high = (SELECT high FROM r WHERE low > 0) + 9"),
      (db) => db.all("SELECT high FROM r ORDER BY id"),
    );
    assert.match(String(locked), /rejected the command: database table is locked/);
    assert.deepEqual(rows, [{ high: 2 }, { high: 3 }]);
  }),
);

test(
  "an FTS5 setting that was rolled back does not stay in the connection",
  withReplicas(async (create) => {
    const schema = `CREATE VIRTUAL TABLE f USING fts5(a);
      INSERT INTO f VALUES ('a b'), ('c'), ('d')`;
    const setRank = "INSERT INTO f (f, rank) VALUES ('rank', 'bm25(10.0)')";
    const search: Work = (db) => {
      db.run("INSERT INTO f VALUES ('a a')");
      return db.all("SELECT rank FROM f('a')");
    };
    const failures: Work[] = [
      (db) => {
        db.run(setRank);
        throw new Error("changed my mind");
      },
      (db) => assert.throws(() => db.run(`${setRank}, ('unknown', 1)`)),
    ];
    const expected = create(schema);
    const ranks = [expected.run(search), expected.run(search)];
    for (const failure of failures) {
      const replica = create(schema);
      const [first, , second] = replica.apply(search, failure, search);
      assert.deepEqual([first, second], ranks);
      assert.equal(replica.machine.digest(), expected.machine.digest());
    }
    const migrated = create(schema, { migrations: [`${setRank}; SELECT * FROM missing`] });
    await assert.rejects(migrated.migrate(), rejected(/no such table/));
    assert.deepEqual(migrated.run(search), ranks[0]);
  }),
);

test(
  "a command sees no counters left by earlier statements",
  withReplicas((create) => {
    const replica = create(TABLE);
    const counts = replica.run((db) =>
      [
        "INSERT INTO t VALUES (1), (2) RETURNING a",
        "WITH x AS (SELECT 1) SELECT * FROM x",
        "WITH x AS (SELECT 1) REPLACE INTO t SELECT * FROM x",
        "UPDATE t SET a = 5 WHERE a = 4",
      ].map((sql) => db.run(sql))
    );
    assert.deepEqual(counts, [2, 0, 1, 0]);
    const caught: Work = (db) => assert.throws(() => db.run("INSERT INTO t VALUES (changes())"));
    assert.throws(() => replica.run(caught), rejected(/is not deterministic/));
    assert.deepEqual(replica.sql("SELECT count(*) FROM t"), [2]);
    for (const name of ["last_insert_rowid", "changes", "total_changes"]) {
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
        replica.machine.db.all("SELECT * FROM t WHERE date(a) = '2001-09-09'").length,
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
    const { db } = replica.machine;
    const insert = "INSERT INTO t VALUES (1)";
    for (const sql of [insert, "BEGIN", "ANALYZE"]) assert.throws(() => db.all(sql), /read-only/);
    const escaped = replica.run((db) => db) as SqlWriter;
    assert.throws(() => escaped.run(insert), /only during apply/);
    assert.throws(
      () => replica.run((db) => Promise.resolve(db.run(insert))),
      rejected(/synchronous/),
    );
    assert.throws(
      () => replica.run(() => db.all("SELECT 1")),
      rejected(/cannot be used during apply/),
    );
    assert.deepEqual(db.all("SELECT * FROM t"), []);
  }),
);

test(
  "a member with another SQLite build stops until it is declared compatible",
  withReplicas(async (create) => {
    const other = "3.40.0-00000000";
    const replica = create(TABLE);
    assert.match(replica.machine.build, /^3\.\d+\.\d+-[0-9a-f]{8}$/);
    const foreign = replica.encode((db) => db.run("REPLACE INTO t VALUES (1)"));
    foreign.set(new TextEncoder().encode(other), 1);
    const mismatch = { code: "STATE_MACHINE", message: /uses SQLite build 3\.40\.0-00000000/ };
    assert.throws(() => replica.apply(foreign), mismatch);
    replica.restart({ compatibleBuilds: [other] });
    replica.run(foreign);
    await assert.rejects(create(TABLE).machine.restore(replica.machine.snapshot(), 1), mismatch);
    assert.throws(() => replica.restart(), mismatch);
    replica.restart({ compatibleBuilds: [other] });
    const mixed = {
      read: () => Promise.resolve(),
      status: () => ({ machineRelease: { build: "" } }),
      propose: () => assert.fail("the build changed before all members had it"),
    };
    const unsupported = { code: "VERSION_UNSUPPORTED" };
    await assert.rejects(replica.machine.migrate(mixed, { timeoutMs: 0 }), unsupported);
    await replica.migrate();
    replica.restart();
    assert.equal(replica.run(foreign), 1, "a mismatched proposer does not stop the other members");
  }),
);

test(
  "a member with another initial schema stops at the first command",
  withReplicas((create) => {
    const entry = create(TABLE).encode(() => 1);
    assert.throws(() => create("CREATE TABLE t (a)").apply(entry), /the schema differs/);
  }),
);

test(
  "bootstrap can tell apart all schemas that would stop a member",
  withReplicas((create) => {
    assert.notEqual(create(TABLE).machine.digest(), create(`${TABLE} `).machine.digest());
  }),
);

test(
  "a member that has applied nothing can be restarted with the correct schema",
  withReplicas(async (create) => {
    const [source, replica] = [create(TABLE), create("CREATE TABLE t (a)")];
    source.sql("INSERT INTO t VALUES (1)");
    const restore = () => replica.machine.restore(source.machine.snapshot(), 1);
    await assert.rejects(restore(), /the schema differs/);
    replica.restart({ schema: TABLE });
    assert.equal(replica.machine.digest(), create(TABLE).machine.digest());
    await restore();
    assert.throws(() => replica.restart(), /the schema differs/);
    replica.restart({ schema: TABLE });
    assert.deepEqual(replica.sql("SELECT * FROM t"), [1]);
  }),
);
