/**
 * Formats aligned Markdown tables and the numbers in them.
 *
 * @module
 */

import { markdownTable as format } from "markdown-table";

/** Formats a table whose first row is the header. All columns but the first are right-aligned. */
export function markdownTable(rows: readonly (readonly string[])[]): string {
  return format(rows, { align: rows[0].map((_, column) => column === 0 ? null : "r") });
}

/** Formats an integer with thousands separators, or a dash for NaN. */
export function count(value: number): string {
  return Number.isNaN(value) ? "–" : Math.round(value).toLocaleString("en-US");
}

/** Formats a number with fixed precision, or a dash if it is missing. */
export function fixed(value: number | undefined, digits: number): string {
  return value === undefined || Number.isNaN(value) ? "–" : value.toFixed(digits);
}
