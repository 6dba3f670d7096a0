import assert from "node:assert/strict";
import { test } from "node:test";
import { settle } from "../../harness/manual_cluster.ts";
import { withResource } from "../../harness/with_resource.ts";
import { BANK, sqlCluster } from "./support.ts";

const NO_EFFECT = { mayHaveTakenEffect: false };

test("a write on any member returns its rows, changes and rowid", async () => {
  await withResource(await sqlCluster(), async (sql) => {
    for (const id of [1, 2, 3]) {
      const result = await sql.db(id).run(
        "INSERT INTO notes (text) VALUES (?) RETURNING *",
        `n${id}`,
      );
      assert.deepEqual(result.rows, [{ id, text: `n${id}` }]);
      assert.deepEqual([result.changes, result.lastInsertRowid], [1, id]);
    }
    const update = await sql.db(2).run("UPDATE accounts SET cents = 0");
    assert.deepEqual([update.changes, update.lastInsertRowid], [2, 0]);
  });
});

test("parameters are bound by position, number or name", async () => {
  await withResource(await sqlCluster({ nodes: 1 }), async (sql) => {
    const db = sql.db();
    assert.deepEqual((await db.run("SELECT ?2, ?1, ?2, ?", "a", "b", "c")).values, [[..."babc"]]);
    const named = await db.run("SELECT :a, @b, $c, :a, ':a' -- :d", { a: 1, "@b": 2, c: 3 });
    assert.deepEqual(named.values, [[1, 2, 3, 1, ":a"]]);
    await assert.rejects(db.run("SELECT :a", { b: 1 }), { code: "SQLITE_RANGE", message: /:a/ });
    await assert.rejects(db.run("SELECT ?, ?", 1), { code: "SQLITE_RANGE" });
    for (const value of [undefined, NaN, new Date(0), 2n ** 63n, [1]]) {
      await assert.rejects(db.run("SELECT ?", value as never), { code: "SQLITE_MISMATCH" });
    }
  });
});

test("every type of value reaches the other members unchanged", async () => {
  await withResource(await sqlCluster(), async (sql) => {
    const numbers = [0, -1, 0.5, Infinity, 1e300, -(2n ** 63n)];
    const values = [null, ...numbers, "", "\ufeffa\0b", new Uint8Array(), Uint8Array.of(0, 255)];
    await sql.db().batch(
      values.map((it) => ({ sql: "INSERT INTO notes (text) VALUES (?)", args: [it] })),
    );
    assert.deepEqual(await sql.column("SELECT text FROM notes ORDER BY id", 3), values);
  });
});

test("a batch has no effect if a statement fails or changes another number of rows", async () => {
  await withResource(await sqlCluster({ nodes: 1 }), async (sql) => {
    const credit = "UPDATE accounts SET cents = cents + 500 WHERE id = 2";
    const debit = "UPDATE accounts SET cents = cents - 500 WHERE id = 1";
    await assert.rejects(sql.db().batch([credit, debit]), {
      code: "SQLITE_CONSTRAINT_CHECK",
      ...NO_EFFECT,
    });
    await assert.rejects(
      sql.db().batch([credit, { sql: `${debit} AND cents >= 500`, changes: 1 }]),
      {
        code: "UNEXPECTED_CHANGES",
        message: "statement 2 must change 1 rows, but it changed 0",
      },
    );
    assert.deepEqual(await sql.column("SELECT cents FROM accounts"), [100, 100]);
  });
});

test("last_insert_rowid() sees only the inserts of its own batch", async () => {
  await withResource(await sqlCluster({ nodes: 1 }), async (sql) => {
    const insert = "INSERT INTO notes (text) VALUES (last_insert_rowid())";
    await sql.db().run("INSERT INTO accounts VALUES (7, 0)");
    await sql.db().batch([insert, insert]);
    assert.deepEqual(await sql.column("SELECT text FROM notes ORDER BY id"), [0, 1]);
  });
});

test("an oversized write gets a clear error, and the cluster goes on", async () => {
  await withResource(await sqlCluster({ nodes: 1 }), async (sql) => {
    const args = Array(40_000).fill(1);
    const many = { sql: `INSERT INTO notes (text) VALUES ${args.map(() => "(?)")}`, args };
    await assert.rejects(sql.db().run(many), {
      code: "SQLITE_TOOBIG",
      message: /32766 parameters/,
    });
    const large = { sql: "INSERT INTO notes (text) VALUES (?)", args: [new Uint8Array(2 << 20)] };
    const expected = { code: "SQLITE_TOOBIG", message: /commandBytesMax/, ...NO_EFFECT };
    await assert.rejects(sql.db().run(large), expected);
    await assert.rejects(sql.db().transaction((tx) => tx.run(large)), expected);
    assert.equal((await sql.db().run("DELETE FROM accounts")).changes, 2);
  });
});

test("a recursive write needs an option, with or without the keyword", async () => {
  await withResource(await sqlCluster({ nodes: 1 }), async (sql) => {
    const body = "n(i) AS (SELECT 1 UNION SELECT i + 1 FROM n WHERE i < 3) " +
      "INSERT INTO notes (text) SELECT i FROM n";
    for (const start of ["WITH", "WITH RECURSIVE"]) {
      await assert.rejects(sql.db().run(`${start} ${body}`), { message: /recursiveWrites/ });
    }
    assert.equal((await sql.db().with({ recursiveWrites: true }).run(`WITH ${body}`)).changes, 3);
  });
});

