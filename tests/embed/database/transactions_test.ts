import assert from "node:assert/strict";
import { AsyncLocalStorage } from "node:async_hooks";
import { test } from "node:test";
import type { SqlClient } from "../../../src/api/sqlite.ts";
import { settle } from "../../harness/manual_cluster.ts";
import { withResource } from "../../harness/with_resource.ts";
import { sqlCluster } from "./support.ts";

const BALANCES = "SELECT cents FROM accounts ORDER BY id";
const NOTES = "SELECT text FROM notes ORDER BY id";
const TRANSFER = "UPDATE accounts SET cents = cents + iif(id = 1, -1, 1)";

const balance = async (tx: SqlClient, id = 1) =>
  (await tx.get<{ cents: number }>("SELECT cents FROM accounts WHERE id = ?", id))!.cents;
const setBalance = (tx: SqlClient, cents: number, id = 1) =>
  tx.run("UPDATE accounts SET cents = ? WHERE id = ?", cents, id);
const note = (tx: SqlClient, text: string | number) =>
  tx.run("INSERT INTO notes (text) VALUES (?)", text);
const times = <Value>(length: number, run: () => Promise<Value>) =>
  Promise.all(Array.from({ length }, run));

test("a transaction sees its own writes, and rolls back on an exception", async () => {
  await withResource(await sqlCluster({ nodes: 1 }), async (sql) => {
    const failing = sql.db().transaction(async (tx) => {
      await setBalance(tx, 5);
      throw new Error(`inside ${await balance(tx)}, outside ${await balance(sql.db())}`);
    });
    await assert.rejects(failing, { message: "inside 5, outside 100" });
    assert.deepEqual(await sql.column(BALANCES), [100, 100]);
  });
});

test("a nested transaction or batch that fails undoes only its own writes", async () => {
  await withResource(await sqlCluster(), async (sql) => {
    const outcomes = await sql.db(2).transaction((tx) =>
      Promise.allSettled([
        note(tx, "a"),
        tx.transaction((nested) => note(nested, "b").then(() => note(tx, "a"))),
        note(tx, "c"),
        tx.batch(["DELETE FROM notes", { sql: "DELETE FROM accounts", changes: 1 }]),
        tx.transaction((nested) => nested.transaction((inner) => note(inner, "d"))),
      ])
    );
    const codes = outcomes.flatMap((it) => it.status === "rejected" ? it.reason.code : []);
    assert.deepEqual(codes, ["SQLITE_CONSTRAINT_UNIQUE", "UNEXPECTED_CHANGES"]);
    assert.deepEqual(await sql.column(NOTES), ["a", "c", "d"]);
  });
});

for (const waits of [false, true]) {
  test(`increments on all members lose no update${waits ? ", if they wait inside" : ""}`, async () => {
    await withResource(await sqlCluster(), async (sql) => {
      const results = await Promise.all(
        sql.all().map((db) =>
          times(10, () => {
            let attempts = 0;
            return db.transaction(async (tx) => {
              assert.ok(++attempts <= 4, "the transaction starves");
              const cents = await balance(tx);
              if (waits) await settle(3);
              await setBalance(tx, cents + 1);
              return cents;
            });
          })
        ),
      );
      assert.equal(new Set(results.flat()).size, 30);
      assert.deepEqual(await sql.column(BALANCES), [130, 100]);
    });
  });
}

test("transactions of one member do not conflict with each other", async () => {
  await withResource(await sqlCluster({ nodes: 1 }), async (sql) => {
    const db = sql.db().with({ retry: false });
    await times(20, () => db.transaction(async (tx) => setBalance(tx, await balance(tx) + 1)));
    assert.deepEqual(await sql.column(BALANCES), [120, 100]);
  });
});

test("write skew is impossible", async () => {
  await withResource(await sqlCluster(), async (sql) => {
    await Promise.all([1, 2].map((id) =>
      sql.db(id + 1).transaction(async (tx) => {
        if (await balance(tx, 3 - id) > 0) await setBalance(tx, 0, id);
      })
    ));
    assert.deepEqual(await sql.column("SELECT sum(cents) FROM accounts"), [100]);
  });
});

test("a transaction is not starved by statements on its row", async () => {
  await withResource(await sqlCluster(), async (sql) => {
    let [isDone, count] = [false, 0];
    const writers = [0, 1, 2, 3, 4, 5].map(async (offset) => {
      await settle(offset);
      for (; !isDone && count < 2_000; count++) {
        await sql.db().run("UPDATE accounts SET cents = cents + 1 WHERE id = 1");
      }
    });
    await sql.db(2).transaction(async (tx) => setBalance(tx, await balance(tx) + 10_000));
    isDone = true;
    await Promise.all(writers);
    assert.ok(count < 2_000);
    assert.equal(await balance(sql.db()), 10_100 + count);
  });
});

