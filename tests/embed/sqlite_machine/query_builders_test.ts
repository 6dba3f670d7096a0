/** Runs the guide's recipes with the real packages, and drizzle-kit's output as generated. */
import assert from "node:assert/strict";
import { Buffer } from "node:buffer";
import { test } from "node:test";
import { eq, sql } from "drizzle-orm";
import { kysely, run } from "../../../examples/query_builders/kysely.ts";
import * as schema from "../../../examples/query_builders/schema.ts";
import { createOrm, readMigrations } from "../../../src/embed/drizzle/mod.ts";
import { sqlHandlers } from "../../../src/embed/sqlite_machine/mod.ts";
import { rejected, withReplicas } from "./support.ts";

const FOLDER = new URL("../../../examples/query_builders/drizzle/", import.meta.url);
const { schema: SCHEMA, migrations } = readMigrations(FOLDER);
const { comments, posts, users } = schema;
const orm = createOrm({ schema });

// Must compile: a handler may return what `run()` returns.
sqlHandlers({ clear: (db) => orm(db).delete(users).run() });

test(
  "drizzle-kit's table rebuilds keep child rows and AUTOINCREMENT counters",
  withReplicas(async (create) => {
    const replica = create(SCHEMA, { migrations });
    replica.sql("INSERT INTO users VALUES (1, 'ada', NULL), (2, 'bob', 1), (9, 'gone', NULL)");
    replica.sql("INSERT INTO posts VALUES (1, 1, 'a'), (2, 2, 'b'), (70, 9, 'gone')");
    replica.sql("INSERT INTO comments VALUES (1, 1), (2, 2)");
    replica.sql("DELETE FROM users WHERE id = 9");
    const rows = () =>
      ["id, name, invitedBy FROM users", "* FROM posts", "* FROM comments"]
        .map((from) => replica.sql(`SELECT ${from}`));
    const before = rows();
    await replica.migrate();
    assert.deepEqual(rows(), before);
    assert.throws(() => replica.sql("INSERT INTO users DEFAULT VALUES"), rejected(/NOT NULL/));
    replica.run((db) => {
      assert.equal(orm(db).insert(users).values({ name: "cy" }).returning().get().id, 10);
      assert.equal(orm(db).insert(posts).values({ title: "c" }).returning().get().id, 71);
      orm(db).delete(users).where(eq(users.id, 1)).run();
    });
    assert.deepEqual(orm(replica.machine.db).select().from(comments).all(), [{ id: 2, post: 2 }]);
  }),
);

test(
  "Drizzle writes, joins and runs relational queries",
  withReplicas(async (create) => {
    const replica = create(SCHEMA, { migrations });
    await replica.migrate();
    const user = { id: 1, name: "a\0da", invitedBy: null, avatar: Buffer.of(0, 1) };
    const post = { id: 70, author: 1, title: "hello" };
    replica.run((db) => {
      assert.deepEqual(orm(db).insert(users).values(user).returning().all(), [user]);
      orm(db).insert(posts).values(post).run();
    });
    const reader = orm(replica.machine.db);
    const join = (db: typeof reader) =>
      db.select().from(users).innerJoin(posts, eq(posts.author, users.id));
    assert.deepEqual(await join(reader), [{ users: user, posts: post }]);
    assert.deepEqual(replica.run((db) => join(orm(db)).get()), { users: user, posts: post });
    assert.deepEqual(
      reader.query.users.findMany({ columns: { id: true }, with: { posts: true } }).sync(),
      [{ id: 1, posts: [post] }],
    );
    assert.deepEqual(reader.all(sql`SELECT * FROM ${posts}`), [post]);
    assert.deepEqual(reader.get(sql`SELECT * FROM ${posts}`), post);

    assert.throws(() => replica.run((db) => orm(db).delete(posts)), rejected(/has not run/));
    assert.throws(
      () => replica.run((db) => orm(db).transaction((tx) => tx.delete(posts).run())),
      rejected(/already a transaction/),
    );
    assert.throws(() => reader.delete(posts).run(), /read-only/);
    assert.equal(await reader.$count(posts), 1);
  }),
);

test(
  "Kysely writes and joins",
  withReplicas(async (create) => {
    const replica = create(SCHEMA);
    replica.run((db) => {
      const [{ id }] = run(db, kysely.insertInto("users").values({ name: "ada" }).returning("id"));
      run(db, kysely.insertInto("posts").values({ id: 70, author: id, title: "hello" }));
    });
    const { db } = replica.machine;
    const join = kysely.selectFrom("users").innerJoin("posts", "posts.author", "users.id");
    assert.deepEqual(run(db, join.select(["users.id", "posts.id as post"])), [{ id: 1, post: 70 }]);
    assert.throws(() => run(db, join.selectAll()), /named id: rename one with AS/);
    assert.throws(() => replica.run(() => kysely.deleteFrom("posts")), rejected(/has not run/));
    await assert.rejects(join.selectAll().execute(), /use run\(db, query\)/);
  }),
);
