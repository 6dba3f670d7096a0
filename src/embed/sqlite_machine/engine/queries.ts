/**
 * Statement execution with the same argument types, row types and errors on every runtime.
 *
 * @module
 */

import type { DatabaseSync, StatementSync } from "node:sqlite";
import { EMPTY_BLOB } from "../../../base/sqlite.ts";
import { type Failure, type SqlValue, StatementError } from "./model.ts";
import { checkArgumentCount, parameterCount } from "./parameters.ts";
import { metered } from "./size_limits.ts";
import { type ParsedStatement, returnsData } from "./statements.ts";
import { convertResults, escapeText, truncatesText, unescapeText } from "./text.ts";

/**
 * Codes that depend only on statement and data: ERROR, LOCKED, TOOBIG, CONSTRAINT, MISMATCH, RANGE.
 * LOCKED is a conflict within the connection; one with another connection is BUSY.
 */
const DETERMINISTIC_CODES = new Set([1, 6, 18, 19, 20, 25]);

/** The code for an FTS5 index that disagrees with its rows, which SQL alone can cause. */
export const SQLITE_CORRUPT_VTAB = 267;

/** A prepared statement. It must be discarded after a schema change, which may change its columns. */
export class Query {
  readonly columns: readonly string[];
  readonly #parameters: number;
  readonly #statement: StatementSync;
  readonly #isEscaped: boolean;

  /** @param isMetered Whether results count against the connection's `ResultBudget`. */
  constructor(connection: DatabaseSync, parsed: ParsedStatement, isMetered = false) {
    this.#parameters = parameterCount(parsed);
    this.#statement = connection.prepare(parsed.sql);
    const columns = this.columns = Object.freeze(this.#statement.columns().map(({ name }) => name));
    const hasData = columns.length > 0 && returnsData(parsed);
    this.#isEscaped = hasData && truncatesText();
    if (this.#isEscaped || (hasData && isMetered)) {
      const sql = convertResults(connection, parsed, columns.length, (column) => {
        const value = this.#isEscaped ? escapeText(column) : column;
        return isMetered ? metered(column, value) : value;
      });
      this.#statement = connection.prepare(sql);
    }
    this.#statement.setReadBigInts(true);
    this.#statement.setReturnArrays(true);
  }

  /** Runs to completion. The driver's `get` and `run` can miss an error after the first row. */
  run(args: readonly SqlValue[]): SqlValue[][] {
    checkArgumentCount(this.#parameters, args.length);
    const rows = this.#statement.all(...args.map(bindable)) as unknown as SqlValue[][];
    return rows.map((row) => row.map((value) => this.#toValue(value)));
  }

  #toValue(value: SqlValue): SqlValue {
    if (typeof value === "string") return this.#isEscaped ? unescapeText(value) : value;
    return typeof value === "bigint" ? toInteger(value) : value;
  }
}

/** Returns an INTEGER as a number if that is exact. */
export function toInteger(value: bigint): number | bigint {
  return Number.isSafeInteger(Number(value)) ? Number(value) : value;
}

/** Returns an error that every member gets as a `Failure`. Rethrows any other. */
export function toFailure(error: unknown): Failure {
  const { errcode = 0, message } = error as { errcode?: number; message: string };
  const isDeterministic = DETERMINISTIC_CODES.has(errcode & 0xff) ||
    errcode === SQLITE_CORRUPT_VTAB;
  if (error instanceof StatementError || isDeterministic) {
    return { errcode, message };
  }
  throw error;
}

function bindable(value: SqlValue): SqlValue {
  return value instanceof Uint8Array && value.length === 0 ? EMPTY_BLOB : value;
}
