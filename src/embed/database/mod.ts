/**
 * The caller's side of a replicated SQL database: statements, batches, transactions and migrations.
 * `../sqlite_machine` is the part that runs on every member. See `docs/contributing/sql.md`.
 *
 * @module
 */

export type {
  Migration,
  SqlArgument,
  SqlChange,
  SqlClient,
  SqlOptions,
  SqlResult,
  SqlRow,
  SqlStatement,
} from "./contract.ts";
export { Database } from "./database.ts";
export { ConflictError, SqlError } from "./errors.ts";
export { openDatabase, type OpenDatabaseOptions } from "./open.ts";
