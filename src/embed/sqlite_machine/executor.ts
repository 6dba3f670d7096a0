/**
 * Runs the application's SQL on the writable connection, with one savepoint per log entry.
 *
 * @module
 */

import type { DatabaseSync, StatementSync } from "node:sqlite";
import { type ApplyError, type LogCommand, toApplyError } from "../../node/mod.ts";
import { SqlError, type SqlWriter } from "./contract.ts";
import { Functions } from "./functions.ts";
import { rebuildIndexes } from "./indexes.ts";
import { classify, Query, QueryCache, sqlReader } from "./queries.ts";
import { RowidGuard } from "./rowid_guard.ts";
import {
  checkReplicated,
  indexedFunctions,
  isDefinition,
  type ParsedStatement,
  parseScript,
  targetTables,
} from "./statements.ts";
import { TableRebuilds } from "./table_rebuilds.ts";

type Entry = Pick<LogCommand, "index" | "timeMs">;

const SHADOW_TABLES_SQL = "SELECT name FROM pragma_table_list WHERE type = 'shadow'";

/** Executes commands and migrations inside the caller's transaction. */
export class Executor {
  readonly #connection: DatabaseSync;
  readonly #functions: Functions;
  readonly #guard: RowidGuard;
  readonly #queries: QueryCache;
  readonly #savepoint: StatementSync;
  readonly #release: StatementSync;
  readonly #rollback: StatementSync;
  /** A no-op statement whose `run` reports the change count of the previous write. */
  readonly #changes: StatementSync;
  #isActive = false;
  /** An error that `apply` cannot suppress by catching it. Fatal unless it is a `SqlError`. */
  #failure: unknown;
  /** Whether the current command, or one of its statements, was rolled back. */
  #hasRolledBack = false;
  #hasVirtualTables = false;
  #shadowTables: string[] | undefined;

