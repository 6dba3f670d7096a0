/**
 * Runtime type checks for query results. Corruption can change a column's type: a single flipped
 * bit can turn a value into NULL.
 *
 * @module
 */

import { KvCorruptError } from "../model/errors.ts";

/** Expected type of a column. A `?` suffix allows NULL. Integers are at most 2^53 - 1. */
export type ColumnType = keyof ColumnValues;

interface ColumnValues {
  readonly integer: number;
  /** A 64-bit integer, cast to text. */
  readonly long: string;
  readonly "text?": string | null;
  readonly bytes: Uint8Array;
  readonly "bytes?": Uint8Array | null;
}

/** A result row, as a tuple of the given column types. */
export type Row<Types extends readonly ColumnType[]> = {
  -readonly [Position in keyof Types]: ColumnValues[Types[Position]];
};

/**
 * Checks the column types of a row.
 *
 * @param sql The query, used to name the table in errors.
 * @throws KvCorruptError if a column has the wrong type.
 */
export function checkRow<Types extends readonly ColumnType[]>(
  row: readonly unknown[],
  types: Types,
  sql: string,
  path: string,
): Row<Types> {
  for (let at = 0; at < types.length; at++) {
    if (hasType(row[at], types[at])) continue;
    const table = /\b(?:FROM|PRAGMA) (\w+)/.exec(sql)?.[1] ?? "a table";
    const found = `a row of ${table} holds ${nameOf(row[at])} in a column of type ${types[at]}`;
    throw new KvCorruptError(path, found);
  }
  return row as Row<Types>;
}

function hasType(value: unknown, type: ColumnType): boolean {
  switch (type) {
    case "integer":
      return Number.isSafeInteger(value);
    case "bytes":
      return value instanceof Uint8Array;
    case "bytes?":
      return value === null || value instanceof Uint8Array;
    case "long":
      return typeof value === "string" && /^-?\d{1,19}$/.test(value);
    case "text?":
      return value === null || typeof value === "string";
  }
}

function nameOf(value: unknown): string {
  if (value === null) return "NULL";
  return value instanceof Uint8Array ? "bytes" : `a ${typeof value}`;
}
