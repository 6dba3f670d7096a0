/**
 * The state machine of a replicated SQL database, which runs on every member. `../database` is the
 * part that runs in the caller. See `docs/contributing/sql.md`.
 *
 * @module
 */

export type { BackgroundView } from "./background_readers.ts";
export { digestOfOutcome, matches } from "./engine/comparison.ts";
export { unexpectedChanges } from "./engine/executor.ts";
export { APPLIED_MIGRATIONS_SQL, checksumOf } from "./engine/migrations.ts";
export {
  CONFLICT,
  type EntryContext,
  type Failure,
  FAILURE_CODES,
  isFailure,
  NO_ROWS,
  type Outcome,
  type Rows,
  type SqlValue,
  type Statement,
  StatementError,
  type Verdict,
} from "./engine/model.ts";
export { checkArgumentCount, type Positional, toPositional } from "./engine/parameters.ts";
export { toFailure, toInteger } from "./engine/queries.ts";
export { encodeResults } from "./engine/remote_format.ts";
export { checkReplicated } from "./engine/restrictions.ts";
export { StatementCache } from "./engine/statement_cache.ts";
export { kindOf, parseStatement, type StatementKind } from "./engine/statements.ts";
export {
  type Entry,
  type Group,
  GROUP_CODEC,
  hasStatements,
  sizeBound,
  type TurnNotice,
} from "./entries.ts";
export {
  IS_STANDALONE,
  type MachineObserver,
  SqliteMachine,
  type SqliteMachineOptions,
} from "./machine.ts";
export type { ReadView } from "./readers.ts";
export { type ChangedTableNames, verdictIn } from "./results.ts";
export type { Speculation } from "./writer.ts";
export { writeImported } from "./offline/import.ts";
export { writePlainFile } from "./offline/export.ts";
export { DATABASE_FILE, STANDALONE } from "./names.ts";
export { acceptReplayBuilds, recordReplayBuilds } from "./offline/replay_builds.ts";
