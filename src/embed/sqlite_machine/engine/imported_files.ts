/**
 * The steps of an import that read a whole database, and therefore run on a worker thread.
 *
 * @module
 */

import { errorMessage } from "../../../base/error_message.ts";
import { type Connection, PAGE_BYTES } from "../../../base/sqlite.ts";
import { CHILD_TABLES_SQL } from "./foreign_keys.ts";
import { toFailure } from "./queries.ts";
import { rowidProblems } from "./rowid_guard.ts";
import { VALUE_BYTES_MAX } from "./size_limits.ts";
import { quote } from "./statements.ts";

const ORPHANS_SQL = "SELECT parent, count(*) FROM pragma_foreign_key_check(?) GROUP BY parent";
const TABLES_SQL = "SELECT name FROM sqlite_schema WHERE type = 'table' AND rootpage > 0";
const STORED_COLUMNS_SQL = "SELECT name FROM pragma_table_xinfo(?) WHERE hidden <> 2";
const SIZE_SQL = "SELECT page_count * page_size FROM pragma_page_count, pragma_page_size";

/** Describes the rows that no replicated write could have stored. */
export function rowProblems(database: Connection): string[] {
  const problems = rowidProblems(database.driver);
  const checkEach = (tablesSql: string, check: typeof orphans): void => {
    for (const [table] of database.prepare(tablesSql).all()) {
      try {
        problems.push(...check(database, String(table)).map((it) => `table ${table}: ${it}`));
      } catch (error) {
        problems.push(`table ${table}: ${toFailure(error).message}: correct its definition`);
      }
    }
  };
  checkEach(CHILD_TABLES_SQL, orphans);
  const [[bytes]] = database.prepare(SIZE_SQL).all();
  if (Number(bytes) > VALUE_BYTES_MAX) checkEach(TABLES_SQL, oversizedValues);
  return problems;
}

/** A row without a parent would fail every later migration. See `checkNoOrphans`. */
function orphans(database: Connection, table: string): string[] {
  if (database.prepare(`SELECT 1 FROM ${quote(table)} LIMIT 1`).all().length === 0) return [];
  return database.prepare(ORPHANS_SQL).all(table).map(([parent, count]) =>
    `${count} ${count === 1 ? "row has" : "rows have"} no parent in ${parent}: delete or correct ` +
    "the rows that PRAGMA foreign_key_check lists"
  );
}

function oversizedValues(database: Connection, table: string): string[] {
  const conditions = database.prepare(STORED_COLUMNS_SQL).all(table)
    .map(([column]) => `octet_length(${quote(column)}) > ${VALUE_BYTES_MAX}`);
  return database.prepare(`SELECT 1 FROM ${quote(table)} WHERE 1 IN (${conditions}) LIMIT 1`).all()
    .map(() => `a value exceeds ${VALUE_BYTES_MAX} bytes: split it into several rows`);
}

/**
 * Copies a database with the page size and vacuum mode of a `SqliteMachine`, without syncing it.
 * Unlike `VACUUM`, `VACUUM INTO` keeps the rowids of a table without a primary key.
 */
export function rewriteInto(database: Connection, target: string): void {
  database.run("PRAGMA synchronous = off");
  database.run(`PRAGMA page_size = ${PAGE_BYTES}`);
  database.run("PRAGMA auto_vacuum = incremental");
  try {
    database.run("VACUUM INTO ?", target);
  } catch (cause) {
    if (!errorMessage(cause).includes("too many attached")) throw cause;
    throw new Error("the runtime forbids VACUUM INTO: on Deno, use --allow-all", { cause });
  }
}
