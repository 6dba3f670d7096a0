/**
 * Statement execution with the same argument types, row types and errors on every runtime.
 *
 * @module
 */

import type { DatabaseSync, StatementSync } from "node:sqlite";
import { EMPTY_BLOB, type SqlParameter } from "../../base/sqlite.ts";
import { type SqlArgument, SqlError, type SqlReader, type SqlRow } from "./contract.ts";
import {
  isWrite,
  parameterCount,
  type ParsedStatement,
  parseScript,
  returnsData,
} from "./statements.ts";
import { escapeResults, truncatesText, unescapeText } from "./text.ts";

const CACHED_STATEMENTS_MAX = 512;

/**
 * Codes that depend only on statement and data: ERROR, LOCKED, TOOBIG, CONSTRAINT, MISMATCH, RANGE.
 * LOCKED is a conflict within the connection; one with another connection is BUSY.
 */
const DETERMINISTIC_CODES = new Set([1, 6, 18, 19, 20, 25]);

type SqlValue = SqlRow[string];

/** A prepared statement. */
export class Query {
  readonly isWrite: boolean;
  readonly #parameters: number;
  readonly #statement: StatementSync;
  readonly #columns: readonly string[];
  readonly #duplicateColumn: string | undefined;
  readonly #isEscaped: boolean;

  constructor(connection: DatabaseSync, parsed: ParsedStatement) {
    this.isWrite = isWrite(parsed);
    this.#parameters = parameterCount(parsed);
    this.#statement = connection.prepare(parsed.sql);
    const columns = this.#columns = this.#statement.columns().map(({ name }) => name);
    this.#duplicateColumn = columns.find((name, at) => columns.indexOf(name) !== at);
    this.#isEscaped = columns.length > 0 && returnsData(parsed) && truncatesText();
    if (this.#isEscaped) {
      this.#statement = connection.prepare(escapeResults(connection, parsed, columns.length));
    }
    this.#statement.setReadBigInts(true);
    this.#statement.setReturnArrays(true);
  }

  /** Runs to completion. The driver's `get` and `run` can miss an error after the first row. */
  rows(args: readonly SqlArgument[]): SqlValue[][] {
    if (args.length !== this.#parameters) {
      throw new SqlError(`the statement takes ${this.#parameters} arguments: found ${args.length}`);
    }
    const rows = this.#statement.all(...args.map(toParameter)) as unknown as SqlValue[][];
    return rows.map((row) => row.map((value) => this.#toValue(value)));
  }

  /** Runs to completion and returns the rows as objects. */
  all(args: readonly SqlArgument[]): SqlRow[] {
    if (this.#duplicateColumn !== undefined && args.length === this.#parameters) {
      throw new SqlError(
        `two result columns are named ${this.#duplicateColumn}: rename one with AS, or use raw()`,
      );
    }
    return this.rows(args)
      .map((row) => Object.fromEntries(this.#columns.map((name, at) => [name, row[at]])));
  }

  /** Runs to completion and returns the rows as arrays. */
  raw(args: readonly SqlArgument[]): ReturnType<SqlReader["raw"]> {
    return { columns: [...this.#columns], rows: this.rows(args) };
  }

  #toValue(value: SqlValue): SqlValue {
    if (typeof value === "string") return this.#isEscaped ? unescapeText(value) : value;
    return typeof value === "bigint" && Number.isSafeInteger(Number(value)) ? Number(value) : value;
  }
}

/** Returns a `SqlReader` that calls `run` to prepare a statement and pass it to `read`. */
export function sqlReader(
  run: <Value>(sql: string, read: (query: Query) => Value) => Value,
): SqlReader {
  const all = <Row>(sql: string, ...args: SqlArgument[]) =>
    run(sql, (query) => query.all(args)) as Row[];
  return {
    all,
    get: <Row>(sql: string, ...args: SqlArgument[]) => all<Row>(sql, ...args)[0],
    raw: (sql, ...args) => run(sql, (query) => query.raw(args)),
  };
}

/** The prepared statements of a connection. */
export class QueryCache {
  readonly #connection: DatabaseSync;
  readonly #check: (statement: ParsedStatement) => void;
  readonly #queries = new Map<string, Query>();

  constructor(connection: DatabaseSync, check: (statement: ParsedStatement) => void) {
    this.#connection = connection;
    this.#check = check;
  }

  get(sql: string): Query {
    const cached = this.#queries.get(sql);
    if (cached !== undefined) return cached;
    const statements = typeof sql === "string" ? parseScript(sql) : [];
    if (statements.length !== 1) {
      throw new SqlError(`each call takes one SQL statement: found ${statements.length}`);
    }
    this.#check(statements[0]);
    const query = new Query(this.#connection, statements[0]);
    if (this.#queries.size === CACHED_STATEMENTS_MAX) this.clear();
    this.#queries.set(sql, query);
    return query;
  }

  /** Drops all statements. After a schema change, Deno would report their old column names. */
  clear(): void {
    this.#queries.clear();
  }
}

/** Converts a deterministic driver error to a `SqlError`. Returns other errors unchanged. */
export function classify(error: unknown): unknown {
  const { errcode = 0, message } = error as { errcode?: number; message: string };
  if (error instanceof SqlError || !DETERMINISTIC_CODES.has(errcode & 0xff)) return error;
  return new SqlError(message, errcode);
}

function toParameter(value: SqlArgument, at: number): SqlParameter {
  if (typeof value === "string" || value === null) return value;
  // The drivers bind every number as REAL.
  if (typeof value === "boolean" || Number.isSafeInteger(value)) return BigInt(value as number);
  if (typeof value === "number" && !Number.isNaN(value)) return value;
  if (typeof value === "bigint" && BigInt.asIntN(64, value) === value) return value;
  if (value instanceof Uint8Array) return value.length === 0 ? EMPTY_BLOB : value;
  const found = typeof value === "object" ? "an object" : String(value);
  throw new SqlError(
    `argument ${at + 1} must be a number, 64-bit bigint, string, boolean, Uint8Array or null: ` +
      `current value is ${found}`,
  );
}
