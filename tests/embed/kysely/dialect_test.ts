/** Tests the Kysely dialect and its migrations on three members. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { CamelCasePlugin, type Generated, InsertResult, Kysely, sql } from "kysely";
import { type Migration, Migrator } from "kysely/migration";
import { dialect, migrate } from "../../../src/api/kysely.ts";
import { ConflictError } from "../../../src/api/sqlite.ts";
import { integrationTest } from "../../harness/tiers.ts";
import { withResource } from "../../harness/with_resource.ts";
import { sqlCluster } from "../database/support.ts";

type Client = Kysely<{
  accounts: { id: number; cents: number };
  notes: { id: Generated<number>; text: string | null };
}>;
type Fixture = Awaited<ReturnType<typeof sqlCluster>>;

/** Returns a test whose Kysely uses member 2, a follower. */
function withKysely(body: (kysely: Client, fixture: Fixture) => Promise<void>) {
  return async () =>
    await withResource(
      await sqlCluster(),
      (fixture) => body(new Kysely({ dialect: dialect(fixture.db(2)) }), fixture),
    );
}

const note = (client: Client, text: string | null = null) =>
  client.insertInto("notes").values({ text }).executeTakeFirstOrThrow();
const balance = async (client: Client) =>
  (await client.selectFrom("accounts").select("cents").where("id", "=", 1).execute())[0].cents;
const providerOf = (migrations: Record<string, Migration>) => ({
  provider: { getMigrations: () => Promise.resolve(migrations) },
});

test(
  "Kysely returns the same rows and counts inside and outside a transaction",
  withKysely(async (kysely) => {
    const check = async (client: Client) => {
      assert.deepEqual({ ...await note(client, "a") }, {
        insertId: 1n,
        numInsertedOrUpdatedRows: 1n,
      });
      await assert.rejects(note(client, "a"), { code: "SQLITE_CONSTRAINT_UNIQUE" });
      assert.deepEqual(
        await client.insertInto("notes").values({ text: "b" }).returning("id").execute(),
        [{ id: 2 }],
      );
      const join = client.selectFrom("notes").innerJoin("accounts", "accounts.id", "notes.id")
        .selectAll();
      const rows = [{ id: 1, text: "a", cents: 100 }, { id: 2, text: "b", cents: 100 }];
      assert.deepEqual(await join.execute(), rows);
      assert.deepEqual(await Array.fromAsync(join.stream(1)), rows);
      assert.equal(
        (await client.updateTable("notes").set({ text: null }).execute())[0].numUpdatedRows,
        2n,
      );
      assert.equal((await client.deleteFrom("notes").execute())[0].numDeletedRows, 2n);
      assert.deepEqual(await client.deleteFrom("notes").returningAll().execute(), []);
    };
    await check(kysely);
    await kysely.transaction().execute(check);
    await kysely.withPlugin(new CamelCasePlugin()).transaction().execute(check);
    const tables = await kysely.introspection.getTables();
    assert.deepEqual(tables.map(({ name, columns }) => [name, columns.length]), [["accounts", 2], [
      "notes",
      2,
    ]]);
  }),
);

integrationTest(
  "a controlled transaction is isolated, has savepoints, and can be read-only",
  withKysely(async (kysely, { column }) => {
    const reader = await kysely.startTransaction().setAccessMode("read only").execute();
    await balance(reader);
    const tx = await kysely.startTransaction().execute();
    await note(tx, "kept");
    const saved = await tx.savepoint('a "name"').execute();
    await note(saved, "undone");
    await saved.rollbackToSavepoint('a "name"').execute();
    await saved.releaseSavepoint('a "name"').execute();
    assert.deepEqual(await kysely.selectFrom("notes").selectAll().execute(), []);
    await tx.commit().execute();
    assert.deepEqual(await reader.selectFrom("notes").selectAll().execute(), []);
    await assert.rejects(note(reader), { code: "SQLITE_READONLY" });
    await reader.commit().execute();
    const undone = await kysely.startTransaction().execute();
    await note(undone);
    await undone.rollback().execute();
    assert.deepEqual(await column("SELECT text FROM notes"), ["kept"]);
  }),
);

