/**
 * Reads and applies the output of `drizzle-kit generate`.
 *
 * @module
 */

import { createHash } from "node:crypto";
import { existsSync, readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { errorMessage } from "../../base/error_message.ts";
import { checkOptionNames } from "../../base/option_names.ts";
import { ConfigError } from "../../raft/mod.ts";
import type { Database, Migration, SqlRow } from "../database/mod.ts";

/** The list of migrations in a folder of drizzle-kit 0.x. */
const JOURNAL = "meta/_journal.json";

/**
 * Applies the pending migrations of drizzle-kit's `out` folder. Call it at every start, on every
 * member. See `Database.migrate` and `readMigrations` for guarantees and errors.
 *
 * In an imported database, it skips those that Drizzle's own migrator has recorded in
 * `migrationsTable`, which defaults to `__drizzle_migrations`.
 *
 * @returns The names of the migrations that this call applied.
 */
export async function migrate(
  orm: { readonly $client: Database },
  config: { readonly migrationsFolder: string | URL; readonly migrationsTable?: string },
): Promise<string[]> {
  checkOptionNames(config, { migrationsFolder: true, migrationsTable: true });
  const { migrationsFolder, migrationsTable = "__drizzle_migrations" } = config;
  const migrations = readMigrations(migrationsFolder);
  const records = await recordsIn(orm.$client, migrationsTable);
  const applied = new Set(records.map((record) => migrationOf(record, migrations)));
  return await orm.$client.migrate(migrations.filter((migration) => !applied.has(migration)));
}

/** Returns the rows that Drizzle's own migrator wrote before an import. */
async function recordsIn(database: Database, table: string): Promise<SqlRow[]> {
  const db = database.with({ consistency: "linearizable", timeoutMs: Infinity });
  // A query would wait for the other members without saying why.
  await database.migrate([]);
  const columns = await db.all("SELECT 1 FROM pragma_table_info(?)", table);
  return columns.length === 0 ? [] : await db.all(`SELECT * FROM "${table.replaceAll('"', '""')}"`);
}

/**
 * Finds a record's migration. Drizzle 1.0 records its name, and 0.x only its time and hash. The time
 * takes precedence, because line endings change the hash, and two scripts can be equal.
 */
function migrationOf(record: SqlRow, migrations: readonly Migration[]): Migration | undefined {
  const hasHash = ({ sql }: Migration) =>
    createHash("sha256").update(sql).digest("hex") === record.hash;
  const prefix = timestampOf(Number(record.created_at) || 0);
  const sameTime = migrations.filter(({ name }) => name.startsWith(prefix));
  return migrations.find(({ name }) => name === record.name) ?? sameTime.find(hasHash) ??
    sameTime[0] ?? migrations.find(hasHash);
}

/** Formats Unix milliseconds as the start of a migration's name. */
function timestampOf(timeMs: number): string {
  return new Date(timeMs).toISOString().replace(/\.\d+|\D/g, "");
}

/**
 * Reads drizzle-kit's `out` folder, in the layout of 0.x or of 1.0, for `Database.migrate`. In both,
 * a migration is named as its folder in 1.0, such as `20260131120000_users`. So none runs again after
 * `drizzle-kit up` has converted the layout.
 *
 * @throws ConfigError if the folder has no migrations, or one is unreadable.
 */
export function readMigrations(folder: string | URL): Migration[] {
  const path = folder instanceof URL ? fileURLToPath(folder) : folder;
  try {
    const files = existsSync(join(path, JOURNAL)) ? filesOfJournal(path) : filesOfFolders(path);
    if (files.length === 0) throw new Error("there are none");
    return files.map(({ name, file }) => ({ name, sql: readFileSync(join(path, file), "utf8") }));
  } catch (cause) {
    throw new ConfigError(
      `cannot read the migrations in ${path} (${errorMessage(cause)}): ` +
        "run drizzle-kit generate, and deploy its whole output folder",
    );
  }
}

function filesOfJournal(path: string) {
  const entries: { tag: string; when: number }[] =
    JSON.parse(readFileSync(join(path, JOURNAL), "utf8")).entries;
  return entries.map(({ tag, when }) => {
    return { name: `${timestampOf(when)}_${tag.replace(/^[^_]*_?/, "")}`, file: `${tag}.sql` };
  });
}

function filesOfFolders(path: string) {
  return readdirSync(path).sort()
    .map((name) => ({ name, file: join(name, "migration.sql") }))
    // A generated folder that has lost its script must fail, rather than be skipped.
    .filter(({ name, file }) => /^\d{14}_/.test(name) || existsSync(join(path, file)));
}
