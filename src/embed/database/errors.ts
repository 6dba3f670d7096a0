/**
 * Errors of statements and transactions.
 *
 * @module
 */

import { failureOf } from "../../base/sqlite.ts";
import { RequestError } from "../../node/mod.ts";
import { type Failure, FAILURE_CODES, toFailure } from "../sqlite_machine/mod.ts";

/** The result codes that a statement can fail with, from https://sqlite.org/rescode.html. */
const SQLITE_CODES: Readonly<Record<number, string>> = {
  1: "SQLITE_ERROR",
  6: "SQLITE_LOCKED",
  8: "SQLITE_READONLY",
  18: "SQLITE_TOOBIG",
  19: "SQLITE_CONSTRAINT",
  20: "SQLITE_MISMATCH",
  25: "SQLITE_RANGE",
  257: "SQLITE_ERROR_MISSING_COLLSEQ",
  267: "SQLITE_CORRUPT_VTAB",
  275: "SQLITE_CONSTRAINT_CHECK",
  518: "SQLITE_LOCKED_VTAB",
  787: "SQLITE_CONSTRAINT_FOREIGNKEY",
  1043: "SQLITE_CONSTRAINT_FUNCTION",
  1299: "SQLITE_CONSTRAINT_NOTNULL",
  1555: "SQLITE_CONSTRAINT_PRIMARYKEY",
  1811: "SQLITE_CONSTRAINT_TRIGGER",
  2067: "SQLITE_CONSTRAINT_UNIQUE",
  2323: "SQLITE_CONSTRAINT_VTAB",
  2579: "SQLITE_CONSTRAINT_ROWID",
  2835: "SQLITE_CONSTRAINT_PINNED",
  3091: "SQLITE_CONSTRAINT_DATATYPE",
};

const OWN_CODES = new Map<number, string>(
  Object.entries(FAILURE_CODES).map(([name, errcode]) => [errcode, name]),
);

/** Limit on a chain of `cause`s, which may be cyclic. */
const CAUSES_MAX = 8;

/**
 * A statement failed, and had no effect. `code` is SQLite's name for the error, such as
 * `SQLITE_CONSTRAINT_UNIQUE` (https://sqlite.org/rescode.html), or one of these:
 *
 * - `UNEXPECTED_CHANGES`: a statement changed another number of rows than its `changes` requires.
 * - `FENCED`: the leader has changed since the `term` that the write requires.
 * - `MIGRATION_CHANGED`: other statements were applied under the migration's name.
 * - `NOT_REPLICABLE`: the statement could have different results on different members.
 */
export class SqlError extends RequestError {
  static {
    this.brand("SqlError");
  }

  /** Creates an error whose `mayHaveTakenEffect` is false. */
  constructor(code: string, message: string) {
    super(code, message, false);
  }
}

/**
 * A transaction was rolled back, because another write changed what it had read. Like a
 * serialization failure in Postgres, it had no effect and is safe to retry.
 */
export class ConflictError extends RequestError {
  static {
    this.brand("ConflictError");
  }

  /** Creates an error with code `CONFLICT`. */
  constructor(reason: string) {
    super("CONFLICT", `the transaction had no effect, and can be retried: ${reason}`, false);
  }
}

/** Converts a failure of the engine. */
export function errorOf({ errcode, message }: Failure): SqlError | ConflictError {
  if (errcode === FAILURE_CODES.CONFLICT) return new ConflictError(message);
  const code = OWN_CODES.get(errcode) ?? SQLITE_CODES[errcode] ?? SQLITE_CODES[errcode & 0xff];
  return new SqlError(code, message);
}

/** Calls a function of the engine, and converts its exception. */
export function withSqlErrors<Value>(run: () => Value): Value {
  try {
    return run();
  } catch (error) {
    throw errorOf(toFailure(error));
  }
}

/** Converts an exception that kept this member from running a transaction's statements. */
export function speculationError(error: unknown): unknown {
  if (error instanceof RequestError || failureOf(error) !== "locked") return error;
  return new SqlError(
    "SQLITE_BUSY",
    "another program holds the write lock of this member's database: close it without committing",
  );
}

/** Returns the error for a write with the option `readOnly`. */
export function readOnlyError(): SqlError {
  return new SqlError("SQLITE_READONLY", "cannot write with the option readOnly");
}

/** Returns whether an error is a `ConflictError`, or wraps one as query builders do. */
export function isConflict(error: unknown): boolean {
  for (let depth = 0; depth < CAUSES_MAX && error instanceof Error; depth++) {
    if (error instanceof ConflictError) return true;
    error = error.cause;
  }
  return false;
}
