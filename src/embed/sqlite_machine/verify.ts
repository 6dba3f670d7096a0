/**
 * Offline verification of a `SqliteMachine` database.
 *
 * @module
 */

import { TOO_NEW_ADVICE } from "../../base/library_version.ts";
import type { Connection } from "../../base/sqlite.ts";
import { METADATA_VERSION } from "./engine/metadata.ts";

/** Reports structural corruption and returns the applied index. Throws if it is unreadable. */
export function verifyDatabase(database: Connection, report: (problem: string) => void): number {
  for (const problem of database.integrityProblems()) report(problem);
  if (database.prepare("SELECT 1 FROM sqlite_schema").all().length === 0) return 0;
  const [row] = database.prepare("SELECT json, format FROM _flaredb_state").all();
  if (row && row[1] !== METADATA_VERSION) {
    throw new RangeError(`unsupported database format ${row[1]}: ${TOO_NEW_ADVICE}`);
  }
  const lastApplied = row && JSON.parse(String(row[0])).lastApplied;
  if (Number.isSafeInteger(lastApplied)) return lastApplied;
  throw new RangeError("the applied index is missing");
}
