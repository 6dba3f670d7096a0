/**
 * Runs statements deterministically on a writable connection, with one savepoint per entry. The
 * same code applies committed entries and runs a transaction speculatively for its caller, so both
 * get the same results from the same state.
 *
 * Methods return the errors that every member gets, and throw those that are specific to this one.
 *
 * @module
 */

import type { DatabaseSync, StatementSync } from "node:sqlite";
import { ChangedTables } from "./changed_tables.ts";
import { matches, sawError } from "./comparison.ts";
import { DeferredKeys, installActions } from "./foreign_keys.ts";
import { Functions } from "./functions.ts";
import { rebuildIndexes } from "./indexes.ts";
import { type Metadata, MetadataTables, type SessionRows } from "./metadata.ts";
import { recordMigration, statementsOf } from "./migrations.ts";
import {
  CONFLICT,
  type EntryContext,
  type Failure,
  FAILURE_CODES,
  isFailure,
  NO_ROWS,
  notReplicable,
  type Outcome,
  type Rows,
  type SqlValue,
  type Statement,
  StatementError,
  type Verdict,
  type Write,
} from "./model.ts";
import { pragmaOf } from "./pragmas.ts";
import { Query, SQLITE_CORRUPT_VTAB, toFailure } from "./queries.ts";
import { checkReplicated } from "./restrictions.ts";
import { RowidGuard } from "./rowid_guard.ts";
import { Schema } from "./schema.ts";
import { limitValueSize, ResultBudget } from "./size_limits.ts";
import { StatementCache } from "./statement_cache.ts";
import {
  ignoredResult,
  kindOf,
  type ParsedStatement,
  parseStatement,
  quote,
  type StatementKind,
  targetTables,
} from "./statements.ts";
import { TableRebuilds } from "./table_rebuilds.ts";

const TEMPORARY_TRIGGERS_SQL =
  "SELECT name FROM sqlite_temp_schema WHERE type = 'trigger' AND name GLOB '_flaredb_*'";

/** A statement that has passed the checks. */
interface Checked {
  readonly parsed: ParsedStatement;
  readonly kind: StatementKind;
  readonly targets: readonly string[];
  readonly isRecursive: boolean;
  /** Prepared on first use. */
  query?: Query;
}

/** An entry, and the statements that it has run so far. */
interface Started {
  readonly context: EntryContext;
  readonly statements: Statement[];
}

/** Executes entries. `begin` and `commit` or `rollback` enclose any number of them. */
export class Executor {
  readonly tables: MetadataTables;
  readonly #connection: DatabaseSync;
  readonly #functions: Functions;
  readonly #guard: RowidGuard;
  readonly #changed: ChangedTables;
  readonly #deferredKeys: DeferredKeys;
  readonly #results: ResultBudget;
  readonly #statements = new StatementCache((sql) => this.#checked(parseStatement(sql)));
  readonly #begin: StatementSync;
  readonly #commit: StatementSync;
  readonly #savepoint: StatementSync;
  readonly #release: StatementSync;
  readonly #rollback: StatementSync;
  readonly #flush: StatementSync[];
  readonly #resetRowid: StatementSync;
  /** A no-op statement whose `run` reports the change count and rowid of the previous write. */
  readonly #counts: StatementSync;
  #entry: Started | undefined;
  /** The entries whose effects the open transaction holds. */
  #kept: Started[] = [];
  /** Set while an entry that may change the schema is running. */
  #rebuilds: TableRebuilds | undefined;
  /** The error that has aborted the current entry. */
  #abort: Failure | undefined;
  /** Whether the temporary triggers are current. */
  #isLoaded = false;
  #cachedSchema: Schema | undefined;
  /** The schema as the latest statement found it. */
  #lastSchema: Schema | undefined;

