import assert from "node:assert/strict";
import { test } from "node:test";
import { rejected, withReplicas } from "./support.ts";

const TEXTS = ["head\0tail", "\0", "\ufeffé\0😀", "\x01", "\x0161", ""];

test(
  "text is read whole, whatever produced its U+0000",
  withReplicas((create) => {
    const replica = create(
      "CREATE TABLE t (a, b AS (a || '!')); CREATE VIRTUAL TABLE f USING fts5(a)",
    );
    for (const text of TEXTS) {
      const marked = `${text}!`;
      assert.deepEqual(replica.sql("REPLACE INTO t (rowid, a) VALUES (1, ?) RETURNING *", text), [
        text,
        marked,
      ]);
      assert.deepEqual(replica.machine.db.all("SELECT * FROM t"), [{ a: text, b: marked }]);
      assert.deepEqual(replica.sql("VALUES (? ->> 0)", JSON.stringify([text])), [text]);
      replica.sql("REPLACE INTO f (rowid, a) VALUES (1, ?)", text);
      assert.deepEqual(replica.sql("WITH x AS (SELECT a FROM f) SELECT * FROM x -- end"), [text]);
      const sql = `UPDATE t SET a = a RETURNING t.a c, /* , */ *, coalesce(NULL, ?) AS "x,", -- ,
        (SELECT a FROM f), *, rowid`;
      assert.deepEqual(replica.run((db) => db.raw(sql, text).rows), [
        [text, text, marked, text, text, text, marked, 1],
      ]);
    }
  }),
);

test(
  "results keep their order, types and names, and each expression is evaluated once",
  withReplicas((create) => {
    const schema =
      "CREATE TABLE t (a TEXT, c REAL); INSERT INTO t VALUES ('2', 2), ('3', 3), ('1', 1)";
    const replica = create(schema);
    assert.deepEqual(replica.sql("SELECT a FROM t ORDER BY c DESC"), ["3", "2", "1"]);
    assert.deepEqual(replica.sql("SELECT a FROM t UNION ALL SELECT 5 ORDER BY 1"), [
      5,
      "1",
      "2",
      "3",
    ]);
    assert.deepEqual(replica.sql("UPDATE t SET c = c + 1 RETURNING c + 1"), [4, 5, 3]);
    assert.deepEqual(replica.machine.db.get("SELECT max(a), x'00' AS b FROM t"), {
      "max(a)": "3",
      b: Uint8Array.of(0),
    });
    assert.match(
      `${replica.machine.db.get("EXPLAIN QUERY PLAN SELECT * FROM t")!.detail}`,
      /SCAN t/,
    );
    const stored = create(schema).run((db) => {
      db.run("UPDATE t SET a = hex(randomblob(4))");
      return db.all("SELECT a FROM t");
    });
    for (
      const sql of [
        "SELECT hex(randomblob(4)) a FROM t",
        "DELETE FROM t RETURNING hex(randomblob(4)) a",
      ]
    ) {
      assert.deepEqual(create(schema).run((db) => db.all(sql)), stored, sql);
    }
  }),
);

test(
  "digest() covers text after U+0000",
  withReplicas((create) => {
    const replica = create("CREATE TABLE t (a); INSERT INTO t VALUES (NULL)");
    const values = [...TEXTS, "head\0other", "head", "\x0100", Uint8Array.of(0)];
    const digests = values.map((value) => {
      replica.sql("UPDATE t SET a = ?", value);
      return replica.machine.digest();
    });
    assert.equal(new Set(digests).size, values.length);
  }),
);

test(
  "result columns with the same name are available only as arrays",
  withReplicas((create) => {
    const replica = create("CREATE TABLE t (id); INSERT INTO t VALUES (1), (2)");
    const { db } = replica.machine;
    const join = "SELECT a.id, b.id FROM t a JOIN t b ON a.id < b.id";
    const message = /two result columns are named id: rename one with AS, or use raw\(\)/;
    assert.throws(() => db.get(join), message);
    assert.throws(() => replica.sql(join), rejected(message));
    replica.run((db) => assert.throws(() => db.all("DELETE FROM t RETURNING id, id"), message));
    for (const result of [db.raw(join), replica.run((db) => db.raw(join))]) {
      assert.deepEqual(result, { columns: ["id", "id"], rows: [[1, 2]] });
    }
  }),
);

test(
  "a command that returns a query that has not run is rejected",
  withReplicas((create) => {
    const replica = create("CREATE TABLE t (a)");
    for (const lazy of [{ then: assert.fail }, { execute: assert.fail }]) {
      assert.throws(
        () => replica.run((db) => (db.run("INSERT INTO t VALUES (1)"), lazy)),
        rejected(/has not run: run it first/),
      );
    }
    assert.deepEqual(replica.sql('SELECT count(*) AS "then" FROM t'), [0]);
  }),
);
