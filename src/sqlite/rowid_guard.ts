/**
 * Keeps the largest rowid out of all tables. Once a table holds it, SQLite picks new rowids at
 * random.
 *
 * @module
 */

import type { DatabaseSync, StatementSync } from "node:sqlite";
import { SqlError } from "./contract.ts";
import { quote } from "./queries.ts";

const ROWID_MAX = 2n ** 63n - 1n;
const MESSAGE = `rowid ${ROWID_MAX} would make later rowids random: use a smaller one`;

const TABLES_SQL = "SELECT name, type FROM pragma_table_list WHERE schema = 'main' AND NOT wr " +
  "AND type IN ('table', 'shadow') AND name NOT GLOB 'sqlite_*' ORDER BY name";

/** Temporary triggers on ordinary tables, and queries for virtual tables, which allow none. */
export class RowidGuard {
  readonly #connection: DatabaseSync;
  #probes: StatementSync[] = [];

  constructor(connection: DatabaseSync) {
    this.#connection = connection;
  }

  /** Guards the tables that exist now. */
  install(): void {
    this.remove();
    for (const { name, type } of this.#all(TABLES_SQL)) {
      if (type === "shadow") {
        const sql = `SELECT 1 FROM ${quote(name)} WHERE _rowid_ = ${ROWID_MAX}`;
        this.#probes.push(this.#connection.prepare(sql));
        continue;
      }
      for (const event of ["INSERT", "UPDATE"]) {
        this.#all(
          `CREATE TEMP TRIGGER ${quote(`_flaredb_${event}_${name}`)} AFTER ${event} ` +
            `ON main.${quote(name)} WHEN new._rowid_ = ${ROWID_MAX} ` +
            `BEGIN SELECT RAISE(ABORT, '${MESSAGE}'); END`,
        );
      }
    }
  }

  /** Removes the guards before a schema change. */
  remove(): void {
    this.#probes = [];
    for (const { name } of this.#all("SELECT name FROM sqlite_temp_schema")) {
      this.#all(`DROP TRIGGER temp.${quote(name)}`);
    }
  }

  /** Returns an error if a virtual table holds the largest rowid. */
  violation(): SqlError | undefined {
    return this.#probes.some((probe) => probe.all().length > 0) ? new SqlError(MESSAGE) : undefined;
  }

  #all(sql: string) {
    return this.#connection.prepare(sql).all();
  }
}
