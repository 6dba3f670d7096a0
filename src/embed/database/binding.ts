/**
 * Validates a statement and its arguments in the caller, so that the log holds only well-formed ones.
 *
 * @module
 */

import { checkOptionNames, type OptionNames } from "../../base/option_names.ts";
import { checkInteger } from "../../raft/mod.ts";
import {
  checkArgumentCount,
  checkReplicated,
  kindOf,
  parseStatement,
  type Positional,
  type SqlValue,
  type Statement,
  StatementCache,
  type StatementKind,
  toPositional,
} from "../sqlite_machine/mod.ts";
import type { SqlArguments, SqlStatement } from "./contract.ts";
import { SqlError, withSqlErrors } from "./errors.ts";

/** A statement with positional arguments. */
export interface Bound extends Statement {
  readonly kind: StatementKind;
}

const PROPERTIES: OptionNames<SqlStatement> = { sql: true, args: true, changes: true };

const analyses = new StatementCache((sql) => {
  const parsed = parseStatement(sql.toWellFormed());
  const kind = kindOf(parsed);
  if (kind !== "query") checkReplicated(parsed);
  return { kind, ...toPositional(parsed) };
});

/**
 * Binds the arguments of `run`, or an element of a batch.
 *
 * @throws SqlError if the statement cannot be replicated or an argument is invalid.
 */
export function bind(statement: string | SqlStatement, rest: SqlArguments = []): Bound {
  if (typeof statement === "string") {
    return bindText(statement, rest.length === 1 && isNamed(rest[0]) ? rest[0] : rest, undefined);
  }
  if (typeof statement?.sql !== "string" || rest.length > 0) {
    throw new SqlError(
      "SQLITE_MISUSE",
      "a statement must be a string followed by its arguments, or one object { sql, args }",
    );
  }
  checkOptionNames(statement, PROPERTIES);
  const { sql, args = [], changes } = statement;
  if (changes !== undefined) checkInteger("changes", changes, 0);
  return bindText(sql, args, changes);
}

/** Binds the statements of a batch. */
export function bindAll(statements: readonly (string | SqlStatement)[]): Bound[] {
  if (Array.isArray(statements)) return Array.from(statements, (statement) => bind(statement));
  throw new SqlError("SQLITE_MISUSE", "a batch must be an array of statements");
}

/** Returns whether statements can run without the log. */
export function onlyReads(statements: readonly Bound[]): boolean {
  return statements.every(({ kind, changes }) =>
    (kind === "query" || kind === "setting") && changes === undefined
  );
}

/** Returns whether a statement can run only on a worker thread. */
export function needsBackground({ kind }: Bound): boolean {
  return kind === "definition" || kind === "setting";
}

function bindText(text: string, given: object, changes: number | undefined): Bound {
  return withSqlErrors(() => {
    const { kind, sql, positions, names } = analyses.get(text);
    const values = Array.isArray(given) ? given : namedValues(names, Object(given));
    checkArgumentCount(names.length, values.length);
    const args = positions.map((at) => toValue(values[at], names[at] ?? at + 1));
    return { kind, sql, args, changes };
  });
}

function isNamed(value: unknown): value is object {
  if (typeof value !== "object" || value === null) return false;
  return Object.prototype.toString.call(value) === "[object Object]";
}

function namedValues(names: Positional["names"], given: Record<string, unknown>): unknown[] {
  return names.map((name, at) => {
    const key = name && [name.slice(1), name].find((key) => Object.hasOwn(given, key));
    if (key !== undefined) return given[key];
    throw new SqlError(
      "SQLITE_RANGE",
      name === undefined
        ? `parameter ${at + 1} has no name, but the arguments are an object: pass its value instead`
        : `the arguments have no value for the parameter ${name}`,
    );
  });
}

function toValue(value: unknown, name: string | number): SqlValue {
  // The log holds UTF-8, so a lone surrogate would reach the members as another text.
  if (typeof value === "string") return value.toWellFormed();
  // The drivers bind every number as REAL.
  if (typeof value === "boolean" || Number.isSafeInteger(value)) return BigInt(value as number);
  if (value === null || (typeof value === "number" && !Number.isNaN(value))) return value;
  if (typeof value === "bigint" && BigInt.asIntN(64, value) === value) return value;
  // The caller may reuse its buffer before the statement is replayed or encoded.
  if (value instanceof Uint8Array) return new Uint8Array(value);
  const found = typeof value === "object" ? Object.prototype.toString.call(value) : String(value);
  throw new SqlError(
    "SQLITE_MISMATCH",
    `argument ${name} must be a number, 64-bit bigint, string, boolean, Uint8Array or null: ` +
      `current value is ${found}`,
  );
}
