/**
 * Prevents any table from holding the maximum rowid. Once a table holds it, SQLite picks new rowids
 * at random or, with AUTOINCREMENT, reports a full disk, which would stop every member.
 *
 * @module
 */

import type { DatabaseSync, StatementSync } from "node:sqlite";
import { StatementError } from "./model.ts";
import { hasAutoincrement, quote } from "./statements.ts";

const ROWID_MAX = 2n ** 63n - 1n;
/** Bound on explicit AUTOINCREMENT keys. It leaves headroom, as ignored rows also consume keys. */
const SEQUENCE_BOUND = ROWID_MAX - 2n ** 48n;
/** Transactions compare this text, so it must be the same in all releases. */
const MESSAGE =
  "the rowid is too close to 2^63, which makes later rowids random: use a smaller one";

const TABLES_SQL = `
  SELECT name, list.type, sql
  FROM pragma_table_list AS list JOIN main.sqlite_schema AS definition USING (name)
  WHERE schema = 'main' AND NOT wr AND list.type IN ('table', 'shadow')
    AND definition.type = 'table' AND name NOT GLOB 'sqlite_*'
  ORDER BY name`;

/**
 * Enforces the rowid limit with temporary triggers. Virtual tables allow no triggers and are
 * queried instead.
 */
export class RowidGuard {
  readonly #connection: DatabaseSync;
  #probes: StatementSync[] = [];

  constructor(connection: DatabaseSync) {
    this.#connection = connection;
  }

  /** Installs the rowid checks on all existing tables. Earlier triggers must have been dropped. */
  install(): void {
    this.#probes = [];
    for (const { name, type, sql: definition } of this.#all(TABLES_SQL)) {
      if (type === "shadow") {
        const sql = `SELECT 1 FROM ${quote(name)} WHERE _rowid_ = ${ROWID_MAX}`;
        this.#probes.push(this.#connection.prepare(sql));
        continue;
      }
      const hasSequence = hasAutoincrement(String(definition));
      const [when, bound] = hasSequence ? ["BEFORE", SEQUENCE_BOUND] : ["AFTER", ROWID_MAX];
      for (const event of ["INSERT", "UPDATE"]) {
        this.#all(
          `CREATE TEMP TRIGGER ${quote(`_flaredb_${event}_${name}`)} ${when} ${event} ` +
            `ON main.${quote(name)} WHEN new._rowid_ >= ${bound} ` +
            `BEGIN SELECT RAISE(ABORT, '${MESSAGE}'); END`,
        );
      }
    }
  }

  /** Returns an error if a virtual table holds the largest rowid. */
  violation(): StatementError | undefined {
    return this.#probes.some((probe) => probe.all().length > 0)
      ? new StatementError(MESSAGE)
      : undefined;
  }

  #all(sql: string) {
    return this.#connection.prepare(sql).all();
  }
}
