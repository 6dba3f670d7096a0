/**
 * Drizzle ORM and drizzle-kit migrations for a `SqliteMachine`. Needs the optional peer dependency
 * `drizzle-orm`. See `docs/library/sqlite.md`.
 *
 * @module
 */

export { createOrm, readMigrations } from "../embed/drizzle/mod.ts";

export type { SqlArgument, SqlReader, SqlRow } from "../embed/sqlite_machine/mod.ts";
