/**
 * A hash of a database's content that does not depend on its file layout.
 *
 * @module
 */

import { createHash } from "node:crypto";
import type { DatabaseSync } from "node:sqlite";
import { quote } from "./statements.ts";
import { escapeText } from "./text.ts";

const SCHEMA_SQL = "SELECT type, name, sql FROM sqlite_schema ORDER BY type, name";
const TABLES_SQL = "SELECT name, wr FROM pragma_table_list WHERE schema = 'main' " +
  "AND type IN ('table', 'shadow') AND name <> 'sqlite_schema' AND name NOT GLOB '_flaredb_*' " +
  "ORDER BY name";
/** Omits virtual generated columns, which each member's SQLite build computes when it reads them. */
const COLUMNS_SQL = "SELECT name FROM pragma_table_xinfo(?) WHERE hidden <> 2 ORDER BY cid";

/**
 * Returns the SHA-256 of the schema and of the application's rows, including hidden rowids.
 *
 * @param scripts Fingerprints of the applied scripts, which must also be equal on all members.
 */
export function digestOf(connection: DatabaseSync, scripts: readonly string[]): string {
  const schema = [scripts, connection.prepare(SCHEMA_SQL).all()];
  const hash = createHash("sha256").update(JSON.stringify(schema));
  for (const { name, wr } of connection.prepare(TABLES_SQL).all()) {
    const columns = connection.prepare(COLUMNS_SQL).all(name)
      .map((column) => escapeText(quote(column.name)));
    const rows = connection.prepare(
      `SELECT ${wr ? "" : "_rowid_,"} ${columns} FROM ${quote(name)} NOT INDEXED`,
    );
    rows.setReadBigInts(true);
    rows.setReturnArrays(true);
    hash.update(quote(name));
    for (const row of rows.iterate()) {
      for (const value of Object.values(row)) {
        const content = value instanceof Uint8Array ? value : String(value);
        hash.update(`${value === null ? "null" : typeof value} ${content.length} `).update(content);
      }
    }
  }
  return hash.digest("hex");
}
