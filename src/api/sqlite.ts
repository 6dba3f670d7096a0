/**
 * A replicated SQL database inside the application's process. See `docs/library/sqlite.md`.
 *
 * @module
 */

export { ConflictError, Database, openDatabase, SqlError } from "../embed/database/mod.ts";
export { SqliteMachine } from "../embed/sqlite_machine/mod.ts";

export type {
  ApplyBatch,
  Codec,
  Digestible,
  DurableStateMachine,
  LogCommand,
  MachineDescriptor,
  RequestOptions,
} from "../node/mod.ts";
export type {
  Migration,
  OpenDatabaseOptions,
  SqlArgument,
  SqlChange,
  SqlClient,
  SqlOptions,
  SqlResult,
  SqlRow,
  SqlStatement,
} from "../embed/database/mod.ts";
export type { SqliteMachineOptions } from "../embed/sqlite_machine/mod.ts";
export type { SnapshotChunks } from "../transport/mod.ts";
