/**
 * Makes SQLite's table rebuild (create, copy, drop, rename) keep child rows and AUTOINCREMENT
 * counters. The usual `PRAGMA foreign_keys = OFF` has no effect in a transaction, and drizzle-kit
 * emits it only for the first rebuild of a script. `DROP TABLE` therefore never runs foreign key
 * actions here, and the constraints are checked when the script ends.
 *
 * Migrations run with SQLite's foreign keys off, and triggers stand in for the actions. A batch or
 * transaction needs a violation to fail its statement, so it keeps them on, and triggers suppress
 * the actions of DROP TABLE.
 *
 * @module
 */

import type { DatabaseSync } from "node:sqlite";
import type { SqlParameter } from "../../../base/sqlite.ts";
import { changesChildren, checkNoOrphans, type ForeignKey, foreignKeysOf } from "./foreign_keys.ts";
import { StatementError } from "./model.ts";
import type { Pragma } from "./pragmas.ts";
import {
  hasAutoincrement,
  isWrite,
  type ParsedStatement,
  quote,
  targetTables,
} from "./statements.ts";

/** Virtual tables have no root page, so they precede their shadow tables. */
const TEMPORARY_OBJECTS_SQL = `
  SELECT type, name FROM temp.sqlite_schema
  WHERE name NOT GLOB '_flaredb_*' AND name NOT GLOB 'sqlite_*' ORDER BY rootpage`;
const COUNTERS_SQL =
  "SELECT lower(name) AS name, CAST(seq AS INTEGER) AS seq FROM main.sqlite_sequence";
const TABLE_SQL =
  "SELECT name, sql FROM main.sqlite_schema WHERE type = 'table' AND name = ? COLLATE NOCASE";

/** Runs the statements of one script. Must be closed. */
export class TableRebuilds {
  readonly #connection: DatabaseSync;
  /** The highest counter of each table name that was dropped or renamed. */
  readonly #counters = new Map<string, bigint>();
  readonly #isMigration: boolean;
  #areForeignKeysOff = false;
  /** Whether the foreign keys must be checked when the script ends. */
  #isDeferred = false;

  constructor(connection: DatabaseSync, isMigration: boolean) {
    this.#connection = connection;
    this.#isMigration = isMigration;
  }

  /** Whether writes need the triggers of `installActions`. */
  get needsActions(): boolean {
    return this.#isMigration && !this.#areForeignKeysOff;
  }

