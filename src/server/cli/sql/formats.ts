/**
 * Output formats of `flaredb sql`.
 *
 * @module
 */

import { Buffer } from "node:buffer";
import type { SqlResult, SqlRow } from "../../../api/sqlite.ts";
import { escapeControls } from "../../base/escape_controls.ts";

type Value = SqlRow[string];
type Rows = Pick<SqlResult, "columns" | "values">;

/** Name of an output format. */
export type Format = "table" | "json" | "csv";

/** Longer cells overflow their column. Otherwise one of them would pad every row. */
const COLUMN_WIDTH_MAX = 80;

/** Formats the rows of one statement. Only CSV that is not for a terminal has control characters. */
export function formatRows(rows: Rows, format: Format, isTerminal: boolean): string {
  if (format === "json") return json(rows);
  const lines = format === "table"
    ? table(rows)
    : [rows.columns, ...rows.values].map((row) => row.map(csvField).join(","));
  return lines.map((line) => `${isTerminal ? escapeControls(line) : line}\n`).join("");
}

function table({ columns, values }: Rows): string[] {
  const rows = [columns, ...values].map((row) => row.map((it) => escapeControls(textOf(it))));
  const widths = columns.map((_, at) =>
    Math.min(COLUMN_WIDTH_MAX, rows.reduce((width, row) => Math.max(width, row[at].length), 1))
  );
  rows.splice(1, 0, widths.map((width) => "-".repeat(width)));
  const pad = (cell: string, at: number) => at < widths.length - 1 ? cell.padEnd(widths[at]) : cell;
  return rows.map((row) => row.map(pad).join("  "));
}

function json({ columns, values }: Rows): string {
  // A parser would keep only one of two columns with the same name.
  const names = new Set<string>();
  for (const column of columns) {
    let name = column;
    for (let n = 1; names.has(name) || (n > 1 && columns.includes(name)); n++) {
      name = `${column}:${n}`;
    }
    names.add(name);
  }
  const keys = [...names].map(jsonValue);
  return `[${values.map((row) => `{${row.map((it, at) => `${keys[at]}:${jsonValue(it)}`)}}`)}]\n`;
}

function jsonValue(value: Value): string {
  if (value instanceof Uint8Array) return `{"base64":"${Buffer.from(value).toString("base64")}"}`;
  if (value === null || typeof value === "string") return escapeControls(JSON.stringify(value));
  return textOf(value);
}

function csvField(value: Value): string {
  if (typeof value !== "string") return value === null ? "" : textOf(value);
  // Quotes also tell an empty text from NULL, and a text from a blob.
  return /^$|^x'|[",\r\n]/.test(value) ? `"${value.replaceAll('"', '""')}"` : value;
}

function textOf(value: Value): string {
  if (value instanceof Uint8Array) return `x'${Buffer.from(value).toString("hex")}'`;
  // Both SQL and JSON read this literal as infinity.
  if (typeof value === "number") return String(value).replace("Infinity", "9e999");
  return value === null ? "NULL" : String(value);
}
