/**
 * Makes SQLite's table rebuild (create, copy, drop, rename) keep child rows and AUTOINCREMENT
 * counters. The usual `PRAGMA foreign_keys = OFF` has no effect in a transaction, and drizzle-kit
 * emits it only for the first rebuild of a script. `DROP TABLE` therefore never runs foreign key
 * actions here, and the constraints are checked when the script ends.
 *
 * @module
 */

import type { DatabaseSync } from "node:sqlite";
import type { SqlParameter } from "../../../base/sqlite.ts";
import { StatementError } from "./model.ts";
import {
  FOREIGN_KEYS_PRAGMA,
  hasAutoincrement,
  isWrite,
  type ParsedStatement,
  quote,
  targetTables,
} from "./statements.ts";

const SQLITE_CONSTRAINT_FOREIGNKEY = 787;
const ACTION = /^(CASCADE|SET)/;

const FOREIGN_KEYS_SQL = `
  SELECT child.name AS child, "table" AS parent, on_update, on_delete,
    json_group_array("from") AS columns
  FROM main.sqlite_schema AS child, pragma_foreign_key_list(child.name)
  WHERE child.type = 'table' GROUP BY child.name, id`;
const TABLE_SQL =
  "SELECT name, sql FROM main.sqlite_schema WHERE type = 'table' AND name = ? COLLATE NOCASE";

/** Runs the statements of one script. Must be closed. */
export class TableRebuilds {
  readonly #connection: DatabaseSync;
  /** The highest counter of each table name that was dropped or renamed. */
  readonly #counters = new Map<string, bigint>();
  #areForeignKeysOff = false;
  #isDeferred = false;

  constructor(connection: DatabaseSync) {
    this.#connection = connection;
  }

  /** Handles `PRAGMA foreign_keys`. */
  acceptPragma({ tokens }: ParsedStatement): void {
    this.#areForeignKeysOff = FOREIGN_KEYS_PRAGMA.exec(tokens.join(" "))![1] === undefined;
    if (this.#areForeignKeysOff) this.#defer();
  }

  /** Calls `execute`, which runs `statement`. */
  run(statement: ParsedStatement, execute: () => void): void {
    const { tokens } = statement;
    const isDrop = tokens[0] === "drop" && tokens[1] === "table";
    const isRename = tokens[0] === "alter" && tokens.at(-3) === "rename" && tokens.at(-2) === "to";
    if (this.#areForeignKeysOff && isWrite(statement)) this.#checkNoAction(statement);
    if (isDrop || isRename) this.#saveCounters();
    const cleanup = isDrop ? this.#protectChildren(statement) : [];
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
    if (!this.#isDeferred) return;
    const [orphan] = this.#all('SELECT "table", parent FROM pragma_foreign_key_check LIMIT 1');
    if (orphan === undefined) return;
    throw new StatementError(
      `FOREIGN KEY constraint failed: rows of ${orphan.table} have no parent in ${orphan.parent}: ` +
        "keep the parent rows, or delete or update the child rows in the same migration",
      SQLITE_CONSTRAINT_FOREIGNKEY,
    );
  }

  /** Enforces foreign keys immediately again. This also resets SQLite's count of violations. */
  close(): void {
    if (this.#isDeferred) this.#all("PRAGMA defer_foreign_keys = OFF");
  }

  #defer(): void {
    this.#isDeferred = true;
    this.#all("PRAGMA defer_foreign_keys = ON");
  }

  /** Returns the foreign keys whose parent is a table that `statement` changes. */
  #referencesTo(statement: ParsedStatement) {
    const targets = targetTables(statement);
    return this.#all(FOREIGN_KEYS_SQL)
      .filter(({ parent }) => targets.includes(String(parent).toLowerCase()));
  }

  /** Rejects a write that would run an action, which the script expects to be disabled. */
  #checkNoAction(statement: ParsedStatement): void {
    const { tokens } = statement;
    const deletes = tokens.some((token, at) =>
      token === "delete" || (token === "replace" && tokens[at + 1] !== "(")
    );
    for (const { child, parent, on_delete, on_update } of this.#referencesTo(statement)) {
      const isUpdated = tokens.includes("update") && ACTION.test(String(on_update));
      if (!isUpdated && !(deletes && ACTION.test(String(on_delete)))) continue;
      throw new StatementError(
        `PRAGMA foreign_keys = OFF cannot keep this write to ${parent} from changing ${child}: ` +
          "move it outside of the pragmas to run the foreign key's action, or rebuild the table",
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
        `CREATE INDEX ${index} ON ${quote(child)} (${JSON.parse(`${columns}`).map(quote)})`,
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
    for (const { name, seq } of this.#all("SELECT lower(name) AS name, seq FROM sqlite_sequence")) {
      const saved = this.#counters.get(`${name}`) ?? 0n;
      if ((seq as bigint) > saved) this.#counters.set(`${name}`, seq as bigint);
    }
  }

  #restoreCounters(): void {
    for (const [key, counter] of this.#counters) {
      const [table] = this.#all(TABLE_SQL, key);
      if (table === undefined || !hasAutoincrement(`${table.sql}`)) continue;
      const sql = "UPDATE sqlite_sequence SET seq = max(seq, ?) WHERE name = ? RETURNING 1";
      if (this.#all(sql, counter, table.name).length > 0) continue;
      this.#all("INSERT INTO sqlite_sequence VALUES (?, ?)", table.name, counter);
    }
  }

  #all(sql: string, ...args: SqlParameter[]) {
    const statement = this.#connection.prepare(sql);
    statement.setReadBigInts(true);
    return statement.all(...args);
  }
}
