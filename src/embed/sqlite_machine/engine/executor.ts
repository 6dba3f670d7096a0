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
import { Functions } from "./functions.ts";
import { rebuildIndexes } from "./indexes.ts";
import { type Metadata, MetadataTables, type SessionRows } from "./metadata.ts";
import { recordMigration } from "./migrations.ts";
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
import { Query, toFailure } from "./queries.ts";
import { RowidGuard } from "./rowid_guard.ts";
import { StatementCache } from "./statement_cache.ts";
import {
  checkReplicated,
  indexedFunctions,
  isRecursive,
  kindOf,
  type ParsedStatement,
  parseScript,
  parseStatement,
  quote,
  type StatementKind,
  targetTables,
} from "./statements.ts";
import { TableRebuilds } from "./table_rebuilds.ts";

const SHADOW_TABLES_SQL = "SELECT name FROM pragma_table_list WHERE type = 'shadow'";
const TEMPORARY_TRIGGERS_SQL = "SELECT name FROM sqlite_temp_schema WHERE type = 'trigger'";

/** A statement that has passed the checks. */
interface Checked {
  readonly parsed: ParsedStatement;
  readonly kind: StatementKind;
  readonly targets: readonly string[];
  readonly isRecursive: boolean;
  /** Prepared on first use. */
  query?: Query;
}

/** Executes entries. `begin` and `commit` or `rollback` enclose any number of them. */
export class Executor {
  readonly tables: MetadataTables;
  readonly #connection: DatabaseSync;
  readonly #functions: Functions;
  readonly #guard: RowidGuard;
  readonly #changed: ChangedTables;
  readonly #statements = new StatementCache((sql) => this.#checked(parseStatement(sql)));
  readonly #savepoint: StatementSync;
  readonly #release: StatementSync;
  readonly #rollback: StatementSync;
  readonly #resetRowid: StatementSync;
  /** A no-op statement whose `run` reports the change count and rowid of the previous write. */
  readonly #counts: StatementSync;
  #context: EntryContext | undefined;
  /** Set while an entry that may change the schema is running. */
  #rebuilds: TableRebuilds | undefined;
  /** The error that has aborted the current entry. */
  #abort: Failure | undefined;
  /** Whether the temporary triggers, and what is derived from the schema, are current. */
  #isLoaded = false;
  #hasVirtualTables = false;
  #shadowTables: string[] | undefined;

  /** @param connection A connection to a database that has the internal tables. */
  constructor(connection: DatabaseSync) {
    this.#connection = connection;
    this.tables = new MetadataTables(connection);
    this.#functions = new Functions(connection);
    this.#guard = new RowidGuard(connection);
    this.#changed = new ChangedTables(connection);
    this.#savepoint = connection.prepare("SAVEPOINT _flaredb_entry");
    this.#release = connection.prepare("RELEASE _flaredb_entry");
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
    this.#connection.exec("BEGIN IMMEDIATE");
  }

  /** Commits the entries together with the metadata that describes them. */
  commit(metadata: Metadata, sessions?: SessionRows): void {
    this.tables.save(metadata, sessions);
    this.#connection.exec("COMMIT");
  }

