import assert from "node:assert/strict";
import { test } from "node:test";
import { withReplicas } from "./support.ts";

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
      assert.deepEqual(replica.read("SELECT * FROM t").rows, [{ a: text, b: marked }]);
      assert.deepEqual(replica.sql("VALUES (? ->> 0)", JSON.stringify([text])), [text]);
      replica.sql("REPLACE INTO f (rowid, a) VALUES (1, ?)", text);
      assert.deepEqual(replica.sql("WITH x AS (SELECT a FROM f) SELECT * FROM x -- end"), [text]);
      const sql = `UPDATE t SET a = a RETURNING t.a c, /* , */ *, coalesce(NULL, ?) AS "x,", -- ,
        (SELECT a FROM f), *, rowid`;
      assert.deepEqual(replica.run([{ sql, args: [text] }])[0].values, [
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
    assert.deepEqual(replica.read("SELECT max(a), x'00' AS b FROM t").rows[0], {
      "max(a)": "3",
      b: Uint8Array.of(0),
    });
    assert.match(
      `${replica.read("EXPLAIN QUERY PLAN SELECT * FROM t").rows[0].detail}`,
      /SCAN t/,
    );
    const [, stored] = create(schema).run([
      "UPDATE t SET a = hex(randomblob(4))",
      "SELECT a FROM t",
    ]);
    for (
      const sql of [
        "SELECT hex(randomblob(4)) a FROM t",
        "DELETE FROM t RETURNING hex(randomblob(4)) a",
      ]
    ) {
      assert.deepEqual(create(schema).run(sql)[0].rows, stored.rows, sql);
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
    const join = "SELECT a.id, b.id FROM t a JOIN t b ON a.id < b.id";
    for (const result of [replica.read(join), replica.run(join)[0]]) {
      assert.throws(() => result.rows, /two result columns are named id: rename one with AS/);
      assert.deepEqual([result.columns, result.values], [["id", "id"], [[1, 2]]]);
    }
  }),
);
