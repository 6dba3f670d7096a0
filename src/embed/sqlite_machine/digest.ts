/**
 * A canonical form of a database's content that does not depend on its file layout or the runtime.
 *
 * @module
 */

import { createHash } from "node:crypto";
import type { DatabaseSync } from "node:sqlite";
import { quote } from "./engine/statements.ts";

/** Characters per chunk, so that reading one takes well under a millisecond. */
const CHUNK_LENGTH = 32 * 1024;

const SCHEMA_SQL = "SELECT hex(type || ' ' || name || ' ' || ifnull(sql, '')) AS text " +
  "FROM sqlite_schema ORDER BY type, name";
const TABLES_SQL = "SELECT name, type, wr FROM pragma_table_list WHERE schema = 'main' " +
  "AND type IN ('table', 'shadow') AND name <> 'sqlite_schema' " +
  "AND name NOT IN ('_flaredb_state', '_flaredb_sessions') ORDER BY name";
/** Omits virtual generated columns, which each member's SQLite build computes when it reads them. */
const COLUMNS_SQL = "SELECT name FROM pragma_table_xinfo(?) WHERE hidden <> 2 ORDER BY cid";
const KEY_SQL = "SELECT name FROM pragma_index_list(?) WHERE origin = 'pk'";

/** Returns the SHA-256 of `contentOf`, including the internal structure of virtual tables. */
export function digestOf(connection: DatabaseSync): string {
  const hash = createHash("sha256");
  for (const chunk of contentOf(connection, true)) {
    hash.update(typeof chunk === "string" ? chunk : chunk.table);
  }
  return hash.digest("hex");
}

/**
 * Yields the schema and the application's rows, including hidden rowids.
 *
 * @param withIndexes Whether to include FTS5 and R*Tree indexes, whose structure depends on the
 * SQLite build. The text of FTS5 tables is always included.
 */
export function* contentOf(
  connection: DatabaseSync,
  withIndexes = false,
): Generator<string | { table: string }> {
  yield JSON.stringify(connection.prepare(SCHEMA_SQL).all().map(({ text }) => text));
  for (const field of ["user_version", "application_id"]) {
    const [{ [field]: value }] = connection.prepare(`PRAGMA ${field}`).all();
    if (value !== 0) yield `\n${field} ${value}`;
  }
  for (const { name, type, wr } of connection.prepare(TABLES_SQL).all()) {
    if (type === "shadow" && !withIndexes && !String(name).endsWith("_content")) continue;
    const columns = connection.prepare(COLUMNS_SQL).all(name).map((it) => valueOf(quote(it.name)));
    // Otherwise the planner may scan another index, in another order.
    const order = wr
      ? `INDEXED BY ${quote(connection.prepare(KEY_SQL).get(name)!.name)}`
      : "NOT INDEXED";
    const rows = connection.prepare(
      `SELECT ${wr ? "" : "'i' || _rowid_,"} ${columns} FROM ${quote(name)} ${order}`,
    );
    rows.setReturnArrays(true);
    yield { table: String(name) };
    let chunk = "\n";
    for (const row of rows.iterate()) {
      chunk += `${(row as unknown as unknown[]).join()}\n`;
      if (chunk.length < CHUNK_LENGTH) continue;
      yield chunk;
      chunk = "";
    }
    yield chunk;
  }
}

/**
 * Returns an expression for a column's type and value. Text is read as bytes, because the drivers
 * decode invalid UTF-8 and U+0000 differently. JavaScript formats REALs, because SQLite's text for
 * them depends on its version.
 */
function valueOf(column: string): string {
  return `CASE typeof(${column}) WHEN 'text' THEN 't' || hex(${column}) ` +
    `WHEN 'blob' THEN 'b' || hex(${column}) WHEN 'integer' THEN 'i' || ${column} ELSE ${column} END`;
}
