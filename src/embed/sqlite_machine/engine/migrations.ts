/**
 * The table of applied migrations. It is consulted in `apply`, so a migration runs once even if
 * several members propose it at the same time.
 *
 * @module
 */

import { createHash } from "node:crypto";
import type { DatabaseSync } from "node:sqlite";
import { FAILURE_CODES, StatementError } from "./model.ts";
import { kindOf, type ParsedStatement, parseScript, tokensOf } from "./statements.ts";
import { scan } from "./tokens.ts";

/** The comment with which goose, sql-migrate and dbmate start a direction's section of a file. */
const SECTION = /^--\s*(?:\+goose\s+|\+migrate\s+|migrate:)(up|down)\b/i;
const TRANSACTION_CONTROL =
  /^(begin( deferred| immediate| exclusive)?|commit|end)( transaction( \S+)?)?$/;

/** Checksum of a migration that ran before an import, until its script is first seen. */
const UNKNOWN_CHECKSUM = "";

/** Statement that creates the table. */
export const MIGRATIONS_SCHEMA = "CREATE TABLE _flaredb_migrations " +
  "(name TEXT PRIMARY KEY, checksum TEXT NOT NULL, applied_at TEXT NOT NULL) WITHOUT ROWID";

/** Query for the name and checksum of each applied migration. */
export const APPLIED_MIGRATIONS_SQL = "SELECT name, checksum FROM _flaredb_migrations";

/** Returns a checksum that ignores comments, spacing and line endings, which tools may change. */
export function checksumOf(script: string): string {
  const statements = parseScript(upSections(script.replaceAll("\r\n", "\n"))).map(tokensOf);
  return createHash("sha256").update(JSON.stringify(statements)).digest("hex").slice(0, 16);
}

/** Records that an imported database already has the effects of a migration. */
export function recordImportedMigration(connection: DatabaseSync, name: string): void {
  connection.prepare("INSERT OR IGNORE INTO _flaredb_migrations VALUES (?, ?, '')").all(
    name,
    UNKNOWN_CHECKSUM,
  );
}

/** Records a migration. Returns false if it has already been applied. */
export function recordMigration(connection: DatabaseSync, name: string, script: string): boolean {
  const checksum = checksumOf(script);
  const [applied] = connection.prepare(`${APPLIED_MIGRATIONS_SQL} WHERE name = ?`).all(name);
  if (applied === undefined || applied.checksum === UNKNOWN_CHECKSUM) {
    connection.prepare("REPLACE INTO _flaredb_migrations VALUES (?, ?, CURRENT_TIMESTAMP)")
      .all(name, checksum);
    return applied === undefined;
  }
  if (applied.checksum === checksum) return false;
  throw new StatementError(
    "its statements differ from those that were applied under this name: restore them, and make " +
      "changes in a new migration",
    FAILURE_CODES.MIGRATION_CHANGED,
  );
}

/**
 * Returns the statements that a migration runs. It is atomic without its own BEGIN and COMMIT, and
 * its caller never sees the result of a pragma that only reads.
 */
export function statementsOf(script: string): ParsedStatement[] {
  return parseScript(upSections(script)).filter((statement) => {
    const { tokens } = statement;
    if (tokens[0] === "pragma") return kindOf(statement) !== "query";
    return !TRANSACTION_CONTROL.test(tokens.slice(0, 5).join(" "));
  });
}

/** Removes the sections that undo a migration, which would otherwise drop what it has just created. */
function upSections(script: string): string {
  let [kept, start, isUp] = ["", 0, true];
  for (const { token, index } of scan(script)) {
    const direction = SECTION.exec(token)?.[1];
    if (direction === undefined) continue;
    if (isUp) kept += script.slice(start, index);
    [start, isUp] = [index, direction.toLowerCase() === "up"];
  }
  return isUp ? kept + script.slice(start) : kept;
}
