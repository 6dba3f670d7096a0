/**
 * Tables that a terminal shows well and Markdown takes as they are, and the numbers in them.
 *
 * @module
 */

import { markdownTable as format } from "markdown-table";

/** Formats a table whose first row is the header. All columns but the first are right-aligned. */
export function markdownTable(rows: readonly (readonly string[])[]): string {
  return format(rows, { align: rows[0].map((_, column) => column === 0 ? null : "r") });
}

/** A whole number. */
export function count(value: number): string {
  return Number.isNaN(value) ? "–" : Math.round(value).toLocaleString("en-US");
}

/** Ratios and times; a dash where there is nothing to show. */
export function fixed(value: number | undefined, digits: number): string {
  return value === undefined || Number.isNaN(value) ? "–" : value.toFixed(digits);
}
