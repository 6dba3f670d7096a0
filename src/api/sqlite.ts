/**
 * A replicated state machine whose state is the application's own SQLite tables. See
 * `docs/library/sqlite.md`.
 *
 * @module
 */

export { SqlError, sqlHandlers, SqliteMachine } from "../embed/sqlite_machine/mod.ts";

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
  SqlArgument,
  SqliteEntry,
  SqliteMachineOptions,
  SqlReader,
  SqlRow,
  SqlWriter,
} from "../embed/sqlite_machine/mod.ts";
export type { SnapshotChunks } from "../transport/mod.ts";
export type { DigestChunk } from "../node/contract/state_machine.ts";
