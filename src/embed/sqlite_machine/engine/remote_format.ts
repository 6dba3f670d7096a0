/**
 * The JSON in which statements and results travel between a remote client and a member. Results are
 * encoded where the query runs, so that the member's event loop passes on one string.
 *
 * @module
 */

import { Buffer } from "node:buffer";
import { type Rows, type SqlValue, StatementError } from "./model.ts";

/** Maximum size of the results of one request, both as JSON and as `ResultBudget` counts it. */
export const REMOTE_RESULT_BYTES_MAX: number = 16 * 1024 * 1024;

/** Maximum size of the statements of one request, which the member parses on its event loop. */
export const REMOTE_REQUEST_BYTES_MAX: number = 1024 * 1024;

const SQLITE_MISMATCH = 20;

type Argument = SqlValue | boolean;

/** A statement of a remote client. */
export interface RemoteStatement {
  readonly sql: string;
  readonly args?: readonly Argument[] | Readonly<Record<string, Argument>> | undefined;
  readonly changes?: number | undefined;
}

/** Encodes statements. Throws `StatementError` for an argument that is not an SQL value. */
export function encodeStatements(statements: readonly RemoteStatement[]): string {
  return JSON.stringify(statements.map((it) => mapArguments(it, toJson)));
}

/** Reverses `encodeStatements`. Throws if the text is malformed. */
export function decodeStatements(text: string): RemoteStatement[] {
  return JSON.parse(text).map((it: RemoteStatement) => mapArguments(it, fromJson));
}

/** Encodes results. Returns undefined if they exceed `REMOTE_RESULT_BYTES_MAX`. */
export function encodeResults(results: readonly Rows[]): string | undefined {
  let bytes = 0;
  const encoded: string[] = [];
  for (const { columns, values, changes, rowid } of results) {
    const rows: string[] = [];
    for (const row of values) {
      const text = JSON.stringify(row.map(toJson));
      if ((bytes += Buffer.byteLength(text)) > REMOTE_RESULT_BYTES_MAX) return undefined;
      rows.push(text);
    }
    const names = JSON.stringify(columns);
    if ((bytes += names.length) > REMOTE_RESULT_BYTES_MAX) return undefined;
    encoded.push(`{"columns":${names},"values":[${rows}],"changes":${changes},"rowid":"${rowid}"}`);
  }
  return `[${encoded}]`;
}

/** Reverses `encodeResults`. */
export function decodeResults(text: string): Rows[] {
  return JSON.parse(text).map((result: Rows) => ({
    ...result,
    values: result.values.map((row) => row.map(fromJson)),
    rowid: BigInt(result.rowid),
  }));
}

function mapArguments({ args = [], ...rest }: RemoteStatement, map: (value: unknown) => unknown) {
  if (Array.isArray(args)) return { ...rest, args: Array.from(args, map) };
  const named = Object.entries(args).map(([name, value]) => [name, map(value)]);
  return { ...rest, args: Object.fromEntries(named) };
}

/** Represents a value that JSON lacks as `[type, text]`. */
function toJson(value: unknown): unknown {
  if (value === null || typeof value === "string" || typeof value === "boolean") return value;
  if (typeof value === "number") return Number.isFinite(value) ? value : ["real", String(value)];
  if (typeof value === "bigint") return ["integer", String(value)];
  if (value instanceof Uint8Array) return ["blob", Buffer.from(value).toString("base64")];
  // JSON would silently turn undefined into NULL, and a Date into text.
  throw new StatementError(
    "an argument must be a number, 64-bit bigint, string, boolean, Uint8Array or null: " +
      `current value is ${Object.prototype.toString.call(value)}`,
    SQLITE_MISMATCH,
  );
}

function fromJson(value: unknown): unknown {
  if (!Array.isArray(value)) return value;
  const [type, text] = value.map(String);
  if (type === "real") return Number(text);
  if (type === "integer") return BigInt(text);
  if (type === "blob") return new Uint8Array(Buffer.from(text, "base64"));
  throw new TypeError("unknown type of value");
}
