/**
 * What columns of a query hold. Every value that is read from a row is checked here for its type:
 * damage can turn any of them into another, a changed bit even a value into NULL.
 *
 * @module
 */

import { KvCorruptError } from "../model/errors.ts";

/** What a column holds; with `?` it may be NULL instead. Integers are at most 2^53 - 1. */
export type ColumnType = keyof ColumnValues;

interface ColumnValues {
  readonly integer: number;
  readonly "integer?": number | null;
  /** An integer of 64 bits, cast to text. */
  readonly long: string;
  readonly text: string;
  readonly "text?": string | null;
  readonly bytes: Uint8Array;
  readonly "bytes?": Uint8Array | null;
}

/** A row as an array, of the columns that `Types` says. */
export type Row<Types extends readonly ColumnType[]> = {
  -readonly [Position in keyof Types]: ColumnValues[Types[Position]];
};

/**
 * Checks the columns of a row.
 *
 * @param sql the query, which an error names its table from.
 * @throws KvCorruptError when one does not hold what it should
 */
export function checkRow<Types extends readonly ColumnType[]>(
  row: readonly unknown[],
  types: Types,
  sql: string,
  path: string,
): Row<Types> {
  for (let at = 0; at < types.length; at++) {
    if (holds(row[at], types[at])) continue;
    const table = /\b(?:FROM|PRAGMA) (\w+)/.exec(sql)?.[1] ?? "a table";
    const found = `a row of ${table} holds ${nameOf(row[at])} where ${types[at]} belongs`;
    throw new KvCorruptError(path, found);
  }
  return row as Row<Types>;
}

function holds(value: unknown, type: ColumnType): boolean {
  switch (type) {
    case "integer":
      return Number.isSafeInteger(value);
    case "integer?":
      return value === null || Number.isSafeInteger(value);
    case "bytes":
      return value instanceof Uint8Array;
    case "bytes?":
      return value === null || value instanceof Uint8Array;
    case "long":
      return typeof value === "string" && /^-?\d{1,19}$/.test(value);
    case "text":
      return typeof value === "string";
    case "text?":
      return value === null || typeof value === "string";
  }
}

function nameOf(value: unknown): string {
  if (value === null) return "NULL";
  return value instanceof Uint8Array ? "bytes" : `a ${typeof value}`;
}
