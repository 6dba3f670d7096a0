/**
 * Converts a UTF-16 database to UTF-8, row by row. `VACUUM` keeps a database's encoding, and
 * `ATTACH` cannot combine two.
 *
 * @module
 */

import type { DatabaseSync } from "node:sqlite";
import { Buffer } from "node:buffer";
import { setImmediate } from "node:timers/promises";
import { EMPTY_BLOB, type SqlParameter } from "../../../base/sqlite.ts";
import { quote } from "../engine/statements.ts";

const OBJECTS_SQL = "SELECT * FROM sqlite_schema WHERE sql NOT NULL ORDER BY rowid";
const STORED_COLUMNS_SQL = "SELECT name FROM pragma_table_xinfo(?) WHERE hidden = 0";
/** Rows between two turns of the event loop. */
const STEP_ROWS = 10_000;

/** Returns `UTF-8`, `UTF-16le` or `UTF-16be`. */
export function encodingOf(connection: DatabaseSync): string {
  return String(connection.prepare("PRAGMA encoding").all()[0].encoding);
}

/** Copies a database into an empty one, with its rowids, counters and header fields. */
export async function copyAsUtf8(
  source: DatabaseSync,
  target: DatabaseSync,
  onStep: () => void,
): Promise<void> {
  const objects = source.prepare(OBJECTS_SQL).all();
  const stored = (type: string) => objects.filter((it) => it.type === type && it.rootpage);
  target.exec("BEGIN");
  for (const { name, sql } of stored("table")) {
    if (name === "sqlite_sequence") continue;
    target.prepare(String(sql)).all();
    await copyRows(source, target, String(name), onStep);
  }
  if (target.prepare("PRAGMA table_list(sqlite_sequence)").all().length > 0) {
    target.exec("DELETE FROM sqlite_sequence");
    await copyRows(source, target, "sqlite_sequence", onStep);
  }
  for (const { sql } of stored("index")) target.prepare(String(sql)).all();
  for (const field of ["user_version", "application_id"]) {
    target.exec(`PRAGMA ${field} = ${source.prepare(`PRAGMA ${field}`).all()[0][field]}`);
  }
  // CREATE VIRTUAL TABLE would fail, because its shadow tables have been copied.
  target.exec("PRAGMA writable_schema = ON");
  const define = target.prepare("INSERT INTO sqlite_schema VALUES (?, ?, ?, 0, ?)");
  for (const { type, name, tbl_name, rootpage, sql } of objects) {
    if (!rootpage) define.all(type, name, tbl_name, sql);
  }
  target.exec("COMMIT");
}

async function copyRows(
  source: DatabaseSync,
  target: DatabaseSync,
  name: string,
  onStep: () => void,
): Promise<void> {
  const table = quote(name);
  const columns = source.prepare(STORED_COLUMNS_SQL).all(name).map((it) => quote(it.name));
  if (!source.prepare(`PRAGMA table_list(${table})`).all()[0].wr) columns.unshift("_rowid_");
  // Text is read as bytes, because some drivers truncate it at U+0000.
  const values = columns.map((it) => `iif(typeof(${it}) = 'text', hex(${it}), ${it})`);
  const rows = source.prepare(`SELECT ${values} FROM ${table}`);
  rows.setReadBigInts(true);
  rows.setReturnArrays(true);
  const isBigEndian = encodingOf(source) === "UTF-16be";
  const toParameter = (value: SqlParameter): SqlParameter => {
    if (value instanceof Uint8Array && value.length === 0) return EMPTY_BLOB;
    if (typeof value !== "string") return value;
    const bytes = Buffer.from(value, "hex");
    return (isBigEndian ? bytes.swap16() : bytes).toString("utf16le");
  };
  const insert = target.prepare(
    `INSERT OR ABORT INTO ${table} (${columns}) VALUES (${columns.map(() => "?")})`,
  );
  let copied = 0;
  for (const row of rows.iterate()) {
    insert.all(...(row as unknown as SqlParameter[]).map(toParameter));
    if (++copied % STEP_ROWS > 0) continue;
    await setImmediate();
    onStep();
  }
  // On Deno, a read error silently ends the iteration. Using `rows` here also keeps it from being
  // garbage collected while it is iterated.
  const [{ total }] = source.prepare(`SELECT count(*) AS total FROM (${rows.sourceSQL})`).all();
  if (copied !== total) throw new Error(`only ${copied} of ${total} rows of ${name} are readable`);
}
