/**
 * Identifies the runtime's SQLite by everything that can change the result of a statement.
 *
 * @module
 */

import { createHash } from "node:crypto";
import { DatabaseSync } from "node:sqlite";
import { limitValueSize } from "./engine/size_limits.ts";

/** Compile options that describe the platform and do not affect SQL. */
const PLATFORM_OPTION = /^(COMPILER|MUTEX_|ATOMIC_|HAVE_|MAX_MMAP_SIZE)/;

/** Statements that reveal the settings a driver makes, and how it converts values. */
const DRIVER_PROBES = [
  // Defensive mode ignores this assignment.
  "PRAGMA schema_version = 1",
  "PRAGMA schema_version",
  'SELECT "double-quoted string"',
  "PRAGMA foreign_keys",
  "PRAGMA trusted_schema",
  "PRAGMA recursive_triggers",
  "PRAGMA legacy_alter_table",
  // If the driver truncates this text, queries are rewritten, which can change their plans.
  "SELECT char(97, 0, 98)",
  // Transactions hash decoded text: invalid, truncated and surrogate UTF-8, and a byte order mark.
  ...["61ff62", "61e282", "eda080", "efbbbf61"].map((hex) => `SELECT CAST(x'${hex}' AS TEXT)`),
];

/**
 * Returns the SQLite version and a fingerprint of its compile options and the driver's behavior.
 *
 * @param database A new in-memory database, which this function closes.
 */
export function localBuild(database: DatabaseSync = new DatabaseSync(":memory:")): string {
  const values = (sql: string) => database.prepare(sql).all().flatMap(Object.values);
  try {
    const options = values("PRAGMA compile_options").filter((name) => !PLATFORM_OPTION.test(name));
    const settings = DRIVER_PROBES.map((sql) => {
      try {
        return values(sql);
      } catch {
        return "rejected";
      }
    });
    if (!limitValueSize(database)) settings.push(["no limits"]);
    const [version] = values("SELECT sqlite_version()");
    const hash = createHash("sha256").update(JSON.stringify([options, settings])).digest("hex");
    return `${version}-${hash.slice(0, 8)}`;
  } finally {
    database.close();
  }
}
