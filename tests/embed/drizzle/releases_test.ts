/** Migrations, and two releases of an application side by side. */
import assert from "node:assert/strict";
import { Buffer } from "node:buffer";
import { randomUUID } from "node:crypto";
import { cpSync, mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { fileURLToPath } from "node:url";
import { eq } from "drizzle-orm";
import { integer, sqliteTable, text } from "drizzle-orm/sqlite-core";
import { comments, posts, users } from "../../../examples/query_builders/schema.ts";
import { migrate, readMigrations } from "../../../src/api/drizzle.ts";
import { withDirectory } from "../../harness/temporary_directory.ts";
import { integrationTest } from "../../harness/tiers.ts";
import { causedBy, FOLDER, MIGRATIONS, withDrizzle } from "./support.ts";

const MEMBERS = [1, 2, 3];
const oldUsers = sqliteTable("users", { id: integer().primaryKey(), name: text() });

integrationTest(
  "three members rebuild the tables once, and keep child rows and AUTOINCREMENT counters",
  withDrizzle(async ({ db, orm }) => {
    await db().batch([
      "INSERT INTO users VALUES (1, 'ada', NULL), (2, 'bob', 1), (9, 'gone', NULL)",
      "INSERT INTO posts VALUES (1, 1, 'a'), (2, 2, 'b'), (70, 9, 'gone')",
      "INSERT INTO comments VALUES (1, 1), (2, 2)",
      "DELETE FROM users WHERE id = 9",
    ]);
    const sources = ["id, name, invitedBy FROM users", "* FROM posts", "* FROM comments"];
    const rows = () => Promise.all(sources.map((from) => db().all(`SELECT ${from}`)));
    const before = await rows();
    const applied = await Promise.all(
      MEMBERS.map((id) => migrate(orm(id), { migrationsFolder: FOLDER })),
    );
    assert.deepEqual(applied.flat(), MIGRATIONS.slice(1).map(({ name }) => name));
    assert.deepEqual(await rows(), before);
    await assert.rejects(db().run("INSERT INTO users DEFAULT VALUES"), /NOT NULL/);
    assert.equal((await orm().insert(users).values({ name: "cy" }).returning().get()).id, 10);
    assert.equal((await orm().insert(posts).values({ title: "c" }).returning().get()).id, 71);
    await orm().delete(users).where(eq(users.id, 1));
    assert.deepEqual(await orm().select().from(comments), [{ id: 2, post: 2 }]);
  }, 1),
);

integrationTest(
  "old members apply an operation that only the new release has",
  withDrizzle(async ({ orm, column }) => {
    await orm(1).transaction(async (tx) => {
      const [{ id }] = await tx.insert(users).values({ name: "ada" }).returning();
      await tx.insert(posts).values({ author: id, title: "welcome" });
    });
    for (const id of [2, 3]) {
      assert.deepEqual(await column("SELECT title FROM posts", id), ["welcome"]);
      await orm(id).insert(oldUsers).values({ name: `${id}` });
    }
  }),
);

integrationTest(
  "an added column is usable at once, and the old release keeps working",
  withDrizzle(async ({ db, orm, column }) => {
    await migrate(orm(1), { migrationsFolder: FOLDER });
    await orm(1).insert(users).values({ name: "new", avatar: Buffer.of(1) });
    assert.deepEqual(await db(2).migrate(MIGRATIONS.slice(0, 2)), []);
    await orm(2).insert(oldUsers).values({ name: "old" });
    assert.equal((await orm(3).select().from(oldUsers)).length, 2);
    assert.deepEqual((await orm(1).select().from(users)).map(({ avatar }) => avatar), [
      Buffer.of(1),
      null,
    ]);
    assert.deepEqual(await column("SELECT hex(avatar) FROM users", 3), ["01", ""]);
  }, 2),
);

integrationTest(
  "a failed migration changes nothing, and the old release starts again",
  withDrizzle(async ({ cluster, db, orm, column }) => {
    await orm().insert(oldUsers).values({ name: null });
    const before = await column("SELECT sql FROM sqlite_schema");
    await assert.rejects(migrate(orm(2), { migrationsFolder: FOLDER }), {
      code: "SQLITE_CONSTRAINT_NOTNULL",
    });
    await cluster.crash(2);
    await cluster.start(2);
    await cluster.complete(db(2).node.read());
    assert.deepEqual(await db(2).migrate(MIGRATIONS.slice(0, 1)), []);
    assert.deepEqual(await column("SELECT sql FROM sqlite_schema", 2), before);
    await orm(2).insert(oldUsers).values({ name: null });
  }, 1),
);

integrationTest(
  "a random default has one value on all members",
  withDrizzle(async ({ orm, column }) => {
    const keyed = sqliteTable("users", { name: text().$defaultFn(randomUUID) });
    const rows = [
      ...await orm(2).insert(keyed).values({}).returning(),
      ...await orm(3).transaction((tx) => tx.insert(keyed).values({}).returning()),
    ];
    for (const id of MEMBERS) {
      assert.deepEqual(
        await column("SELECT name FROM users ORDER BY id", id),
        rows.map(({ name }) => name),
      );
    }
  }),
);

integrationTest(
  "an oversized insert fails in its caller, and stops no member",
  withDrizzle(async ({ cluster, db, orm }) => {
    const many = Array.from({ length: 17_000 }, (_, id) => ({ id, title: "" }));
    await assert.rejects(
      orm(2).insert(posts).values(many).run(),
      (error: Error) => /variables|parameters/.test(`${error.cause}`),
    );
    const large = { title: "".padEnd(9 * 1024 * 1024) };
    await assert.rejects(orm(2).insert(posts).values(large).run(), causedBy("SQLITE_TOOBIG"));
    await cluster.crash(3);
    await cluster.start(3);
    await cluster.complete(db(3).node.read());
    for (const id of MEMBERS) {
      await orm(id).insert(posts).values({ title: "small" });
    }
    assert.equal(await orm().$count(posts), 3);
  }),
);

test("readMigrations() follows the journal", () =>
  withDirectory((directory) => {
    assert.throws(() => readMigrations(directory), /run drizzle-kit generate/);
    cpSync(fileURLToPath(FOLDER), directory, { recursive: true });
    writeFileSync(join(directory, "0003_unlisted.sql"), "DROP TABLE users");
    assert.deepEqual(readMigrations(directory), MIGRATIONS);
  }));

test("readMigrations() returns the same after drizzle-kit up, and notices a missing script", () =>
  withDirectory((directory) => {
    // As drizzle-kit 1.0.0-rc.6 names them.
    const names = ["20261226204541_create", "20261226204542_not_null", "20261226204543_add_column"];
    for (const [at, name] of names.entries()) {
      mkdirSync(join(directory, name));
      assert.throws(() => readMigrations(directory), /migration\.sql/);
      writeFileSync(join(directory, name, "migration.sql"), MIGRATIONS[at].sql);
    }
    writeFileSync(join(directory, "schema.ts"), "");
    assert.deepEqual(readMigrations(directory), MIGRATIONS);
  }));
