/**
 * Finds the tables that an entry changes, including through triggers and foreign key actions.
 * `node:sqlite` has no update hook, so temporary triggers report them.
 *
 * @module
 */

import type { DatabaseSync } from "node:sqlite";
import { parseScript, quote, targetTables } from "./statements.ts";

const TABLES_SQL = `
  SELECT name, type FROM pragma_table_list
  WHERE schema = 'main' AND type IN ('table', 'virtual')
    AND name NOT GLOB 'sqlite_*' AND name NOT GLOB '_flaredb_*'
  ORDER BY name`;
const TRIGGERS_SQL = "SELECT tbl_name, sql FROM main.sqlite_schema WHERE type = 'trigger'";

/** Collects the names of changed tables. */
export class ChangedTables {
  readonly #connection: DatabaseSync;
  readonly #changed = new Set<string>();
  #tables: string[] = [];
  /**
   * Virtual tables allow no triggers. By lower-case name, these are the ones that a write to a table
   * changes: the table itself, or the targets of its triggers.
   */
  readonly #virtualTargets = new Map<string, string[]>();

  constructor(connection: DatabaseSync) {
    this.#connection = connection;
    connection.function("_flaredb_changed", (table) => {
      this.#changed.add(this.#tables[table as number]);
      return null;
    });
  }

  /** Creates the triggers on all existing tables. Earlier ones must have been dropped. */
  install(): void {
    const tables = this.#connection.prepare(TABLES_SQL).all();
    const namesOf = (type: string) =>
      tables.filter((table) => table.type === type).map(({ name }) => String(name));
    this.#tables = namesOf("table");
    for (const [at, name] of this.#tables.entries()) {
      for (const event of ["INSERT", "UPDATE", "DELETE"]) {
        this.#connection.prepare(
          `CREATE TEMP TRIGGER _flaredb_changed_${event}_${at} AFTER ${event} ` +
            `ON main.${quote(name)} BEGIN SELECT _flaredb_changed(${at}); END`,
        ).all();
      }
    }
    const virtual = namesOf("virtual");
    this.#virtualTargets.clear();
    if (virtual.length === 0) return;
    for (const name of virtual) this.#virtualTargets.set(name.toLowerCase(), [name]);
    for (const { tbl_name, sql } of this.#connection.prepare(TRIGGERS_SQL).all()) {
      const targets = parseScript(String(sql)).flatMap(targetTables);
      const owner = String(tbl_name).toLowerCase();
      this.#virtualTargets.set(owner, [
        ...this.#virtualTargets.get(owner) ?? [],
        ...virtual.filter((name) => targets.includes(name.toLowerCase())),
      ]);
    }
  }

  /** Records that a statement changed rows of its target tables. */
  wrote(targets: Iterable<string>): void {
    if (this.#virtualTargets.size === 0) return;
    for (const target of targets) {
      for (const name of this.#virtualTargets.get(target.toLowerCase()) ?? []) {
        this.#changed.add(name);
      }
    }
  }

  /** Records a schema change, as a change of `sqlite_schema`. */
  defined(): void {
    this.#changed.add("sqlite_schema");
  }

  /** Returns the tables that changed since the last call, sorted by name. */
  take(): string[] {
    this.wrote(this.#changed);
    const names = [...this.#changed].sort();
    this.#changed.clear();
    return names;
  }
}
