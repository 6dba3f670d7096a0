/** An error in a statement or parameter fails only its own entry. */

import assert from "node:assert/strict";
import { test } from "node:test";
import { rejected, resultsOf, summaryOf, withReplicas } from "./support.ts";

const COUNT = "WITH c (n) AS (SELECT 1 UNION SELECT n + 1 FROM c WHERE n < 3) SELECT n FROM c";

test(
  "a deferred foreign key is checked at the end of each entry",
  withReplicas(async (create) => {
    const replica = create(`CREATE TABLE p (id INTEGER PRIMARY KEY);
      CREATE TABLE c (p REFERENCES p DEFERRABLE INITIALLY DEFERRED)`);
    const failed = "FOREIGN KEY constraint failed";
    const verdicts = replica.apply(
      ["INSERT INTO c VALUES (1)", "INSERT INTO p VALUES (1)"],
      "INSERT INTO c VALUES (2)",
      "INSERT INTO p VALUES (2)",
      "DELETE FROM p",
      "SELECT * FROM c",
    );
    assert.deepEqual(verdicts.map(summaryOf), ["", failed, "", failed, "1"]);
    for (const first of ["SELECT * FROM missing", "CREATE TABLE u (a)"]) {
      assert.equal(summaryOf((await replica.transact(first, "DELETE FROM p")).verdict), failed);
    }
  }),
);

test(
  "a ROLLBACK conflict clause undoes its own entry, even if the error is caught, and no other",
  withReplicas(async (create) => {
    const replica = create(`CREATE TABLE t (a UNIQUE ON CONFLICT ROLLBACK);
      CREATE TRIGGER r BEFORE DELETE ON t BEGIN SELECT RAISE(ROLLBACK, 'no'); END`);
    const insert = (value: number) => `INSERT INTO t VALUES (${value})`;
    const verdicts = replica.apply(insert(1), [insert(2), insert(1)], insert(3), "DELETE FROM t");
    assert.deepEqual(verdicts.map(summaryOf), ["", "UNIQUE constraint failed: t.a", "", "no"]);
    for (const first of [insert(4), "CREATE TABLE u (a)"]) {
      const { verdict } = await replica.transact(first, "DELETE FROM t", insert(5));
      assert.equal(summaryOf(verdict), "no");
    }
    await assert.rejects(replica.migrate(insert(6), insert(1)), rejected(/UNIQUE/));
    replica.restart();
    assert.equal(replica.machine.lastApplied(), 7);
    assert.deepEqual(replica.sql("SELECT * FROM t"), [1, 3]);
  }),
);

test(
  "a full-text index that is out of sync fails the same entries in any batching, until it is rebuilt",
  withReplicas((create) => {
    const schema = `CREATE TABLE t (a); INSERT INTO t VALUES ('x');
      CREATE VIRTUAL TABLE f USING fts5(a, content = t)`;
    const entries = [
      "INSERT INTO f (f, rowid, a) VALUES ('delete', 1, 'x')",
      "INSERT INTO f (rowid, a) VALUES (5, 'y')",
      "SELECT a FROM f('y')",
      "INSERT INTO f (f, rank) VALUES ('integrity-check', 1)",
      "INSERT INTO t VALUES ('y')",
    ];
    const [batched, single] = [create(schema), create(schema)];
    const verdicts = batched.apply(...entries);
    assert.deepEqual(entries.flatMap((entry) => single.apply(entry)), verdicts);
    assert.equal(single.machine.digest(), batched.machine.digest());
    const code = "SQLITE_CORRUPT_VTAB";
    for (const at of [0, 2, 3]) {
      assert.throws(() => resultsOf(verdicts[at]), { code, message: /rebuild/ });
    }
    assert.throws(() => single.read(entries[2]), { code });
    single.sql("INSERT INTO f (f) VALUES ('rebuild')");
    assert.deepEqual(single.sql(entries[2]), ["y"]);
    assert.throws(
      () => single.sql("INSERT INTO f (f, rank) VALUES ('crisismerge', 65)"),
      rejected(/at most 64/),
    );
  }),
);

