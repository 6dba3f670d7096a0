/**
 * Repairs the indexes that another SQLite build wrote. Builds can compute different keys from the
 * same row: SQLite 3.53 changed how a REAL is formatted as text.
 *
 * @module
 */

import type { DatabaseSync } from "node:sqlite";
import { toFailure } from "./queries.ts";
import { quote } from "./statements.ts";

/** Partial indexes, and indexes on an expression (-2) or a virtual generated column (2). */
const COMPUTED_INDEXES_SQL = `
  SELECT DISTINCT list.name
  FROM main.sqlite_schema AS owner, pragma_index_list(owner.name) AS list,
    pragma_index_info(list.name) AS part
  WHERE owner.type = 'table' AND (list.partial OR part.cid = -2
    OR part.cid IN (SELECT cid FROM pragma_table_xinfo(owner.name) WHERE hidden = 2))`;
const STALE_FTS_SQL = `
  SELECT name FROM pragma_table_list AS list
  WHERE type = 'virtual' AND (SELECT * FROM pragma_integrity_check(list.name)) <> 'ok'`;

/**
 * Rebuilds the indexes whose keys or rows are chosen by an expression, and verifies virtual tables.
 * Rebuilding those would change their shadow tables, which are part of the replicated state.
 *
 * @param takeError Returns the error of a replaced function during the last statement.
 * @throws Error if an index cannot be made to match its table.
 */
export function rebuildIndexes(connection: DatabaseSync, takeError: () => unknown): void {
  for (const { name } of connection.prepare(COMPUTED_INDEXES_SQL).all()) {
    try {
      connection.prepare(`REINDEX main.${quote(name)}`).all();
      const error = takeError();
      if (error !== undefined) throw error;
    } catch (cause) {
      const error = toFailure(cause);
      throw new Error(
        `cannot rebuild the index ${name} for this SQLite build: ${error.message}: on the ` +
          "previous runtime version, fix the rows or drop the index",
        { cause },
      );
    }
  }
  const [stale] = connection.prepare(STALE_FTS_SQL).all();
  if (stale === undefined) return;
  throw new Error(
    `the index of ${stale.name} does not match its rows on this SQLite build: on the previous ` +
      "runtime version, update its REAL values with CAST(… AS TEXT), or drop the table",
  );
}
