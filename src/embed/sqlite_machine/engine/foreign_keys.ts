/**
 * Makes up for two limits of SQLite's foreign keys: a transaction cannot switch them, or check them
 * before COMMIT.
 *
 * @module
 */

import type { DatabaseSync, StatementSync } from "node:sqlite";
import { StatementError } from "./model.ts";
import { quote } from "./statements.ts";

const SQLITE_CONSTRAINT_FOREIGNKEY = 787;

const FOREIGN_KEYS_SQL = `
  SELECT json_object(
    'child', child.name, 'parent', "table", 'onUpdate', on_update, 'onDelete', on_delete,
    'columns', json_group_array(json_object(
      'from', "from",
      'to', (SELECT name FROM pragma_table_xinfo("table", 'main')
        WHERE iif("to" IS NULL, pk = seq + 1, name = "to" COLLATE NOCASE)),
      'byDefault', (SELECT dflt_value FROM pragma_table_xinfo(child.name, 'main')
        WHERE name = "from")))) AS json
  FROM main.sqlite_schema AS child, pragma_foreign_key_list(child.name, 'main')
  WHERE child.type = 'table' GROUP BY child.name, id`;
/** Query for the tables that have a foreign key. */
export const CHILD_TABLES_SQL = `
  SELECT DISTINCT name FROM main.sqlite_schema, pragma_foreign_key_list(name, 'main')
  WHERE type = 'table' ORDER BY name`;

/** A foreign key. `to` is null if the parent table or its column does not exist. */
export interface ForeignKey {
  readonly child: string;
  readonly parent: string;
  readonly onUpdate: string;
  readonly onDelete: string;
  readonly columns: readonly { from: string; to: string | null; byDefault: string | null }[];
}

/** Returns all foreign keys of the database. */
export function foreignKeysOf(connection: DatabaseSync): ForeignKey[] {
  return connection.prepare(FOREIGN_KEYS_SQL).all().map(({ json }) => JSON.parse(String(json)));
}

/** Returns whether an action of a foreign key changes the child rows. */
export function changesChildren(action: string): boolean {
  return /^(CASCADE|SET)/.test(action);
}

/** Throws if a row has no parent. Reads all tables that have a foreign key. */
export function checkNoOrphans(connection: DatabaseSync): void {
  const check = connection.prepare(
    "SELECT parent FROM pragma_foreign_key_check(?, 'main') LIMIT 1",
  );
  for (const { name } of connection.prepare(CHILD_TABLES_SQL).all()) {
    // The check fails for a malformed key, which many histories correct in a later migration.
    if (connection.prepare(`SELECT 1 FROM main.${quote(name)} LIMIT 1`).all().length === 0) {
      continue;
    }
    const [orphan] = check.all(name);
    if (orphan === undefined) continue;
    throw new StatementError(
      `FOREIGN KEY constraint failed: rows of ${name} have no parent in ${orphan.parent}: ` +
        "keep the parent rows, or delete or update the child rows in the same migration",
      SQLITE_CONSTRAINT_FOREIGNKEY,
    );
  }
}

/** Creates temporary triggers that run the actions of all foreign keys, while SQLite's are off. */
export function installActions(connection: DatabaseSync): void {
  for (const [at, key] of foreignKeysOf(connection).entries()) {
    if (key.columns.some(({ to }) => to === null)) continue;
    for (const [event, action] of [["DELETE", key.onDelete], ["UPDATE", key.onUpdate]]) {
      if (!changesChildren(action)) continue;
      const changed = key.columns.map(({ to }) => `old.${quote(to)} IS NOT new.${quote(to)}`);
      connection.prepare(
        `CREATE TEMP TRIGGER _flaredb_action_${event}_${at} AFTER ${event} ` +
          `ON main.${quote(key.parent)} WHEN ${event === "DELETE" ? 1 : changed.join(" OR ")} ` +
          `BEGIN ${actionSql(key, event, action)}; END`,
      ).all();
    }
  }
}

function actionSql({ child, parent, columns }: ForeignKey, event: string, action: string): string {
  const table = quote(child);
  const keyOf = (row: string) => columns.map(({ to }) => `${row}.${quote(to)}`);
  const reference = columns.map(({ from }) => `${table}.${quote(from)}`);
  const isChild = `(${keyOf("old")}) = (${reference})`;
  if (event === "UPDATE" || action !== "CASCADE") {
    const assignments = columns.map(({ from, to, byDefault }) => {
      if (action === "CASCADE") return `${quote(from)} = new.${quote(to)}`;
      return `${quote(from)} = (${action === "SET DEFAULT" ? byDefault : null})`;
    });
    return `UPDATE ${table} SET ${assignments} WHERE ${isChild}`;
  }
  if (child.toLowerCase() !== parent.toLowerCase()) return `DELETE FROM ${table} WHERE ${isChild}`;
  // A trigger does not fire itself, so it must find all descendants.
  return `DELETE FROM ${table} WHERE (${reference}) IN (
    WITH RECURSIVE _flaredb_gone (${columns.map(({ to }) => quote(to))}) AS (
      SELECT ${keyOf("old")} UNION
      SELECT ${keyOf(table)} FROM _flaredb_gone JOIN ${table}
        ON (${keyOf("_flaredb_gone")}) = (${reference}))
    SELECT * FROM _flaredb_gone)`;
}

/**
 * Tells in constant time whether COMMIT would fail for a deferred foreign key. Entries share a
 * transaction, so its COMMIT is too late, and `node:sqlite` does not expose SQLite's count of
 * violations. But SQLite searches for the children of a new parent row only while that count is not
 * zero, and a generated column reveals the search.
 */
export class DeferredKeys {
  readonly #insert: StatementSync;
  readonly #delete: StatementSync;
  #searches = 0;

  constructor(connection: DatabaseSync) {
    connection.function("_flaredb_searched", { deterministic: true }, (_id) => {
      this.#searches++;
      return null;
    });
    connection.exec(`
      CREATE TEMP TABLE _flaredb_parent (id INTEGER PRIMARY KEY);
      CREATE TEMP TABLE _flaredb_child (id, parent AS (_flaredb_searched(id))
        REFERENCES _flaredb_parent DEFERRABLE INITIALLY DEFERRED);
      INSERT INTO _flaredb_child VALUES (0)`);
    this.#insert = connection.prepare("INSERT INTO temp._flaredb_parent VALUES (0)");
    this.#delete = connection.prepare("DELETE FROM temp._flaredb_parent");
  }

  /** Throws if a deferred foreign key is violated. */
  check(): void {
    this.#searches = 0;
    this.#insert.all();
    const isViolated = this.#searches > 0;
    this.#delete.all();
    if (!isViolated) return;
    throw new StatementError("FOREIGN KEY constraint failed", SQLITE_CONSTRAINT_FOREIGNKEY);
  }
}
