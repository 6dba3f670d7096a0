/**
 * Statement execution with the same argument types, row types and errors on every runtime.
 *
 * @module
 */

import type { DatabaseSync, StatementSync } from "node:sqlite";
import { EMPTY_BLOB } from "../../../base/sqlite.ts";
import { type Failure, type SqlValue, StatementError } from "./model.ts";
import { checkArgumentCount, parameterCount } from "./parameters.ts";
import { type ParsedStatement, returnsData } from "./statements.ts";
import { escapeResults, truncatesText, unescapeText } from "./text.ts";

/**
 * Codes that depend only on statement and data: ERROR, LOCKED, TOOBIG, CONSTRAINT, MISMATCH, RANGE.
 * LOCKED is a conflict within the connection; one with another connection is BUSY.
 */
const DETERMINISTIC_CODES = new Set([1, 6, 18, 19, 20, 25]);

/** A prepared statement. It must be discarded after a schema change, which may change its columns. */
export class Query {
  readonly columns: readonly string[];
  readonly #parameters: number;
  readonly #statement: StatementSync;
  readonly #isEscaped: boolean;

  constructor(connection: DatabaseSync, parsed: ParsedStatement) {
    this.#parameters = parameterCount(parsed);
    this.#statement = connection.prepare(parsed.sql);
    const columns = this.columns = Object.freeze(this.#statement.columns().map(({ name }) => name));
    this.#isEscaped = columns.length > 0 && returnsData(parsed) && truncatesText();
    if (this.#isEscaped) {
      this.#statement = connection.prepare(escapeResults(connection, parsed, columns.length));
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
  if (error instanceof StatementError || DETERMINISTIC_CODES.has(errcode & 0xff)) {
    return { errcode, message };
  }
  throw error;
}

function bindable(value: SqlValue): SqlValue {
  return value instanceof Uint8Array && value.length === 0 ? EMPTY_BLOB : value;
}
