/**
 * Reproducible log entries for tests that drive a `SqliteMachine` without a `Database`.
 *
 * @module
 */

import type { Entry } from "../../../../src/embed/sqlite_machine/mod.ts";
import { sqlEntry } from "../../sql_entry.ts";

/** Returns an empty batch, apart from the given fields. */
export function entryOf(fields: Partial<Entry> = {}): Entry {
  return { ...sqlEntry(), id: "", ...fields };
}

/** Returns the entry of a database's first migration. */
export function schemaEntry(sql: string): Entry {
  const statements = [{ name: "1", sql, args: [] }];
  return entryOf({ kind: "migrations", statements, isBackground: true });
}