test("an isolated member serves local reads, but no linearizable ones", async () => {
  await withResource(await sqlCluster(), async (sql) => {
    sql.cluster.isolate(3);
    await sql.cluster.complete(sql.db().run("DELETE FROM accounts"));
    const query = "SELECT count(*) AS n FROM accounts";
    assert.deepEqual(await sql.db(3).with({ consistency: "local" }).get(query), { n: 2 });
    const read = sql.db(3).with({ timeoutMs: 500 }).get(query);
    await assert.rejects(sql.cluster.complete(read), { code: "TIMED_OUT" });
  });
});

test("a write whose replies are lost takes effect once, and returns its rows", async () => {
  await withResource(await sqlCluster(), async (sql) => {
    const increment = "UPDATE accounts SET cents = cents + 1 WHERE id = 1 RETURNING cents";
    await sql.db(3).run(increment);
    sql.cluster.network.cut(1, 3);
    const write = sql.db(3).get(increment);
    await sql.cluster.ticks(50);
    assert.deepEqual(await sql.column("SELECT cents FROM accounts"), [102, 100]);
    sql.cluster.network.heal();
    assert.deepEqual(await sql.cluster.complete(write), { cents: 102 });
    assert.deepEqual(await sql.column("SELECT cents FROM accounts"), [102, 100]);
  });
});

test("more concurrent writes than a session allows all succeed, in order", async () => {
  await withResource(await sqlCluster({ nodes: 1 }), async (sql) => {
    const db = sql.db();
    const insert = (_: unknown, at: number) =>
      db.run("INSERT INTO notes (text) VALUES (?)", at + 1);
    await Promise.all(Array.from({ length: 4_200 }, insert));
    assert.deepEqual(await sql.column("SELECT count(*) FROM notes WHERE id = text"), [4_200]);
  });
});

test("an idle database closes its session, and opens another for the next write", async () => {
  await withResource(await sqlCluster({ nodes: 1 }), async (sql) => {
    assert.equal(sql.db().node.status().sessions, 1);
    sql.cluster.clock.advance(30_000);
    await settle();
    assert.equal(sql.db().node.status().sessions, 0);
    assert.equal((await sql.db().run("DELETE FROM accounts")).changes, 2);
  });
});

test("a write with a former leader's term is fenced", async () => {
  await withResource(await sqlCluster(), async (sql) => {
    const fenced = sql.db().with({ term: sql.db().node.status().term });
    await fenced.run("DELETE FROM accounts WHERE id = 1");
    await sql.cluster.complete(fenced.node.transferLeader(2));
    const expected = { code: "FENCED", ...NO_EFFECT };
    await assert.rejects(fenced.run("DELETE FROM accounts"), expected);
    await assert.rejects(fenced.transaction((tx) => tx.run("DELETE FROM accounts")), expected);
    assert.deepEqual(await sql.column("SELECT id FROM accounts"), [2]);
  });
});

test("the change feed names the tables that changed, including through a foreign key", async () => {
  const schema = `${BANK}; CREATE TABLE cards (account REFERENCES accounts ON DELETE CASCADE);
    INSERT INTO cards VALUES (2)`;
  await withResource(await sqlCluster({ schema }), async (sql) => {
    const changes = sql.db(2).changes();
    await assert.rejects(sql.db().batch(["INSERT INTO notes VALUES (1, 1)", "SELECT missing"]));
    for (const id of [0, 1, 2]) await sql.db().run("DELETE FROM accounts WHERE id = ?", id);
    await sql.db().run("DROP TABLE notes");
    await sql.db(2).node.read();
    for (const tables of [["accounts"], ["accounts", "cards"], ["sqlite_schema"]]) {
      assert.deepEqual((await changes.next()).value.tables, tables);
    }
  });
});

test("a background query sees acknowledged writes", async () => {
  await withResource(await sqlCluster({ nodes: 1 }), async (sql) => {
    await sql.db().run("DELETE FROM accounts WHERE id = 1");
    const background = sql.db().with({ background: true });
    assert.deepEqual(await background.all("SELECT id FROM accounts"), [{ id: 2 }]);
    await assert.rejects(background.all("SELECT missing"), { code: "SQLITE_ERROR" });
  });
});

test("with() keeps an option that is undefined, and rejects one of the wrong type", async () => {
  await withResource(await sqlCluster({ nodes: 1 }), async ({ db }) => {
    const fenced = db().with({ term: 99 }).with({ term: undefined });
    await assert.rejects(fenced.run("DELETE FROM accounts"), { code: "FENCED" });
    for (const options of [{ recursiveWrites: "false" }, { signal: new AbortController() }]) {
      assert.throws(() => db().with(options as never), { name: "ConfigError" });
    }
  });
});

test("a result can be copied and compared", async () =>
  withResource(await sqlCluster({ nodes: 1 }), async ({ db }) => {
    const statements = ["UPDATE accounts SET cents = 1", "SELECT 7 AS a"];
    const expected = [
      { rows: [], columns: [], values: [], changes: 2, lastInsertRowid: 0 },
      { rows: [{ a: 7 }], columns: ["a"], values: [[7]], changes: 0, lastInsertRowid: 0 },
    ];
    const direct = await db().batch(statements);
    for (const results of [direct, await db().transaction((tx) => tx.batch(statements))]) {
      assert.deepEqual(results.map((result) => ({ ...result })), expected);
      assert.notDeepEqual(results[0], results[1]);
    }
  }));
