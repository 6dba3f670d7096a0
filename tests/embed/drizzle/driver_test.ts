/** Tests the driver on Drizzle 0.45. `deno task build:npm` also runs it on 1.0. */
import assert from "node:assert/strict";
import { Buffer } from "node:buffer";
import { test } from "node:test";
import { eq, sql, TransactionRollbackError } from "drizzle-orm";
import { comments, posts, users } from "../../../examples/query_builders/schema.ts";
import { drizzle } from "../../../src/api/drizzle.ts";
import { integrationTest } from "../../harness/tiers.ts";
import { causedBy, withDrizzle } from "./support.ts";

test(
  "Drizzle writes, joins and runs relational and raw queries, alone and in a batch",
  withDrizzle(async ({ orm, db }) => {
    const user = { id: 1, name: "a\0da", invitedBy: null, avatar: Buffer.of(0, 1) };
    const post = { id: 70, author: 1, title: "hello" };
    assert.deepEqual(await orm(2).insert(users).values(user).returning(), [user]);
    const { changes, lastInsertRowid } = await orm(2).insert(posts).values(post);
    assert.deepEqual([changes, lastInsertRowid], [1, 70]);
    const reader = drizzle(db(3).with({ readOnly: true }));
    const queries = [
      reader.select().from(users).innerJoin(posts, eq(posts.author, users.id)),
      orm().query.users.findMany({ columns: { id: true }, with: { posts: true } }),
      orm().query.posts.findFirst(),
      orm().query.comments.findFirst(),
      reader.all(sql`SELECT * FROM ${posts}`),
      reader.get(sql`SELECT * FROM ${posts}`),
      reader.get(sql`SELECT * FROM ${comments}`),
      reader.values(sql`SELECT id, id FROM ${posts}`),
    ] as const;
    const expected = [
      [{ users: user, posts: post }],
      [{ id: 1, posts: [post] }],
      post,
      undefined,
      [post],
      post,
      undefined,
      [[70, 70]],
    ];
    assert.deepEqual(await Promise.all(queries), expected);
    assert.deepEqual(await reader.batch(queries), expected);
    await assert.rejects(reader.delete(posts).run(), causedBy("SQLITE_READONLY"));
    await assert.rejects(orm().batch([orm().delete(posts), orm().insert(users).values(user)]), {
      code: "SQLITE_CONSTRAINT_PRIMARYKEY",
    });
    assert.equal(await reader.$count(posts), 1);
  }),
);

integrationTest(
  "transactions nest, roll back and run prepared statements",
  withDrizzle(async ({ orm, column }) => {
    await orm(2).transaction(async (tx) => {
      const insert = tx.insert(users).values({ name: sql.placeholder("name") }).prepare();
      await insert.run({ name: "ada" });
      await assert.rejects(
        tx.transaction(async (nested) => {
          await insert.run({ name: "undone" });
          assert.equal((await nested.query.users.findMany()).length, 2);
          nested.rollback();
        }),
        TransactionRollbackError,
      );
      await tx.transaction((nested) => nested.insert(users).values({ name: "bob" }));
    });
    await assert.rejects(
      orm().transaction(async (tx) => {
        await tx.delete(users);
        tx.rollback();
      }),
      TransactionRollbackError,
    );
    assert.deepEqual(await column("SELECT name FROM users ORDER BY id", 3), ["ada", "bob"]);
  }),
);

integrationTest(
  "a transaction runs again only if it has read an ID that changed",
  withDrizzle(async ({ orm }) => {
    for (const readsId of [false, true]) {
      let attempts = 0;
      await orm(2).transaction(async (tx) => {
        const result = await tx.insert(posts).values({ title: "mine" });
        if (readsId) assert.ok(result.lastInsertRowid > 0);
        if (++attempts === 1) await orm(3).insert(posts).values({ title: "theirs" });
      });
      assert.equal(attempts, readsId ? 2 : 1);
    }
    assert.equal(await orm().$count(posts), 4);
  }),
);

integrationTest(
  "a transaction invalidates Drizzle's cache, but neither reads nor fills it",
  withDrizzle(async ({ db }) => {
    const calls: string[] = [];
    const record = (name: string) => () => Promise.resolve(void calls.push(name));
    const orm = drizzle(db(), {
      cache: {
        strategy: () => "all",
        get: record("get"),
        put: record("put"),
        onMutate: record("invalidate"),
      },
    });
    await orm.transaction(async (tx) => [await tx.delete(posts), await tx.select().from(posts)]);
    await orm.select().from(posts);
    assert.deepEqual(calls, ["invalidate", "get", "put"]);
  }),
);

test("drizzle() rejects anything but a Database", () => {
  assert.throws(() => drizzle(Promise.resolve() as never), /await openDatabase/);
});
