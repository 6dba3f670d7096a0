/**
 * Reads text that contains U+0000. The drivers of Deno, Node 22 and Node 24 before 24.16 truncate
 * it, so statements are rewritten to return such text in hexadecimal, after a U+0001.
 *
 * @module
 */

import { Buffer } from "node:buffer";
import type { DatabaseSync } from "node:sqlite";
import { whileConnected } from "../../../base/sqlite.ts";
import { isWrite, type ParsedStatement, quote, splitReturning } from "./statements.ts";

let truncates: boolean | undefined;

/** Returns whether this runtime's driver truncates text at U+0000. */
export function truncatesText(): boolean {
  return truncates ??= whileConnected(
    ":memory:",
    {},
    (database) => database.prepare("SELECT char(97, 0, 98)").first()![0] !== "a\0b",
  );
}

/** Returns an SQL expression for the value of `column`, with its text escaped if necessary. */
export function escapeText(column: string): string {
  return `iif(typeof(${column}) = 'text' AND (instr(${column}, char(0)) OR unicode(${column}) = 1), ` +
    `char(1) || hex(${column}), ${column})`;
}

/** Reverses `escapeText`. */
export function unescapeText(text: string): string {
  return text.charCodeAt(0) === 1 ? Buffer.from(text.slice(1), "hex").toString() : text;
}

/**
 * Rewrites a query or a write with RETURNING to convert its results. Each result expression is
 * still evaluated once, because SQLite does not flatten a subquery with OFFSET or without FROM.
 *
 * @param width Number of the statement's result columns.
 * @param convert Returns the expression that replaces a column.
 */
export function convertResults(
  connection: DatabaseSync,
  statement: ParsedStatement,
  width: number,
  convert: (column: string) => string,
): string {
  if (!isWrite(statement)) {
    const names = Array.from({ length: width }, (_, at) => `c${at}`);
    return `WITH _flaredb_rows (${names}) AS (${statement.sql}) SELECT ${names.map(convert)} ` +
      "FROM (SELECT * FROM _flaredb_rows LIMIT -1 OFFSET 0)";
  }
  const { head, results, tail } = splitReturning(statement);
  const all = connection.prepare(`${head} *`).columns().map(({ name }) => quote(name));
  const converted = results.flatMap((result) => {
    if (result === "*") return all.map(convert);
    // The second column correlates the subquery, so that it is evaluated for every row.
    const row = `WITH _flaredb_row (c0, c1) AS (SELECT ${result}, ${all[0]})`;
    return `(${row} SELECT ${convert("c0")} FROM _flaredb_row)`;
  });
  return `${head} ${converted} ${tail}`;
}
