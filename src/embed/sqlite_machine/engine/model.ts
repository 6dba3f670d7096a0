/**
 * Inputs and results of the engine. All are plain data, so that they can pass between threads.
 *
 * @module
 */

/**
 * An SQL value. In a result, an INTEGER is a number if it is a safe integer, otherwise a bigint. In
 * a statement's `args`, every INTEGER is a bigint.
 */
export type SqlValue = number | bigint | string | Uint8Array | null;

/** A statement, and the results that it must have. Each result is compared only if it is set. */
export interface Statement {
  /** One statement with `?` parameters, or the script of a migration. */
  readonly sql: string;
  readonly args: readonly SqlValue[];
  /** `digestOfOutcome` of the rows or the error that a transaction saw. */
  digest?: string | undefined;
  changes?: number | undefined;
  rowid?: bigint | undefined;
  /** Name of a migration. */
  readonly name?: string | undefined;
}

/** Everything but the database that the results of an entry's statements depend on. */
export interface EntryContext {
  /** Random ID, and the seed of `random()` and `randomblob()`. */
  readonly id: string;
  /** Value of `CURRENT_TIMESTAMP`, in Unix milliseconds. */
  readonly timeMs: number;
  /** Whether the entry runs on a worker thread. Only then may it change the schema. */
  readonly isBackground: boolean;
  readonly allowsRecursion: boolean;
}

/** Statements that take effect together or not at all. */
export interface Write extends EntryContext {
  /**
   * - `batch`: fails at its first error.
   * - `transaction`: conflicts unless each statement has the result or error that its caller saw.
   * - `migrations`: runs the scripts whose names are not recorded yet, and records them.
   */
  readonly kind: "batch" | "transaction" | "migrations";
  readonly statements: readonly Statement[];
  /** The ID of the write that a transaction must follow. If set, results are not compared. */
  readonly follows?: string | undefined;
}

/** The result of a statement that succeeded. */
export interface Rows {
  readonly columns: readonly string[];
  readonly values: SqlValue[][];
  /** Rows that the statement itself inserted, updated or deleted. */
  readonly changes: number;
  /** For a write, the rowid of the entry's latest insert. Otherwise, or without one, 0. */
  readonly rowid: bigint;
}

/** The reason why a statement or an entry failed, which is the same on every member. */
export interface Failure {
  /** SQLite's extended result code, or one of `FAILURE_CODES`. */
  readonly errcode: number;
  readonly message: string;
  /** Whether the statement has left effects that only a rollback of the whole entry removes. */
  readonly abortsEntry?: boolean;
}

/** Failures that SQLite has no code for. Sessions store these numbers. */
export const FAILURE_CODES = {
  CONFLICT: -1,
  UNEXPECTED_CHANGES: -2,
  FENCED: -3,
  MIGRATION_CHANGED: -4,
  NOT_REPLICABLE: -5,
} as const;

/** The verdict on a transaction whose reads are outdated. */
export const CONFLICT: Failure = {
  errcode: FAILURE_CODES.CONFLICT,
  message: "another write changed what the transaction had read",
};

/** The result or the error of a statement. */
export type Outcome = Rows | Failure;

/** The results of an entry that took effect. */
export interface Committed {
  /** One per statement. A migration has one change if it ran, and none if it had run before. */
  readonly outcomes: readonly Outcome[];
  /** The tables whose rows changed. */
  readonly tables: readonly string[];
}

/** The decision on an entry. */
export type Verdict = Committed | Failure;

/** The result of a statement without rows or changes. */
export const NO_ROWS: Rows = { columns: [], values: [], changes: 0, rowid: 0n };

/** Distinguishes a failure from a result. */
export function isFailure(value: object): value is Failure {
  return "errcode" in value;
}

/** A `Failure` as an exception. Any other exception in the engine is specific to this member. */
export class StatementError extends Error {
  override readonly name = "StatementError";
  readonly errcode: number;

  /** @param errcode Defaults to `SQLITE_ERROR`. */
  constructor(message: string, errcode: number = 1) {
    super(message);
    this.errcode = errcode;
  }

  /** A `Database` also receives the errors of a state machine from another copy of the library. */
  static override [Symbol.hasInstance](value: unknown): boolean {
    return value instanceof Error && value.name === "StatementError";
  }
}

/** Returns the error for valid SQL whose result could differ between members. */
export function notReplicable(message: string): StatementError {
  return new StatementError(message, FAILURE_CODES.NOT_REPLICABLE);
}
