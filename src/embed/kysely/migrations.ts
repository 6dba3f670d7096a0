/**
 * Runs Kysely's `Migrator` at the start of a member.
 *
 * @module
 */

import { Kysely, type KyselyConfig } from "kysely";
import { Migrator, type MigratorProps } from "kysely/migration";
import type { Database } from "../database/mod.ts";
import { dialect } from "./dialect.ts";

/**
 * The options of Kysely's `Migrator`, and those of the `Kysely` that migrations receive.
 * @ignore
 */
export type MigrateOptions =
  & Omit<MigratorProps, "db" | "disableTransactions">
  & Pick<KyselyConfig, "plugins" | "log">;

/**
 * Applies the pending migrations with Kysely's `Migrator`: all of them or none. Call it at every
 * start, on every member. They run as one transaction on a worker thread, without a deadline. After a
 * conflict, an `up` function can run again, but it takes effect once.
 *
 * Unlike `Migrator.migrateToLatest`, it accepts a database that a later release has migrated further.
 *
 * @returns The names of the migrations that this call applied.
 * @throws The error of the migration that failed.
 */
export async function migrate(db: Database, options: MigrateOptions): Promise<string[]> {
  const { plugins, log, ...props } = options;
  const unlimited = db.with({
    timeoutMs: Infinity,
    background: true,
    recursiveWrites: true,
    consistency: "linearizable",
  });
  const kysely = new Kysely({ dialect: dialect(unlimited), plugins, log });
  const migrator = new Migrator({ ...props, db: kysely, disableTransactions: false });
  return await unlimited.retry(async () => {
    const { error, results = [] } = await migrator.migrateToLatest();
    if (error === undefined) return results.map(({ migrationName }) => migrationName);
    // Kysely calls a migration that it does not know corruption, which would forbid a rollback.
    const known = await migrator.getMigrations();
    if (known.length > 0 && known.every(({ executedAt }) => executedAt !== undefined)) return [];
    throw error;
  });
}