test(
  "the results of an entry are limited in size",
  withReplicas((create) => {
    const replica = create("CREATE TABLE t (a)");
    const tooBig = { code: "SQLITE_TOOBIG", message: /limited to 67108864 bytes/ };
    assert.throws(() => replica.run("INSERT INTO t VALUES (1) RETURNING zeroblob(7e7)"), tooBig);
    assert.throws(() => replica.run(["SELECT zeroblob(1e6)", "SELECT zeroblob(67e6)"]), tooBig);
    assert.deepEqual(replica.sql("SELECT count(*) FROM t"), [0]);
  }),
);

test(
  "long literals, names and comments are single tokens",
  withReplicas((create) => {
    const length = 1_000_000;
    const sql = `SELECT /*${"*;".repeat(length)}*/ length('${";''".repeat(length)}'), ? AS ${
      "a".repeat(length)
    }`;
    assert.deepEqual(create("").sql(sql, 1), [2 * length, 1]);
  }),
);

test(
  "recursion is opt-in, also through views, triggers and foreign keys",
  withReplicas((create) => {
    const replica = create(`CREATE TABLE p (id PRIMARY KEY);
      CREATE TABLE t (a REFERENCES p ON DELETE CASCADE, total);
      CREATE VIEW v AS ${COUNT}; CREATE VIEW w AS SELECT * FROM v;
      CREATE VIRTUAL TABLE f USING fts5(n, content = w, content_rowid = n);
      CREATE TRIGGER r AFTER DELETE ON t BEGIN SELECT * FROM w; END`);
    for (
      const sql of [
        COUNT,
        COUNT.replace("FROM c", "FROM (SELECT 1), ('c')"),
        "SELECT 1 IN main.w",
        "DELETE FROM t",
        "DELETE FROM p",
        "REPLACE INTO p VALUES (1)",
        "INSERT INTO f (f) VALUES ('rebuild')",
      ]
    ) {
      replica.run({ statements: [{ sql, args: [] }], allowsRecursion: true });
      assert.throws(() => replica.sql(sql), rejected(/recursiveWrites/), sql);
    }
    replica.run([
      "INSERT INTO t VALUES (1, 'v')",
      "WITH total AS (SELECT a, total FROM t ORDER BY a, total) SELECT * FROM total",
      "WITH a AS (SELECT 1 IS DISTINCT FROM a FROM t) SELECT * FROM a",
      "WITH RECURSIVE t AS (SELECT * FROM main.t) SELECT * FROM t",
    ]);
  }),
);

test(
  "a write can search, but only a read can rank or see the cursor ID",
  withReplicas((create) => {
    const replica = create(`CREATE VIRTUAL TABLE f USING fts5(a); INSERT INTO f VALUES ('x');
      CREATE TABLE t (rank); CREATE VIEW best AS SELECT a FROM f('x') ORDER BY rank`);
    for (
      const sql of [
        "SELECT bm25(f) FROM f('x')",
        "SELECT g.rank FROM f(lower('x')) AS g",
        "SELECT * FROM best",
        "SELECT f.f FROM f",
        "SELECT hex(f) FROM f",
      ]
    ) {
      assert.throws(() => replica.sql(sql), { code: "NOT_REPLICABLE" }, sql);
      assert.equal(replica.read(sql).rows.length, 1);
    }
    replica.run([
      "SELECT t.rank, 'rank', rank() OVER () FROM t, f('x')",
      "UPDATE t SET rank = 1",
      "INSERT INTO f SELECT highlight(f.f, 0, '[', ']') FROM main.f WHERE f MATCH 'x'",
      "UPDATE f SET a = f.a WHERE f = 'x'",
      "INSERT INTO f (f, rank) VALUES ('rank', 'bm25(2.0)')",
    ]);
  }),
);
