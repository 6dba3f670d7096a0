/**
 * Prevents any table from holding the maximum rowid. Once a table holds it, SQLite picks new rowids
 * at random or, with AUTOINCREMENT, reports a full disk, which would stop every member. So would an
 * FTS5 index that may grow to 2,000 segments.
 *
 * @module
 */

import type { DatabaseSync, StatementSync } from "node:sqlite";
import { notReplicable, StatementError } from "./model.ts";
import { hasAutoincrement, quote } from "./statements.ts";

const ROWID_MAX = 2n ** 63n - 1n;
/** Bound on explicit AUTOINCREMENT keys. It leaves headroom, as ignored rows also consume keys. */
const SEQUENCE_BOUND = ROWID_MAX - 2n ** 48n;
/** Transactions compare this text, so it must be the same in all releases. */
const MESSAGE =
  "the rowid is too close to 2^63, which makes later rowids random: use a smaller one";

/** Maximum number of FTS5 segments per level. Its default is 16. */
const CRISIS_MERGE_MAX = 64;
const IS_LARGE_MERGE = `k LIKE 'crisismerge' AND v + 0 > ${CRISIS_MERGE_MAX}`;
const MERGE_MESSAGE = `the FTS5 option crisismerge must be at most ${CRISIS_MERGE_MAX}`;
const IS_LARGE_SEQUENCE = `CAST(seq AS INTEGER) >= ${SEQUENCE_BOUND} OR rowid >= ${SEQUENCE_BOUND}`;

const TABLES_SQL = `
  SELECT schema, name, list.type, wr, sql
  FROM pragma_table_list AS list JOIN (
    SELECT 'main' AS schema, * FROM main.sqlite_schema UNION ALL
    SELECT 'temp', * FROM temp.sqlite_schema
  ) AS definition USING (schema, name)
  WHERE list.type IN ('table', 'shadow') AND definition.type = 'table'
    AND name NOT GLOB 'sqlite_*' AND name NOT GLOB '_flaredb_*'
  ORDER BY schema, name`;
const SEQUENCES_SQL = "SELECT schema FROM pragma_table_list('sqlite_sequence')";
const HIDES_ROWID_SQL = "SELECT 1 FROM pragma_table_xinfo(?, ?) WHERE lower(name) = '_rowid_'";

/** Describes each table of an imported database that is already beyond these limits. */
export function rowidProblems(connection: DatabaseSync): string[] {
  const all = (sql: string) => connection.prepare(sql).all();
  const problems = new Set<string>();
  for (const { schema, name, type, wr, sql } of all(TABLES_SQL)) {
    const check = (condition: string, message: string): void => {
      const rows = all(`SELECT 1 FROM ${quote(name)} NOT INDEXED WHERE ${condition} LIMIT 1`);
      if (rows.length > 0) problems.add(`table ${name}: ${message}`);
    };
    if (type === "shadow" && String(name).endsWith("_config")) check(IS_LARGE_MERGE, MERGE_MESSAGE);
    if (wr) continue;
    if (connection.prepare(HIDES_ROWID_SQL).all(name, schema).length > 0) {
      problems.add(`table ${name}: the column _rowid_ hides the rowid: use another name`);
    } else {check(
        `_rowid_ >= ${hasAutoincrement(String(sql)) ? SEQUENCE_BOUND : ROWID_MAX}`,
        MESSAGE,
      );}
  }
  if (all(SEQUENCES_SQL).length > 0) {
    for (const { name } of all(`SELECT name FROM sqlite_sequence WHERE ${IS_LARGE_SEQUENCE}`)) {
      problems.add(`table ${name}: ${MESSAGE}`);
    }
  }
  return [...problems];
}

/**
 * Enforces the rowid limit with temporary triggers. Virtual tables allow no triggers and are
 * queried instead.
 */
export class RowidGuard {
  readonly #connection: DatabaseSync;
  #probes: { query: StatementSync; message: string }[] = [];

  constructor(connection: DatabaseSync) {
    this.#connection = connection;
  }

  /** Installs the rowid checks on all existing tables. Earlier triggers must have been dropped. */
  install(): void {
    this.#probes = [];
    const hidesRowid = this.#connection.prepare(HIDES_ROWID_SQL);
    for (const { schema, name, type, wr, sql: definition } of this.#all(TABLES_SQL)) {
      const table = `${schema}.${quote(name)}`;
      if (type === "shadow" && String(name).endsWith("_config")) {
        this.#probe(`${table} WHERE ${IS_LARGE_MERGE}`, MERGE_MESSAGE);
      }
      if (wr) continue;
      if (type === "shadow") {
        this.#probe(`${table} WHERE _rowid_ = ${ROWID_MAX}`, MESSAGE);
        continue;
      }
      if (/_rowid_/i.test(String(definition)) && hidesRowid.all(name, schema).length > 0) {
        throw notReplicable(`the column _rowid_ of ${name} hides the rowid: use another name`);
      }
      const hasSequence = hasAutoincrement(String(definition));
      const [when, bound] = hasSequence ? ["BEFORE", SEQUENCE_BOUND] : ["AFTER", ROWID_MAX];
      for (const event of ["INSERT", "UPDATE"]) {
        this.#all(
          `CREATE TEMP TRIGGER ${quote(`_flaredb_${event}_${schema}_${name}`)} ${when} ${event} ` +
            `ON ${table} WHEN new._rowid_ >= ${bound} ` +
            `BEGIN SELECT RAISE(ABORT, '${MESSAGE}'); END`,
        );
      }
    }
  }

  /** Returns an error if a write to `targets` has left a virtual table or a counter out of bounds. */
  violation(targets: readonly string[]): StatementError | undefined {
    const failed = this.#probes.find(({ query }) => query.all().length > 0);
    if (failed !== undefined) return new StatementError(failed.message);
    if (!targets.includes("sqlite_sequence")) return undefined;
    const rows = this.#all(SEQUENCES_SQL).flatMap(({ schema }) =>
      this.#all(`SELECT 1 FROM ${schema}.sqlite_sequence WHERE ${IS_LARGE_SEQUENCE} LIMIT 1`)
    );
    return rows.length > 0 ? new StatementError(MESSAGE) : undefined;
  }

  #probe(source: string, message: string): void {
    this.#probes.push({ query: this.#connection.prepare(`SELECT 1 FROM ${source}`), message });
  }

  #all(sql: string) {
    return this.#connection.prepare(sql).all();
  }
}