test("a function never sees a mix of two states, even if it catches the conflict", async () => {
  await withResource(await sqlCluster({ nodes: 1 }), async (sql) => {
    const seen: unknown[] = [];
    await sql.db().transaction(async (tx) => {
      const first = await balance(tx, 1);
      await note(tx, first);
      if (seen.length === 0) await sql.db().run(TRANSFER);
      seen.push(await balance(tx, 2).then((second) => first + second, (error) => error.code));
    });
    assert.deepEqual(seen, ["CONFLICT", 200]);
    assert.deepEqual(await sql.column(NOTES), [99]);
  });
});

test("a waiting function continues after writes that it did not read", async () => {
  await withResource(await sqlCluster({ nodes: 1 }), async (sql) => {
    await sql.db().transaction(async (tx) => {
      await setBalance(tx, await balance(tx) + 1);
      await setBalance(sql.db(), 7, 2);
      await setBalance(tx, await balance(tx) + 1);
    }, { retry: false });
    assert.deepEqual(await sql.column(BALANCES), [102, 7]);
  });
});

test("a generated ID causes a conflict only if the function has read it", async () => {
  await withResource(await sqlCluster({ nodes: 1 }), async (sql) => {
    const db = sql.db().with({ retry: false });
    const unread = await db.transaction(async (tx) => {
      const result = await note(tx, "b");
      await note(db, "a");
      return result;
    });
    assert.equal(unread.lastInsertRowid, 2);
    const reading = db.transaction(async (tx) => {
      const { lastInsertRowid } = await note(tx, "d");
      await note(db, "c");
      return lastInsertRowid;
    });
    await assert.rejects(reading, { code: "CONFLICT", mayHaveTakenEffect: false });
    assert.deepEqual(await sql.column(NOTES), ["a", "b", "c"]);
  });
});

test("no result or exception rests on a write that then fails to commit", async () => {
  await withResource(await sqlCluster({ nodes: 1 }), async (sql) => {
    const seen: number[] = [];
    const read = async (tx: SqlClient) => seen[seen.push(await balance(tx)) - 1];
    const [, result] = await Promise.all([
      assert.rejects(sql.db().transaction((tx) => setBalance(tx, 0), { term: 99 }), {
        code: "FENCED",
      }),
      sql.db().transaction(read),
      assert.rejects(
        sql.db().transaction(async (tx) => Promise.reject(new Error(`${await read(tx)}`))),
        {
          message: "100",
        },
      ),
    ]);
    assert.deepEqual([result, seen], [100, [0, 0, 100, 100]]);
  });
});

test("an isolated member delivers no result of a transaction", async () => {
  await withResource(await sqlCluster(), async (sql) => {
    sql.cluster.isolate(3);
    const stale = sql.db(3).transaction(balance, { timeoutMs: 500 });
    await assert.rejects(sql.cluster.complete(stale), { code: "TIMED_OUT" });
  });
});

for (const readOnly of [true, false]) {
  test(`a transaction that only reads writes no entry, with readOnly ${readOnly}`, async () => {
    await withResource(await sqlCluster({ nodes: 1 }), async (sql) => {
      const db = sql.db();
      const { index } = await db.node.read();
      let attempts = 0;
      const total = await db.transaction(async (tx) => {
        attempts++;
        const first = await balance(tx, 1);
        await db.run(TRANSFER);
        return first + await balance(tx, 2);
      }, { readOnly });
      assert.deepEqual([total, attempts], [200, readOnly ? 1 : 2]);
      assert.equal((await db.node.read()).index, index + attempts);
    });
  });
}

test("a read-only transaction runs again if a snapshot revokes its view", async () => {
  await withResource(await sqlCluster({ nodes: 1 }), async (sql) => {
    let attempts = 0;
    const balances = await sql.db().transaction(async (tx) => {
      const first = await balance(tx, 1);
      if (attempts++ === 0) await sql.db().run(TRANSFER);
      await Array.fromAsync(sql.machines.get(1)!.snapshot());
      return [first, await balance(tx, 2)];
    }, { readOnly: true });
    assert.deepEqual([balances, attempts], [[99, 101], 2]);
  });
});

test("only a transaction that writes needs deterministic queries", async () => {
  await withResource(await sqlCluster({ nodes: 1 }), async (sql) => {
    const read = (tx: SqlClient) => tx.get("SELECT total_changes() >= 0 AS n");
    assert.deepEqual(await sql.db().transaction(read), { n: 1 });
    const writing = sql.db().transaction((tx) =>
      read(tx).catch(() => {}).then(() => note(tx, "a"))
    );
    await assert.rejects(writing, { code: "NOT_REPLICABLE" });
    assert.deepEqual(await sql.column(NOTES), []);
  });
});

