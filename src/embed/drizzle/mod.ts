/**
 * Drizzle ORM and drizzle-kit migrations for a `SqliteMachine`. See `docs/library/sqlite.md`.
 *
 * @module
 */

import { readFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import type { DrizzleConfig } from "drizzle-orm";
import { drizzle } from "drizzle-orm/durable-sqlite";
import type { BaseSQLiteDatabase } from "drizzle-orm/sqlite-core";
import { errorMessage } from "../../base/error_message.ts";
import { ConfigError } from "../../raft/mod.ts";
import type { SqlArgument, SqlReader } from "../sqlite_machine/mod.ts";

/**
 * The options of Drizzle that apply to a `SqliteMachine`.
 * @ignore
 */
export type OrmConfig<Schema extends Record<string, unknown>> = Pick<
  DrizzleConfig<Schema>,
  "schema" | "casing" | "logger"
>;

/**
 * A synchronous Drizzle database, whose `run()` returns nothing. The driver's own type names a
 * global of Cloudflare Workers instead.
 * @ignore
 */
export type Orm<Schema extends Record<string, unknown>> = BaseSQLiteDatabase<"sync", void, Schema>;

/**
 * Returns a function that wraps the `db` of `apply`, or `machine.db`, in a synchronous Drizzle
 * database. In `apply`, end every query with `run()`, `get()`, `all()` or `sync()`.
 *
 * Drizzle names every column of a table, so its queries fit one schema version only. See
 * `SqliteMachineOptions.previous`.
 *
 * @param config Drizzle's own options. Relational queries need `schema`.
 *
 * @example
 * ```ts ignore
 * const orm = createOrm({ schema });
 * const machine = new SqliteMachine({
 *   path: `${data}/app.db`,
 *   ...readMigrations(new URL("./drizzle", import.meta.url)),
 *   apply: (db, name: string) => orm(db).insert(schema.users).values({ name }).returning().get(),
 * });
 * const users = orm(machine.db).select().from(schema.users).all();
 * ```
 */
export function createOrm<Schema extends Record<string, unknown> = Record<string, never>>(
  config: OrmConfig<Schema> = {},
): (db: SqlReader) => Orm<Schema> {
  // A Drizzle database caches columns by table name, so one that is reused across schema versions
  // fails on a new column, and only on the members that have not restarted since the migration.
  return (db) => drizzle(durableObjectStorage(db), config);
}

/** Returns the part of a Durable Object's storage that Drizzle's driver uses. */
function durableObjectStorage(db: SqlReader) {
  const exec = (sql: string, ...args: SqlArgument[]) => {
    const { columns, rows } = db.raw(sql, ...args);
    const toArray = () => rows.map((row) => Object.fromEntries(row.map((v, i) => [columns[i], v])));
    return { toArray, next: () => toArray().values().next(), raw: () => ({ toArray: () => rows }) };
  };
  // The machine rejects BEGIN, and explains why.
  return { sql: { exec }, transactionSync: () => exec("BEGIN") };
}

/**
 * Reads the output of `drizzle-kit generate` as the `schema` and `migrations` options of a
 * `SqliteMachine`. A file's position in the journal is its schema version: `0002_x.sql` leads to 2.
 *
 * @param folder drizzle-kit's `out` folder, which contains `meta/_journal.json`.
 * @throws ConfigError if the journal is missing or empty, or a file that it lists is unreadable.
 */
export function readMigrations(folder: string | URL): { schema: string; migrations: string[] } {
  const path = folder instanceof URL ? fileURLToPath(folder) : folder;
  // Git may convert line endings, and the text must be equal on all members.
  const read = (name: string) => readFileSync(join(path, name), "utf8").replaceAll("\r\n", "\n");
  try {
    const journal: { entries: { tag: string }[] } = JSON.parse(read("meta/_journal.json"));
    const [schema, ...migrations] = journal.entries.map(({ tag }) => read(`${tag}.sql`));
    if (schema === undefined) throw new Error("the journal is empty");
    return { schema, migrations };
  } catch (cause) {
    throw new ConfigError(
      `cannot read the migrations in ${path} (${errorMessage(cause)}): ` +
        "run drizzle-kit generate, and deploy its whole output folder",
    );
  }
}
