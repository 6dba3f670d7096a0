/**
 * Public types of the SQLite state machine.
 *
 * @module
 */

import type { Codec, LogCommand } from "../../node/mod.ts";

/** Value of a `?` parameter. Safe integers and booleans are bound as INTEGER. */
export type SqlArgument = number | bigint | string | boolean | Uint8Array | null;

/** A row, by column name. An INTEGER is a number if it is a safe integer, otherwise a bigint. */
export type SqlRow = Record<string, number | bigint | string | Uint8Array | null>;

/**
 * Synchronous queries. Each call takes one statement, which is prepared once and cached. A
 * statement that fails or is not allowed throws `SqlError`.
 */
export interface SqlReader {
  /** Returns all rows. Throws if two result columns have the same name. */
  all<Row = SqlRow>(sql: string, ...args: SqlArgument[]): Row[];
  /** Runs the statement to completion and returns its first row, if any. */
  get<Row = SqlRow>(sql: string, ...args: SqlArgument[]): Row | undefined;
  /** Returns the column names, which may repeat, and all rows as arrays. For query builders. */
  raw(sql: string, ...args: SqlArgument[]): { columns: string[]; rows: SqlRow[string][][] };
}

/** The transaction of one command. Valid only until `apply` returns. */
export interface SqlWriter extends SqlReader {
  /** Returns the number of rows that the statement itself inserted, updated or deleted. */
  run(sql: string, ...args: SqlArgument[]): number;
}

/** Log position, time and application version of a command. */
export interface SqliteEntry extends Pick<LogCommand, "index" | "term" | "timeMs" | "version"> {
  /** Number of migrations applied before this command. */
  readonly schemaVersion: number;
}

/** Options for a `SqliteMachine`. */
export interface SqliteMachineOptions<Command, Result> {
  /** Database file, on a local file system. Created with its directory if missing. */
  readonly path: string;
  /** SQL script that creates the initial tables. Must be equal on all members and never change. */
  readonly schema: string;
  /**
   * SQL scripts that `SqliteMachine.migrate` applies in order. Append only. The schema version is
   * the number of those applied. A new cluster starts with all of them.
   *
   * @default []
   */
  readonly migrations?: readonly string[] | undefined;
  /**
   * Applies one command synchronously and deterministically, at the latest schema only. An
   * exception rolls back this command alone and fails it with `ApplyError`. `sqlHandlers` builds it
   * from one function per command type.
   */
  readonly apply: (db: SqlWriter, command: Command, entry: SqliteEntry) => Result;
  /**
   * The unchanged `apply` of earlier releases, by their schema version. Each applies the commands at
   * that version: during a rolling upgrade until `migrate`, and whenever the log is replayed. With
   * Drizzle, it must use its own copy of the table definitions. A member stops, rather than diverge,
   * if the function that it needs is missing or fails on an unknown table or column.
   *
   * @default {}
   */
  readonly previous?:
    | Readonly<Record<number, (db: SqlWriter, command: never, entry: SqliteEntry) => unknown>>
    | undefined;
  /**
   * Command codec.
   *
   * @default json()
   */
  readonly commands?: Codec<Command> | undefined;
  /**
   * Codec for results cached by client sessions.
   *
   * @default json()
   */
  readonly results?: Codec<Result> | undefined;
  /**
   * Other values of `SqliteMachine.build` that the cluster may use, for a runtime upgrade. Members
   * diverge if the application's statements behave differently on these builds.
   *
   * @default []
   */
  readonly compatibleBuilds?: readonly string[] | undefined;
}

/**
 * A statement failure that is the same on every member. `apply` may catch it and continue, but a
 * disallowed function call or virtual table rowid fails the command regardless.
 */
export class SqlError extends Error {
  /** SQLite's extended result code, such as 2067 for a UNIQUE violation. 1 is a generic error. */
  readonly errcode: number;

  /** Creates an error with a result code from https://sqlite.org/rescode.html. */
  constructor(message: string, errcode = 1) {
    super(message);
    this.name = "SqlError";
    this.errcode = errcode;
  }
}
