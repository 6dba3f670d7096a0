/**
 * Offline verification of a `SqliteMachine` database.
 *
 * @module
 */

import type { Connection } from "../../base/sqlite.ts";

/** Reports structural corruption and returns the applied index. Throws if it is unreadable. */
export function verifyDatabase(database: Connection, report: (problem: string) => void): number {
  for (const [found] of database.prepare("PRAGMA integrity_check(20)").all()) {
    if (found === "ok") continue;
    report(`SQLite's integrity check reports: ${String(found).replaceAll("\n", " ")}`);
  }
  if (database.prepare("SELECT 1 FROM sqlite_schema").all().length === 0) return 0;
  const [row] = database.prepare("SELECT json FROM _flaredb_state WHERE format = 1").all();
  const lastApplied = row && JSON.parse(String(row[0])).lastApplied;
  if (Number.isSafeInteger(lastApplied)) return lastApplied;
  throw new RangeError("the applied index is missing or has an unknown format");
}
