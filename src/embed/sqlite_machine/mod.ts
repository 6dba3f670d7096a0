/**
 * A replicated state machine whose state is the application's own SQLite tables. See
 * `docs/library/sqlite.md`.
 *
 * @module
 */

export { SqliteMachine } from "./machine.ts";
export {
  type SqlArgument,
  SqlError,
  type SqliteEntry,
  type SqliteMachineOptions,
  type SqlReader,
  type SqlRow,
  type SqlWriter,
} from "./contract.ts";
export { sqlHandlers } from "./handlers.ts";
