/**
 * Rejects statements by their text alone. The checks are lexical because SQLite's authorizer is
 * missing on Node 22 and reports different calls on Bun. They guard against mistakes and are not a
 * sandbox for untrusted SQL.
 *
 * @module
 */

import { notReplicable, StatementError } from "./model.ts";
import { isLocalPragmaTable, pragmaOf } from "./pragmas.ts";
import { tableReferences } from "./references.ts";
import { createdBy, kindOf, type ParsedStatement, targetTables } from "./statements.ts";
import { unquote, words } from "./tokens.ts";

const IS_ATOMIC = "use db.transaction() or db.batch(); a migration is atomic by itself";
const READ_IT = "its result differs between members, so read it outside of a write";

/** The fix for each kind of statement that cannot be replicated. */
const ALTERNATIVES = new Map([
  ["begin", IS_ATOMIC],
  ["commit", IS_ATOMIC],
  ["end", IS_ATOMIC],
  ["rollback", IS_ATOMIC],
  ["attach", "keep all tables in one database"],
  ["detach", "keep all tables in one database"],
  ["vacuum", "use saveBackup() for a copy"],
  ["explain", READ_IT],
]);

/**
 * Tables and functions that expose a member's file, connection or SQLite build. `sqlite_schema` does
 * not: with `auto_vacuum`, root pages are numbered by the history of the schema alone.
 */
const LOCAL_TABLES = words(`dbstat sqlite_dbpage sqlite_stmt sqlite_temp_master
  sqlite_temp_schema`);
const LOCAL_FUNCTIONS = words(`fts3_tokenizer fts5_source_id sqlite_compileoption_get
  sqlite_compileoption_used sqlite_offset sqlite_source_id sqlite_version`);

/** Tokens that the name of a schema object or savepoint follows. A string is a name there too. */
const BEFORE_NAME = words("table index view trigger exists references to savepoint release .");

/** Rejects anything but a query. An open transaction, for example, would make reads stale. */
export function checkQuery(statement: ParsedStatement): void {
  const { tokens } = statement;
  const kind = kindOf(statement);
  if (kind === "query") return;
  if (kind !== "setting") {
    throw new StatementError(`a read-only connection cannot run ${tokens[0].toUpperCase()}`);
  }
  const { name, isOn } = pragmaOf(tokens)!;
  // In SQLite too, defer_foreign_keys ends with the statement's own transaction.
  if (name === "defer_foreign_keys" || isOn === (name === "foreign_keys")) return;
  throw notReplicable(
    `PRAGMA ${name} would not affect later calls: put it in the migration, batch or transaction ` +
      "that needs it",
  );
}

/** Rejects a statement whose effect could depend on the member or on how entries are batched. */
export function checkReplicated(statement: ParsedStatement): void {
  const { tokens } = statement;
  const pragma = pragmaOf(tokens);
  if (pragma?.effect === "local") reject(`PRAGMA ${pragma.name}`, READ_IT);
  if (pragma?.effect === "unsupported") {
    reject(`this value of PRAGMA ${pragma.name}`, "all members use SQLite's default, so remove it");
  }
  if (kindOf(statement) === "other" || tokens[0] === "explain") {
    const fix = ALTERNATIVES.get(tokens[0]);
    if (fix === undefined) throw new StatementError(`near "${tokens[0]}": syntax error`);
    reject(tokens[0].toUpperCase(), fix);
  }
  const { type, module = "" } = createdBy(statement) ?? {};
  // Their automatic merges run once per transaction, so their index depends on batching.
  if (/^fts[34]$/.test(module)) reject(module.toUpperCase(), "use FTS5");
  const targets = targetTables(statement);
  // The counters are checked between statements, which would be too late.
  if (type === "trigger" && targets.includes("sqlite_sequence")) {
    reject("a trigger that changes sqlite_sequence", "change it in a statement of its own");
  }
  targets.forEach(checkName);
  for (const { name } of tableReferences(tokens)) checkName(name);
  for (const [at, token] of tokens.entries()) {
    const [previous, next] = [tokens[at - 1], tokens[at + 1]];
    if (type === "virtual" || BEFORE_NAME.has(previous)) checkName(unquote(token));
    if (next === "(" && LOCAL_FUNCTIONS.has(unquote(token))) reject(`${token}()`, READ_IT);
    if (
      next === "." && unquote(token) === "temp" && /sqlite_(master|schema)/.test(tokens[at + 2])
    ) {
      checkName("sqlite_temp_schema");
    }
  }
}

function checkName(name: string): void {
  if (name.startsWith("_flaredb_")) reject(`the name ${name}`, "its prefix is reserved");
  if (LOCAL_TABLES.has(name) || isLocalPragmaTable(name)) reject(`the table ${name}`, READ_IT);
}

function reject(subject: string, fix: string): never {
  throw notReplicable(`${subject} is not allowed in a replicated write: ${fix}`);
}
