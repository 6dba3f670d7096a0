/** Kysely on a database for one process. Run it with a data directory as its argument. */
import process from "node:process";
import { dialect, migrate } from "@flaredb/raft/kysely";
import { openDatabase } from "@flaredb/raft/sqlite";
import { type Generated, Kysely } from "kysely";
import type { Migration } from "kysely/migration";

interface Tables {
  users: { id: Generated<number>; name: string };
}

const migrations: Record<string, Migration> = {
  "001_users": {
    up: ({ schema }) =>
      schema.createTable("users")
        .addColumn("id", "integer", (column) => column.primaryKey())
        .addColumn("name", "text", (column) => column.notNull())
        .execute(),
  },
};

const db = await openDatabase({ data: process.argv[2] });
await migrate(db, { provider: { getMigrations: () => Promise.resolve(migrations) } });
const kysely = new Kysely<Tables>({ dialect: dialect(db) });

await db.retry(() =>
  kysely.transaction().execute(async (tx) => {
    const anyone = await tx.selectFrom("users").select("id").limit(1).executeTakeFirst();
    if (anyone === undefined) await tx.insertInto("users").values({ name: "admin" }).execute();
  })
);
console.log(JSON.stringify(await kysely.selectFrom("users").selectAll().execute()));
await db.close();