  /** Discards all entries since `begin`, including an unfinished one. */
  rollback(): void {
    if (this.#connection.isTransaction) this.#connection.exec("ROLLBACK");
    this.#rolledBack();
  }

  /** Runs a whole entry, and keeps its effects unless it fails. */
  apply(write: Write): Verdict {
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
    this.#context = context;
    this.#abort = undefined;
    this.#rebuilds = context.isBackground ? new TableRebuilds(this.#connection) : undefined;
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
    const outcome = this.#attempt(() => this.#finishDefinitions());
    if (isFailure(outcome)) {
      this.discard();
      return outcome;
    }
    this.#release.all();
    return undefined;
  }

  /** Ends the current entry and undoes its effects. */
  discard(): void {
    this.#rollback.all();
    this.#rebuilds?.close();
    this.#release.all();
    this.#rolledBack();
  }

  /** Drops what depends on the schema, before this or another connection changes it. */
  unloadSchema(): void {
    this.#isLoaded = false;
    this.#shadowTables = undefined;
    this.#statements.clear();
    for (const { name } of this.#connection.prepare(TEMPORARY_TRIGGERS_SQL).all()) {
      this.#connection.prepare(`DROP TRIGGER temp.${quote(name)}`).all();
    }
  }

  /** Rebuilds the indexes that depend on the SQLite build. */
  reindex(): void {
    rebuildIndexes(this.#connection, () => this.#functions.takeError());
  }

  close(): void {
    this.#functions.close();
  }

  #runOne({ sql, args }: Statement): Outcome {
    return this.#attempt(() => this.#execute(this.#statements.get(sql), args));
  }

  #migrate({ name = "", sql }: Statement): Outcome {
    const outcome = this.#attempt(() => {
      if (!recordMigration(this.#connection, name, sql)) return NO_ROWS;
      for (const statement of parseScript(sql)) {
        this.#execute(this.#checked(statement), []);
        if (this.#abort !== undefined) return NO_ROWS;
      }
      return { ...this.#finishDefinitions(), changes: 1 };
    });
    if (!isFailure(outcome)) return outcome;
    return { ...outcome, message: `migration "${name}" failed: ${outcome.message}` };
  }

  /** Runs the checks that a script's schema changes have postponed. */
  #finishDefinitions(): Rows {
    if (this.#rebuilds === undefined) return NO_ROWS;
    this.#rebuilds.finish();
    this.#rebuilds.close();
    this.#rebuilds = new TableRebuilds(this.#connection);
    // A schema that cannot be loaded must fail this entry, not stop the member at the next one.
    this.#loadSchema();
    return NO_ROWS;
  }

  #attempt(run: () => Rows): Outcome {
    if (this.#abort !== undefined) return this.#abort;
    try {
      const rows = run();
      return this.#abort ?? rows;
    } catch (cause) {
      const failure = toFailure(cause);
      if (!this.#connection.isTransaction) {
        throw new Error(`SQLite aborted the transaction: ${failure.message}`, { cause });
      }
      this.#reloadVirtualTables();
      return this.#abort ?? failure;
    }
  }

  #execute(statement: Checked, args: readonly SqlValue[]): Rows {
    const { parsed, kind } = statement;
    if (statement.isRecursive && !this.#context!.allowsRecursion) {
      throw notReplicable(
        "a recursive query that never ends would stall every member: bound it, and pass " +
          "recursiveWrites to db.with() to allow it in a write",
      );
    }
    const rebuilds = this.#rebuilds;
    if (rebuilds === undefined) {
      if (kind !== "definition" && kind !== "setting") return this.#step(statement, args);
      throw new StatementError("only a background entry can change the schema or a setting");
    }
    if (kind === "setting") {
      rebuilds.acceptPragma(parsed);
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
    const isWrite = statement.kind === "write";
    try {
      const query = statement.query ??= new Query(this.#connection, statement.parsed);
      const values = query.run(args);
      if (statement.parsed.tokens[0] === "rollback") this.#reloadVirtualTables();
      if (!isWrite) return { columns: query.columns, values, changes: 0, rowid: 0n };
      const { changes, lastInsertRowid } = this.#counts.run();
      if (changes > 0) this.#changed.wrote(statement.targets);
      const rowid = BigInt(lastInsertRowid);
      return { columns: query.columns, values, changes: Number(changes), rowid };
    } finally {
      // These checks also follow an error, because a statement with OR FAIL keeps its earlier rows.
      const error = this.#functions.takeError() ?? (isWrite ? this.#guard.violation() : undefined);
      if (error !== undefined) this.#abort ??= { ...toFailure(error), abortsEntry: true };
    }
  }

  #checked(parsed: ParsedStatement): Checked {
    checkReplicated(parsed);
    const targets = targetTables(parsed);
    // Only some drivers enable defensive mode, and without it such a write can corrupt the table.
    const shadows = this.#shadowTables ??= this.#connection.prepare(SHADOW_TABLES_SQL).all()
      .map(({ name }) => String(name).toLowerCase());
    const shadow = targets.find((name) => shadows.includes(name));
    if (shadow !== undefined) {
      throw notReplicable(
        `the shadow table ${shadow} is read-only: change its virtual table instead`,
      );
    }
    return { parsed, kind: kindOf(parsed), targets, isRecursive: isRecursive(parsed) };
  }

  #loadSchema(): void {
    if (this.#isLoaded) return;
    // This query comes first, because it makes the connection notice another one's schema change.
    const definitions = this.#connection.prepare("SELECT sql FROM sqlite_schema").all()
      .flatMap(({ sql }) => parseScript(String(sql)));
    this.unloadSchema();
    this.#guard.install();
    this.#changed.install();
    const { indexed } = this.#functions;
    indexed.clear();
    for (const name of definitions.flatMap(indexedFunctions)) indexed.add(name);
    // A trigger can be older than the virtual table that it writes to.
    for (const one of definitions) if (one.tokens[1] === "trigger") this.#checked(one);
    this.#hasVirtualTables = definitions.some(({ tokens }) => tokens[1] === "virtual");
    this.#isLoaded = true;
  }

  #rolledBack(): void {
    this.#changed.take();
    this.#reloadVirtualTables();
    if (this.#rebuilds !== undefined) this.unloadSchema();
  }

  /** FTS5 keeps a setting in the connection after the statement that made it is rolled back. */
  #reloadVirtualTables(): void {
    if (this.#hasVirtualTables) this.#connection.exec("PRAGMA writable_schema = RESET");
  }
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