  /** @param connection A connection to a database that has the internal tables. */
  constructor(connection: DatabaseSync) {
    this.#connection = connection;
    this.tables = new MetadataTables(connection);
    this.#functions = new Functions(connection);
    this.#guard = new RowidGuard(connection);
    this.#changed = new ChangedTables(connection);
    this.#deferredKeys = new DeferredKeys(connection);
    this.#results = new ResultBudget(connection);
    limitValueSize(connection);
    this.#begin = connection.prepare("BEGIN IMMEDIATE");
    this.#commit = connection.prepare("COMMIT");
    this.#savepoint = connection.prepare("SAVEPOINT _flaredb_entry");
    this.#release = connection.prepare("RELEASE _flaredb_entry");
    this.#flush = ["SAVEPOINT", "RELEASE"].map((verb) =>
      connection.prepare(`${verb} _flaredb_flush`)
    );
    this.#rollback = connection.prepare("ROLLBACK TO _flaredb_entry");
    connection.exec("CREATE TEMP TABLE _flaredb_rowid (id INTEGER PRIMARY KEY)");
    this.#resetRowid = connection.prepare("REPLACE INTO temp._flaredb_rowid VALUES (0)");
    this.#counts = connection.prepare("SELECT 1 WHERE 0");
    this.#counts.setReadBigInts(true);
  }

  /** Starts a SQLite transaction. */
  begin(): void {
    // Inside the transaction, a rollback would drop the temporary triggers again.
    this.#loadSchema();
    this.#begin.all();
  }

  /** Commits the entries together with the metadata that describes them. */
  commit(metadata: Metadata, sessions?: SessionRows): void {
    this.tables.save(metadata, sessions);
    this.#commit.all();
    this.#kept = [];
  }

  /** Discards all entries since `begin`, including an unfinished one. */
  rollback(): void {
    if (this.#connection.isTransaction) this.#connection.exec("ROLLBACK");
    this.#kept = [];
    this.#rolledBack();
  }

  /**
   * Runs a whole entry, and keeps its effects unless it fails. A background entry must be the only
   * one that its connection keeps, because it may leave temporary objects and settings.
   */
  apply(write: Write): Verdict {
    if (write.kind === "migrations" && write.isBackground) {
      // SQLite ignores this pragma in a transaction.
      this.#connection.exec("ROLLBACK; PRAGMA foreign_keys = OFF; BEGIN IMMEDIATE");
    }
    this.enter(write);
    const outcomes: Outcome[] = [];
    for (const statement of write.statements) {
      const outcome = write.kind === "migrations"
        ? this.#migrate(statement)
        : this.#runOne(statement);
      const failure = failureOf(write, statement, outcome, outcomes.length);
      if (failure !== undefined) {
        this.discard();
        return failure;
      }
      outcomes.push(outcome);
    }
    return this.keep() ?? { outcomes, tables: this.#changed.take() };
  }

  /** Starts an entry. */
  enter(context: EntryContext): void {
    this.#entry = { context, statements: [] };
    this.#results.reset();
    this.#abort = undefined;
    this.#rebuilds = context.isBackground ? new TableRebuilds(this.#connection, false) : undefined;
    this.#functions.enter(context.id, context.timeMs);
    // SQLite's last rowid survives rollbacks but not restarts, so it differs between members.
    this.#resetRowid.all();
    this.#savepoint.all();
  }

  /** Runs statements of the current entry. Continues after an error. */
  run(statements: readonly Statement[]): Outcome[] {
    return statements.map((statement) => this.#runOne(statement));
  }

  /** Ends the current entry and keeps its effects, unless it fails a final check. */
  keep(): Failure | undefined {
    const outcome = this.#attempt(() => {
      this.#finishScript();
      // A schema that cannot be loaded must fail this entry, not stop the member at the next one.
      this.#loadSchema();
      if (this.#readSchema().hasDeferredKeys || this.#rebuilds !== undefined) {
        this.#deferredKeys.check();
      }
      this.#flushVirtualTables();
      return NO_ROWS;
    });
    if (isFailure(outcome)) {
      this.discard();
      return outcome;
    }
    this.#release.all();
    this.#kept.push(this.#entry!);
    return undefined;
  }

  /** Ends the current entry and undoes its effects. */
  discard(): void {
    if (!this.#connection.isTransaction) return this.#recover();
    this.#rollback.all();
    this.#rebuilds?.close();
    this.#release.all();
    this.#rolledBack();
  }

  /** Drops what depends on the schema, before this or another connection changes it. */
  unloadSchema(): void {
    this.#isLoaded = false;
    this.#cachedSchema = undefined;
    this.#statements.clear();
    this.#dropTriggers();
  }

  #dropTriggers(): void {
    for (const { name } of this.#connection.prepare(TEMPORARY_TRIGGERS_SQL).all()) {
      this.#connection.prepare(`DROP TRIGGER temp.${quote(name)}`).all();
    }
  }

  /** Rebuilds the indexes that depend on the SQLite build. */
  reindex(): void {
    this.#readSchema();
    rebuildIndexes(this.#connection, () => this.#functions.takeError());
  }

  close(): void {
    this.#functions.close();
  }

  #readSchema(): Schema {
    if (this.#cachedSchema === undefined) {
      this.#cachedSchema = this.#lastSchema = new Schema(this.#connection);
      this.#functions.indexed = new Set(this.#cachedSchema.indexedFunctions);
    }
    return this.#cachedSchema;
  }

  /** Restores the earlier entries after SQLite has rolled back all of them, as for OR ROLLBACK. */
  #recover(): void {
    const kept = this.#kept;
    this.#rebuilds?.close();
    this.rollback();
    this.begin();
    for (const { context, statements } of kept) {
      this.enter(context);
      this.run(statements);
      const failure = this.keep();
      if (failure !== undefined) throw new Error(`cannot repeat an entry: ${failure.message}`);
    }
    this.#changed.take();
  }

  #runOne(statement: Statement): Outcome {
    const { sql, args } = statement;
    this.#entry!.statements.push(statement);
    return this.#attempt(() => this.#execute(this.#statements.get(sql), args));
  }

  #migrate({ name = "", sql }: Statement): Outcome {
    const outcome = this.#attempt(() => {
      if (this.#rebuilds === undefined) throw notInBackground();
      if (!recordMigration(this.#connection, name, sql)) return NO_ROWS;
      this.#rebuilds = new TableRebuilds(this.#connection, true);
      this.unloadSchema();
      for (const statement of statementsOf(sql)) {
        this.#results.reset();
        this.#execute(this.#checked(statement), []);
        if (this.#abort !== undefined) return NO_ROWS;
      }
      this.#finishScript();
      return { ...NO_ROWS, changes: 1 };
    });
    if (!isFailure(outcome)) return outcome;
    return { ...outcome, message: `migration "${name}" failed: ${outcome.message}` };
  }

  /** Runs the checks that a script's schema changes have postponed. */
  #finishScript(): void {
    if (this.#rebuilds === undefined) return;
    this.unloadSchema();
    this.#rebuilds.finish();
    this.#rebuilds.close();
    this.#rebuilds = new TableRebuilds(this.#connection, false);
  }

  #attempt(run: () => Rows): Outcome {
    if (this.#abort !== undefined) return this.#abort;
    try {
      const rows = run();
      return this.#abort ?? rows;
    } catch (cause) {
      const failure = this.#failed(cause);
      if (this.#abort !== undefined) return this.#abort;
      try {
        // The reload would hide the rows that FTS5 still buffers from the rest of the entry.
        this.#flushVirtualTables();
        this.#reloadVirtualTables();
      } catch (error) {
        this.#abort = { ...this.#failed(error), abortsEntry: true };
      }
      return this.#abort ?? failure;
    }
  }

  /** Converts an exception, and aborts the entry if it cannot continue. */
  #failed(error: unknown): Failure {
    const failure = toFailure(error);
    if (failure.errcode === SQLITE_CORRUPT_VTAB) {
      // SQL cannot damage any other index, so the fault is in this member's file.
      if (!this.#lastSchema?.hasExternalContent) throw error;
      const message = "a full-text index does not match its content: correct the statements or " +
        "triggers that update it, and run FTS5's 'rebuild' command";
      this.#abort ??= { ...failure, message, abortsEntry: true };
    }
    if (!this.#connection.isTransaction) this.#abort ??= { ...failure, abortsEntry: true };
    return failure;
  }

  #execute(statement: Checked, args: readonly SqlValue[]): Rows {
    const { parsed, kind } = statement;
    if (statement.isRecursive && !this.#entry!.context.allowsRecursion) {
      throw notReplicable(
        "a recursive query that never ends would stall every member: bound it, and pass " +
          "recursiveWrites to db.with() to allow it in a write",
      );
    }
    const rebuilds = this.#rebuilds;
    if (rebuilds === undefined) {
      if (kind !== "definition" && kind !== "setting") return this.#step(statement, args);
      throw notInBackground();
    }
    if (kind === "setting") {
      rebuilds.set(pragmaOf(parsed.tokens)!);
      this.unloadSchema();
      return NO_ROWS;
    }
    if (kind === "definition") {
      this.unloadSchema();
      this.#functions.checkDefinition(parsed);
      this.#changed.defined();
    } else this.#loadSchema();
    let rows = NO_ROWS;
    rebuilds.run(parsed, () => rows = this.#step(statement, args));
    // The rollback may have undone schema changes, and the temporary triggers with them.
    if (parsed.tokens[0] === "rollback") this.unloadSchema();
    return rows;
  }

  #step(statement: Checked, args: readonly SqlValue[]): Rows {
    const ignored = ignoredResult(statement.parsed);
    if (ignored !== undefined) return ignored;
    const isWrite = statement.kind === "write";
    try {
      const query = statement.query ??= new Query(this.#connection, statement.parsed, true);
      const values = query.run(args);
      if (statement.parsed.tokens[0] === "rollback") this.#reloadVirtualTables();
      if (!isWrite) return { columns: query.columns, values, changes: 0, rowid: 0n };
      const { changes, lastInsertRowid } = this.#counts.run();
      if (changes > 0) this.#changed.wrote(statement.targets);
      const rowid = BigInt(lastInsertRowid);
      return { columns: query.columns, values, changes: Number(changes), rowid };
    } finally {
      // These checks also follow an error, because a statement with OR FAIL keeps its earlier rows.
      const error = this.#functions.takeError() ?? this.#results.violation() ??
        (isWrite && this.#connection.isTransaction
          ? this.#guard.violation(statement.targets)
          : undefined);
      if (error !== undefined) this.#abort ??= { ...toFailure(error), abortsEntry: true };
    }
  }

  #checked(parsed: ParsedStatement): Checked {
    checkReplicated(parsed);
    const { isRecursive } = this.#readSchema().check(parsed);
    return { parsed, kind: kindOf(parsed), targets: targetTables(parsed), isRecursive };
  }

  #loadSchema(): void {
    if (this.#isLoaded) return;
    // A connection notices another one's schema change only when it runs a statement.
    this.#connection.exec("SELECT count(*) FROM sqlite_schema");
    // A load that failed may have left some.
    this.#dropTriggers();
    this.#guard.install();
    this.#changed.install();
    if (this.#rebuilds?.needsActions) installActions(this.#connection);
    this.#isLoaded = true;
  }

  #rolledBack(): void {
    this.#changed.take();
    this.#reloadVirtualTables();
    if (this.#rebuilds !== undefined) this.unloadSchema();
  }

  /** Makes FTS5 write its buffered rows, which can fail, while the entry can still be undone. */
  #flushVirtualTables(): void {
    if (!this.#lastSchema?.hasVirtualTables) return;
    // On Deno, an error of `exec` would have no code.
    for (const statement of this.#flush) statement.all();
  }

  /** FTS5 keeps a setting in the connection after the statement that made it is rolled back. */
  #reloadVirtualTables(): void {
    if (this.#lastSchema?.hasVirtualTables) this.#connection.exec("PRAGMA writable_schema = RESET");
  }
}

function notInBackground(): StatementError {
  return new StatementError("only a background entry can change the schema or a setting");
}

/** Returns why the outcome of the statement at a position fails its entry, if it does. */
function failureOf(
  { kind, follows }: Write,
  statement: Statement,
  outcome: Outcome,
  position: number,
): Failure | undefined {
  if (kind === "transaction") {
    if (follows === undefined) return matches(statement, outcome) ? undefined : CONFLICT;
    return isFailure(outcome) && !sawError(statement) ? outcome : undefined;
  }
  return isFailure(outcome) ? outcome : unexpectedChanges(statement, outcome.changes, position);
}

/** Returns the failure of a batch whose statement requires another number of changes. */
export function unexpectedChanges(
  { changes }: Pick<Statement, "changes">,
  found: number,
  position: number,
): Failure | undefined {
  if (changes === undefined || changes === found) return undefined;
  return {
    errcode: FAILURE_CODES.UNEXPECTED_CHANGES,
    message: `statement ${position + 1} must change ${changes} rows, but it changed ${found}`,
  };
}