  /** Changes a setting until `close`. */
  set({ name, isOn }: Pragma): void {
    if (name === "legacy_alter_table") this.#all(`PRAGMA legacy_alter_table = ${isOn}`);
    if (name === "foreign_keys") this.#areForeignKeysOff = !isOn;
    if (this.#areForeignKeysOff || (name === "defer_foreign_keys" && isOn)) this.#defer();
  }

  /** Calls `execute`, which runs `statement`. */
  run(statement: ParsedStatement, execute: () => void): void {
    const { tokens } = statement;
    const isDrop = tokens[0] === "drop" && tokens[1] === "table";
    const isRename = tokens[0] === "alter" && tokens.at(-3) === "rename" && tokens.at(-2) === "to";
    const writes = isWrite(statement);
    if (this.#isMigration) {
      const addsKey = tokens[0] === "alter" && tokens.includes("references");
      this.#isDeferred ||= writes || isDrop || isRename || addsKey;
    } else if (this.#areForeignKeysOff && writes) this.#checkNoAction(statement);
    if (writes && targetTables(statement).includes("sqlite_sequence")) {
      // Otherwise a saved counter would later overwrite the one that the script sets.
      for (const key of this.#restoreCounters()) this.#counters.delete(key);
    }
    if (isDrop || isRename) this.#saveCounters();
    const cleanup = isDrop && !this.#isMigration ? this.#protectChildren(statement) : [];
    try {
      execute();
    } finally {
      // A transaction may catch the error and continue.
      for (const sql of cleanup) this.#all(sql);
    }
    if (isRename) this.#restoreCounters();
  }

  /** Restores the counters, and throws if the script left a row without its parent. */
  finish(): void {
    this.#restoreCounters();
    if (this.#isDeferred) checkNoOrphans(this.#connection);
    if (!this.#isMigration) return;
    // The next migration must have the same effect whether or not it shares this one's connection.
    for (const { type, name } of this.#all(TEMPORARY_OBJECTS_SQL)) {
      this.#all(`DROP ${type} IF EXISTS temp.${quote(name)}`);
    }
  }

  /** Restores the default settings. This also resets SQLite's count of violations. */
  close(): void {
    if (this.#isDeferred) this.#all("PRAGMA defer_foreign_keys = OFF");
    this.#all("PRAGMA legacy_alter_table = OFF");
  }

  #defer(): void {
    this.#isDeferred = true;
    this.#all("PRAGMA defer_foreign_keys = ON");
  }

  /** Returns the foreign keys whose parent is a table that `statement` changes. */
  #referencesTo(statement: ParsedStatement): ForeignKey[] {
    const targets = targetTables(statement);
    return foreignKeysOf(this.#connection)
      .filter(({ parent }) => targets.includes(parent.toLowerCase()));
  }

  /** Rejects a write that would run an action, which the script expects to be disabled. */
  #checkNoAction(statement: ParsedStatement): void {
    const { tokens } = statement;
    const deletes = tokens.some((token, at) =>
      token === "delete" || (token === "replace" && tokens[at + 1] !== "(")
    );
    for (const { child, parent, onDelete, onUpdate } of this.#referencesTo(statement)) {
      const isUpdated = tokens.includes("update") && changesChildren(onUpdate);
      if (!isUpdated && !(deletes && changesChildren(onDelete))) continue;
      throw new StatementError(
        `PRAGMA foreign_keys = OFF cannot keep this write to ${parent} from changing ${child}: ` +
          "move it outside of the pragmas to run the foreign key's action, or use db.migrate()",
      );
    }
  }

  /** Suppresses the actions of a DROP TABLE. Returns the statements that undo this. */
  #protectChildren(statement: ParsedStatement): string[] {
    return this.#referencesTo(statement).flatMap(({ child, columns }, at) => {
      this.#defer();
      // Without an index, SQLite scans the child table for every row of the parent.
      const index = `main._flaredb_children_${at}`;
      this.#all(
        `CREATE INDEX ${index} ON ${quote(child)} (${columns.map(({ from }) => quote(from))})`,
      );
      const triggers = ["DELETE", "UPDATE"].map((event) => {
        const name = `_flaredb_keep_${event}_${at}`;
        this.#all(
          `CREATE TEMP TRIGGER ${name} BEFORE ${event} ON main.${quote(child)} ` +
            "BEGIN SELECT RAISE(IGNORE); END",
        );
        return `DROP TRIGGER IF EXISTS temp.${name}`;
      });
      return [`DROP INDEX IF EXISTS ${index}`, ...triggers];
    });
  }

  #saveCounters(): void {
    if (this.#all(TABLE_SQL, "sqlite_sequence").length === 0) return;
    for (const { name, seq } of this.#all(COUNTERS_SQL)) {
      const saved = this.#counters.get(`${name}`) ?? 0n;
      if ((seq as bigint) > saved) this.#counters.set(`${name}`, seq as bigint);
    }
  }

  /** Returns the keys of the counters whose tables exist. */
  #restoreCounters(): string[] {
    const restored: string[] = [];
    for (const [key, counter] of this.#counters) {
      const [table] = this.#all(TABLE_SQL, key);
      if (table === undefined || !hasAutoincrement(`${table.sql}`)) continue;
      restored.push(key);
      const sql = "UPDATE main.sqlite_sequence SET seq = max(seq, ?) WHERE name = ? RETURNING 1";
      if (this.#all(sql, counter, table.name).length > 0) continue;
      this.#all("INSERT INTO main.sqlite_sequence VALUES (?, ?)", table.name, counter);
    }
    return restored;
  }

  #all(sql: string, ...args: SqlParameter[]) {
    const statement = this.#connection.prepare(sql);
    statement.setReadBigInts(true);
    return statement.all(...args);
  }
}