integrationTest(
  "a transaction that outlives its deadline writes nothing",
  withKysely(async (_, { db, cluster, column }) => {
    const kysely: Client = new Kysely({ dialect: dialect(db().with({ timeoutMs: 1 })) });
    const tx = await kysely.startTransaction().execute();
    await note(tx);
    await cluster.ticks(2);
    await assert.rejects(note(tx), { code: "TIMED_OUT" });
    await assert.rejects(tx.commit().execute(), { code: "TIMED_OUT" });
    assert.deepEqual(await column("SELECT id FROM notes"), []);
  }),
);

integrationTest(
  "only an ID that the transaction has read causes a conflict",
  withKysely(async (kysely, { column }) => {
    const race = (use: (result: InsertResult) => unknown) =>
      kysely.transaction().execute(async (tx) => {
        const result = await note(tx);
        use(result);
        await note(kysely);
        return result;
      });
    const unread = await race(() => {});
    assert.ok(unread instanceof InsertResult);
    assert.equal(unread.insertId, 2n);
    await assert.rejects(race(({ insertId }) => insertId), ConflictError);
    assert.deepEqual(await column("SELECT id FROM notes"), [1, 2, 3]);
  }),
);

integrationTest(
  "retry() commits every increment of three members once",
  withKysely(async (kysely, { all }) => {
    await Promise.all([...all(), ...all(), ...all()].map((db) => {
      const client: Client = new Kysely({ dialect: dialect(db) });
      return db.retry(() =>
        client.transaction().execute(async (tx) =>
          tx.updateTable("accounts").set({ cents: await balance(tx) + 1 }).execute()
        )
      );
    }));
    assert.equal(await balance(kysely), 109);
  }),
);

integrationTest(
  "an exception that rests on an uncommitted write becomes a conflict",
  withKysely(async (kysely, { db }) => {
    // Both run in one round, so the second sees the write of the first, which is then fenced.
    const fenced = db(2).transaction((tx) => tx.run("UPDATE accounts SET cents = 0"), { term: 99 });
    let seen: number | undefined;
    const refused = kysely.transaction().execute(async (tx) => {
      seen = await balance(tx);
      throw new Error("insufficient funds");
    });
    await Promise.all([
      assert.rejects(fenced, { code: "FENCED" }),
      assert.rejects(refused, ConflictError),
    ]);
    assert.equal(seen, 0);
  }),
);

const BONUS: Migration = {
  async up(tx) {
    await tx.schema.alterTable("notes").addColumn("seen", "integer").execute();
    await tx.updateTable("notes").set({ seen: 1 }).execute();
    await sql`UPDATE accounts SET cents = cents + 1`.execute(tx);
  },
};

integrationTest(
  "three members migrate once, while rows are being inserted",
  withKysely(async (kysely, { all, column }) => {
    let [isMigrating, written] = [true, 0];
    const load = async () => {
      for (; isMigrating; written++) await note(kysely);
    };
    const starts = Promise.all(all().map((db) => migrate(db, providerOf({ a: BONUS }))));
    const [applied] = await Promise.all([starts.finally(() => isMigrating = false), load()]);
    assert.deepEqual(applied.flat(), ["a"]);
    assert.equal(await balance(kysely), 101);
    assert.deepEqual(await column("SELECT count(*) FROM notes"), [written]);
  }),
);

integrationTest(
  "a failed migration changes nothing, and an earlier release starts after a later one",
  withKysely(async (kysely, { db }) => {
    const failing = { up: () => Promise.reject(new Error("a mistake")) };
    await assert.rejects(migrate(db(), providerOf({ a: BONUS, b: failing })), /a mistake/);
    assert.equal(await balance(kysely), 100);
    const later = providerOf({ a: BONUS, b: { up: () => Promise.resolve() } });
    const runs = [1, 2].map(() => new Migrator({ db: kysely, ...later }).migrateToLatest());
    assert.deepEqual((await Promise.all(runs)).map(({ error }) => error), [undefined, undefined]);
    const earlier = providerOf({ a: BONUS });
    assert.match(
      `${(await new Migrator({ db: kysely, ...earlier }).migrateToLatest()).error}`,
      /corrupted migrations/,
    );
    assert.deepEqual(await migrate(db(), earlier), []);
    assert.equal(await balance(kysely), 101);
  }),
);