test("the time and random values that a function saw are those that commit", async () => {
  await withResource(await sqlCluster(), async (sql) => {
    const { values } = await sql.db(2).transaction(async (tx) => {
      const result = await tx.run(
        "INSERT INTO notes (text) VALUES (randomblob(8)), (unixepoch('subsec')) RETURNING text",
      );
      await sql.cluster.ticks(3);
      return result;
    }, { retry: false });
    assert.deepEqual(await sql.column(NOTES, 3), values.flat());
  });
});

test("a transaction that still conflicts at its deadline fails with a retryable error", async () => {
  await withResource(await sqlCluster({ nodes: 1 }), async (sql) => {
    const doomed = sql.db().transaction(async (tx) => {
      await note(tx, await balance(tx));
      await sql.db().run("UPDATE accounts SET cents = cents + 1");
    }, { timeoutMs: 500 });
    await assert.rejects(sql.cluster.complete(doomed), {
      code: "CONFLICT",
      mayHaveTakenEffect: false,
    });
    assert.deepEqual(await sql.column(NOTES), []);
  });
});

test("a function that never ends is rolled back at its deadline", async () => {
  await withResource(await sqlCluster({ nodes: 1 }), async (sql) => {
    const stuck = sql.db().transaction((tx) => note(tx, "a").then(() => new Promise(() => {})), {
      timeoutMs: 500,
    });
    await assert.rejects(sql.cluster.complete(stuck), {
      code: "TIMED_OUT",
      mayHaveTakenEffect: false,
    });
    assert.deepEqual(await sql.column(NOTES), []);
  });
});

test("retry() repeats a transaction that cannot repeat itself, in its caller's context", async () => {
  await withResource(await sqlCluster({ nodes: 1 }), async (sql) => {
    const context = new AsyncLocalStorage<string>();
    const seen: unknown[] = [];
    const attempt = () =>
      sql.db().transaction(async (tx) => {
        await note(tx, await balance(tx));
        if (seen.push(context.getStore()) === 1) await sql.db().run(TRANSFER);
      }, { retry: false });
    await context.run("request", () => sql.db().retry(attempt));
    assert.deepEqual([seen, await sql.column(NOTES)], [["request", "request"], [99]]);
  });
});

test("a transaction can change the schema, and wait in between", async () => {
  await withResource(await sqlCluster(), async (sql) => {
    await sql.db(2).transaction(async (tx) => {
      await note(tx, "a");
      await tx.run("ALTER TABLE notes ADD COLUMN color");
      await sql.db().run(TRANSFER);
      await tx.run("UPDATE notes SET color = 'red'");
    }, { retry: false });
    assert.deepEqual(await sql.db(3).all("SELECT * FROM notes"), [{
      id: 1,
      text: "a",
      color: "red",
    }]);
  });
});

test("a statement after the end of its transaction is rejected", async () => {
  await withResource(await sqlCluster({ nodes: 1 }), async (sql) => {
    const leaked = await sql.db().transaction((tx) => tx);
    await assert.rejects(note(leaked, "a"), { code: "SQLITE_MISUSE" });
  });
});

test("a statement that waits for one nested transaction is not undone with the next", async () => {
  await withResource(await sqlCluster({ nodes: 1 }), async (sql) => {
    const delays = [...Array(40).keys()];
    for (const microtasks of delays) {
      await sql.db().transaction((tx) =>
        Promise.allSettled([
          balance(tx).then(async () => {
            for (let left = microtasks; left > 0; left--) await undefined;
            await tx.transaction(() => Promise.reject(new Error("undone")));
          }),
          tx.transaction(balance),
          note(tx, microtasks),
        ])
      );
    }
    assert.deepEqual(await sql.column(NOTES), delays);
  });
});

test("a conflict is no unhandled rejection of statements that are awaited one by one", async () => {
  await withResource(await sqlCluster({ nodes: 1 }), async (sql) => {
    await sql.db().transaction(async (tx) => {
      const cents = await balance(tx);
      if (cents === 100) await setBalance(sql.db(), 7);
      const pending = [
        tx.run(NOTES),
        note(tx, cents),
        tx.get(NOTES),
        tx.all(NOTES),
        tx.batch([NOTES]),
        tx.transaction(balance),
      ];
      for (const result of pending) await result;
    });
    assert.deepEqual(await sql.column(NOTES), [7]);
  });
});