  readonly #db: SqlWriter = {
    ...sqlReader((sql, read) => this.#attempt(() => this.#execute(this.#queries.get(sql), read))),
    run: (sql, ...args) =>
      this.#attempt(() => {
        const query = this.#queries.get(sql);
        this.#execute(query, () => query.rows(args));
        return query.isWrite ? Number(this.#changes.run().changes) : 0;
      }),
  };

  constructor(connection: DatabaseSync) {
    this.#connection = connection;
    this.#functions = new Functions(connection);
    this.#guard = new RowidGuard(connection);
    this.#queries = new QueryCache(connection, (statement) => {
      this.#check(statement);
      if (isDefinition(statement)) {
        throw new SqlError("a command cannot change the schema: add a migration");
      }
    });
    this.#savepoint = connection.prepare("SAVEPOINT entry");
    this.#release = connection.prepare("RELEASE entry");
    this.#rollback = connection.prepare("ROLLBACK TO entry");
    this.#changes = connection.prepare("SELECT 1 WHERE 0");
    this.#changes.setReadBigInts(true);
    this.#loadSchema();
  }

  /** Whether a command is being applied. */
  get isActive(): boolean {
    return this.#isActive;
  }

  /** Calls `apply`, and rolls it back if it throws. Throws only errors specific to this member. */
  command<Result>(entry: Entry, apply: (db: SqlWriter) => Result): Result | ApplyError {
    this.#functions.enter(entry.index, entry.timeMs);
    this.#savepoint.all();
    this.#isActive = true;
    let result: Result | ApplyError;
    try {
      result = apply(this.#db);
      checkSynchronous(result);
      if (this.#failure !== undefined) throw this.#failure;
    } catch (error) {
      if (this.#failure !== undefined && !(this.#failure instanceof SqlError)) throw this.#failure;
      result = toApplyError(this.#failure ?? error);
      this.#failure = undefined;
      this.#rollback.all();
      this.#hasRolledBack = true;
    } finally {
      this.#isActive = false;
    }
    this.#release.all();
    // FTS5 keeps a setting in the connection after its rollback. This reloads the virtual tables.
    if (this.#hasRolledBack && this.#hasVirtualTables) {
      this.#connection.exec("PRAGMA writable_schema = RESET");
    }
    this.#hasRolledBack = false;
    return result;
  }

  /** Runs all scripts or none. They may change the schema. */
  scripts(entry: Entry, scripts: readonly string[]): ApplyError | undefined {
    const error = this.command(entry, (): undefined => {
      for (const script of scripts) {
        this.#attempt(() => {
          const rebuilds = new TableRebuilds(this.#connection);
          try {
            this.#runScript(script, rebuilds);
            rebuilds.finish();
          } finally {
            rebuilds.close();
          }
          // A schema that cannot be loaded must fail the script, not the member.
          this.#loadSchema();
        });
      }
    });
    if (error !== undefined) this.#loadSchema();
    return error;
  }

  /** Rebuilds the indexes that depend on the SQLite build. */
  reindex(): void {
    rebuildIndexes(this.#connection, () => this.#functions.takeError());
  }

  close(): void {
    this.#functions.close();
  }

  #runScript(script: string, rebuilds: TableRebuilds): void {
    let isGuarded = true;
    for (const statement of parseScript(script)) {
      if (rebuilds.acceptPragma(statement)) continue;
      this.#check(statement);
      if (isDefinition(statement)) this.#guard.remove();
      else if (!isGuarded) this.#guard.install();
      isGuarded = !isDefinition(statement);
      this.#functions.checkDefinition(statement);
      rebuilds.run(
        statement,
        () => this.#execute(new Query(this.#connection, statement), (query) => query.rows([])),
      );
      if (isDefinition(statement)) this.#shadowTables = undefined;
    }
  }

  #check(statement: ParsedStatement): void {
    checkReplicated(statement);
    // Only some drivers enable defensive mode, and without it such a write can corrupt the table.
    const shadows = this.#shadowTables ??= this.#connection.prepare(SHADOW_TABLES_SQL).all()
      .map(({ name }) => String(name).toLowerCase());
    const shadow = targetTables(statement).find((name) => shadows.includes(name));
    if (shadow === undefined) return;
    throw new SqlError(`the shadow table ${shadow} is read-only: change its virtual table instead`);
  }

  #loadSchema(): void {
    this.#queries.clear();
    this.#shadowTables = undefined;
    this.#guard.install();
    const { indexed } = this.#functions;
    indexed.clear();
    const definitions = this.#connection.prepare("SELECT sql FROM sqlite_schema").all()
      .flatMap(({ sql }) => parseScript(String(sql)));
    for (const name of definitions.flatMap(indexedFunctions)) indexed.add(name);
    // A trigger can be older than the virtual table that it writes to.
    for (const one of definitions) if (one.tokens[1] === "trigger") this.#check(one);
    this.#hasVirtualTables = definitions.some(({ tokens }) => tokens[1] === "virtual");
  }

  #execute<Value>(query: Query, read: (query: Query) => Value): Value {
    try {
      return read(query);
    } finally {
      const error = this.#functions.takeError();
      if (error !== undefined) this.#failure ??= classify(error);
      // A statement that fails under OR FAIL keeps its earlier rows.
      if (query.isWrite) this.#failure ??= this.#guard.violation();
    }
  }

  #attempt<Value>(run: () => Value): Value {
    if (!this.#isActive) throw new SqlError("db is valid only during apply: propose a command");
    if (this.#failure !== undefined) throw this.#failure;
    try {
      const value = run();
      if (this.#failure !== undefined) throw this.#failure;
      return value;
    } catch (cause) {
      this.#hasRolledBack = true;
      const error = classify(cause);
      if (!(error instanceof SqlError)) this.#failure = error;
      else if (!this.#connection.isTransaction) {
        this.#failure = new Error(`SQLite aborted the transaction: ${error.message}`, { cause });
      }
      throw error;
    }
  }
}

/** Rejects a promise, and a query builder that would run only when it is awaited or executed. */
function checkSynchronous(result: unknown): void {
  if (result instanceof Promise) {
    result.catch(() => {});
    throw new TypeError("apply() must be synchronous, but it returned a promise: remove async");
  }
  const { then, execute } = Object(result);
  if (typeof then !== "function" && typeof execute !== "function") return;
  throw new TypeError(
    "apply() must be synchronous, but it returned a thenable or a query that has not run: " +
      "run it first, for example with Drizzle's run(), get() or all()",
  );
}
