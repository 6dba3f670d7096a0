/**
 * Output formatting for keys, values, tables and sizes.
 *
 * @module
 */

import { Buffer } from "node:buffer";
import type { KeyValue } from "../../kv/model/mod.ts";

const UTF8 = new TextDecoder("utf-8", { fatal: true, ignoreBOM: true });

/** Returns `{[name]: text}` for valid UTF-8, otherwise `{[name + "Base64"]: base64}`. */
export function jsonBytes(name: string, bytes: Uint8Array): Record<string, string> {
  try {
    return { [name]: UTF8.decode(bytes) };
  } catch {
    return { [`${name}Base64`]: Buffer.from(bytes).toString("base64") };
  }
}

/** Converts a key-value pair to its `--json` representation. */
export function jsonPair(pair: KeyValue) {
  return {
    ...jsonBytes("key", pair.key),
    ...jsonBytes("value", pair.value),
    createRevision: pair.createRevision,
    modRevision: pair.modRevision,
    version: pair.version,
    ...(pair.lease === 0n ? {} : { lease: pair.lease.toString() }),
  };
}

/** Formats rows as a table with aligned columns. The first row is the header. */
export function table(rows: readonly (readonly string[])[]): string {
  const widths = rows[0].map((_, column) => Math.max(...rows.map((row) => row[column].length)));
  return rows.map((row) =>
    row.map((cell, column) => cell.padEnd(widths[column])).join("  ").trimEnd() + "\n"
  ).join("");
}

/** Formats a byte count in binary units: `512 B`, `1.5 MiB`. */
export function byteSize(bytes: number): string {
  const units = ["B", "KiB", "MiB", "GiB", "TiB"];
  let value = bytes;
  let unit = 0;
  for (; value >= 1024 && unit < units.length - 1; unit++) value /= 1024;
  return unit === 0 ? `${bytes} B` : `${value.toFixed(1)} ${units[unit]}`;
}

/** Maximum number of rows of a {@linkcode boundedTable}. */
const ROWS_MAX = 50;

/** Formats a table of the first rows, and counts the others. */
export function boundedTable(heading: string[], rows: readonly string[][]): string {
  const omitted = rows.length > ROWS_MAX ? `… and ${rows.length - ROWS_MAX} more\n` : "";
  return table([heading, ...rows.slice(0, ROWS_MAX)]) + omitted;
}
