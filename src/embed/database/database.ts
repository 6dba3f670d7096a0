/**
 * The public interface of a replicated SQL database.
 *
 * @module
 */

import { AsyncLocalStorage } from "node:async_hooks";
import { checkOptionNames } from "../../base/option_names.ts";
import {
  type Node,
  type SessionPosition,
  type StopOptions,
  throwIfCancelled,
} from "../../node/mod.ts";
import { applyOptionTable, checkInteger, ConfigError, type OptionTable } from "../../raft/mod.ts";
import {
  APPLIED_MIGRATIONS_SQL,
  type ChangedTableNames,
  checksumOf,
  isFailure,
  type Outcome,
  type SqliteMachine,
} from "../sqlite_machine/mod.ts";
import { History } from "./attempt.ts";
import { bind, bindAll, type Bound, needsBackground, onlyReads } from "./binding.ts";
import type {
  Migration,
  SqlArguments,
  SqlChange,
  SqlClient,
  SqlOptions,
  SqlResult,
  SqlRow,
  SqlStatement,
} from "./contract.ts";
import { errorOf, isConflict, readOnlyError, SqlError, withSqlErrors } from "./errors.ts";
import { type Call, readBarrier, withinCall } from "./host.ts";
import { Member } from "./member.ts";
import type { Draft } from "./proposer.ts";
import { warnWhileWaiting } from "./quorum_warning.ts";
import { queryForClient, writeForClient } from "./remote.ts";
import { resultOf } from "./result.ts";
import { runTransaction } from "./transaction.ts";

const OPTIONS = {
  timeoutMs: { default: 30_000 },
  signal: true,
  consistency: { default: "linearizable" },
  background: true,
  readOnly: true,
  recursiveWrites: true,
  term: { min: 1 },
  retry: true,
} satisfies OptionTable<SqlOptions>;

/** The history of the transaction that `Database.retry` is repeating. */
const RETRIED = new AsyncLocalStorage<History>();

/**
 * A replicated SQL database, as one member serves it. Every method works on every member. A write
 * resolves once a majority has synced it and this member has applied it. It is retried after a lost
 * reply or a change of leader, and never takes effect twice.
 *
 * A statement that fails throws `SqlError`. Any call can also throw `TimedOutError`,
 * `CancelledError`, `StoppedError` or `DivergedError`. Each error's `mayHaveTakenEffect` tells
 * whether a write may have committed all the same.
 */
export class Database implements SqlClient, AsyncDisposable {
  readonly #member: Member;
  readonly #options: SqlOptions;

  private constructor(member: Member, options: SqlOptions) {
    this.#member = member;
    this.#options = options;
  }

  /**
   * Returns the database of a node whose state machine is a `SqliteMachine`. Cheap enough to call
   * for each request.
   *
   * @param regionId The region, for a node of `openMultiRegion`.
   * @throws ConfigError if the state machine is of another kind.
   * @throws UnknownRegionError or StoppedError.
   */
  static of<Command, Result>(node: Node<Command, Result>, regionId?: number): Database {
    const replica = node.localReplica(regionId);
    if (replica.machine.descriptor?.format !== "sqlite") {
      throw new ConfigError("the node has no SQL database: open it with a SqliteMachine");
    }
    const machine = replica.machine as SqliteMachine;
    if (machine.observer === undefined) {
      const member = new Member({ ...replica, node: node as Node<unknown, unknown>, machine });
      machine.observer = Object.assign(member, { database: new Database(member, {}) });
    }
    // A `Database` from another copy of the library would not share the member's module state.
    return (machine.observer as Member & { database: Database }).database;
  }

  /** The member's node, for its status, membership changes, leader tasks and backups. */
  get node(): Node<unknown, unknown> {
    return this.#member.host.node;
  }

  /**
   * Returns the same database with other options for its calls. An undefined one keeps its value.
   *
   * @throws ConfigError if an option is invalid.
   *
   * @example
   * ```ts ignore
   * const users = await db.with({ consistency: "local" }).all("SELECT * FROM users");
   * ```
   */
  with(options: SqlOptions): Database {
    checkOptions(options);
    // An undefined `term` or `readOnly` must not lift the restriction that this instance has.
    const given = Object.entries(options).filter(([, value]) => value !== undefined);
    return new Database(this.#member, { ...this.#options, ...Object.fromEntries(given) });
  }

  /** Runs one statement. A write never conflicts: it runs on the state at its place in the log. */
  async run(sql: string | SqlStatement, ...args: SqlArguments): Promise<SqlResult> {
    const statement = bind(sql, args);
    if (statement.kind === "savepoint") {
      throw new SqlError("SQLITE_MISUSE", "a savepoint needs a transaction: use db.transaction()");
    }
    return resultOf((await this.#accept(() => this.#execute([statement])))[0]);
  }

  /** Runs one statement, and returns its rows. */
  async all<Row = SqlRow>(sql: string | SqlStatement, ...args: SqlArguments): Promise<Row[]> {
    return (await this.run(sql, ...args)).rows as Row[];
  }

  /** Runs one statement to completion, and returns its first row, if any. */
  async get<Row = SqlRow>(
    sql: string | SqlStatement,
    ...args: SqlArguments
  ): Promise<Row | undefined> {
    return (await this.run(sql, ...args)).rows[0] as Row | undefined;
  }

  /**
   * Runs statements atomically: if one fails, none has an effect. A batch never conflicts.
   *
   * @example A transfer that fails with `UNEXPECTED_CHANGES` if the balance is too low
   * ```ts ignore
   * await db.batch([
   *   { sql: "UPDATE accounts SET cents = cents - 5 WHERE id = 1 AND cents >= 5", changes: 1 },
   *   { sql: "UPDATE accounts SET cents = cents + 5 WHERE id = 2", changes: 1 },
   * ]);
   * ```
   */
  async batch(statements: readonly (string | SqlStatement)[]): Promise<SqlResult[]> {
    const bound = bindAll(statements);
    const outcomes = await this.#accept(() => this.#execute(bound));
    return bound.map((_, at) => resultOf(outcomes[at]));
  }

  /**
   * Runs a function as a strictly serializable transaction. It commits if the function returns, and
   * rolls back if it throws.
   *
   * **The function can run more than once.** It takes no locks. If another write changes what it has
   * read before it commits, it has no effect and runs again. It may await anything, but effects
   * outside the database, such as sending mail, belong after the transaction.
   *
   * @param options As for `with`. A commit that is in flight at the deadline gets one more second.
   * @throws The function's exception, which never rests on stale or uncommitted data.
   * @throws ConflictError if it still conflicts at the deadline.
   */
  async transaction<Value>(
    run: (tx: SqlClient) => Value | Promise<Value>,
    options?: SqlOptions,
  ): Promise<Value> {
    if (options !== undefined) return await this.with(options).transaction(run);
    const { host, scheduler } = this.#member;
    const call = this.#call("transaction");
    const retried = call.options.retry === false ? RETRIED.getStore() : undefined;
    const history = retried ?? new History(host.clock.now());
    return await this.#accept(() => runTransaction({ host, scheduler, call, history }, run));
  }

  /**
   * Calls a function until it does not fail with `ConflictError`, or the deadline has passed. For
   * drivers that cannot repeat a transaction themselves, such as Kysely's. The function must hold one
   * transaction and no other write, because all of it is repeated.
   */
  async retry<Value>(run: () => Promise<Value>): Promise<Value> {
    return await this.#accept(() => this.#retry(run));
  }

  async #retry<Value>(run: () => Promise<Value>): Promise<Value> {
    const { clock } = this.#member.host;
    const { deadline, options } = this.#call("transaction");
    const history = new History(clock.now());
    const { retries } = this.#member;
    for (;;) {
      retries.add(history);
      try {
        return await RETRIED.run(history, run);
      } catch (error) {
        if (!isConflict(error) || clock.now() >= deadline) throw error;
        throwIfCancelled("transaction", options.signal);
      } finally {
        retries.delete(history);
      }
    }
  }

  /**
   * Applies the migrations that the database has not recorded yet, in order: all of them or none.
   * Call it at every start, on every member. Recorded migrations that the list lacks are ignored, so
   * an earlier release still starts.
   *
   * They run on a worker thread. Writes and linearizable reads wait for them; local reads do not.
   * While the call waits for other members, it gives the reason to `logger` or, without one, to
   * `process.emitWarning`.
   *
   * @param migrations A plain script is named by its position in the list, from "1".
   * @returns The names of the migrations that this call applied.
   * @throws SqlError if one fails, or `MIGRATION_CHANGED` if an applied one was edited.
   * @throws ConfigError if the list is malformed or repeats a name.
   */
  async migrate(migrations: readonly (string | Migration)[]): Promise<string[]> {
    const named = namedMigrations(migrations);
    return await this.#accept(() => warnWhileWaiting(this.#member.host, this.#migrate(named)));
  }

  async #migrate(named: readonly Migration[]): Promise<string[]> {
    const call = this.#call("migration", Infinity);
    const [applied] = await this.#read([bind(APPLIED_MIGRATIONS_SQL)], call);
    const checksums = new Map(resultOf(applied).values as [string, string][]);
    const statements = named
      .filter(({ name, sql }) => checksums.get(name) !== withSqlErrors(() => checksumOf(sql)))
      .map(({ name, sql }) => ({ name, sql, args: [] }));
    if (statements.length === 0) return [];
    const outcomes = await this.#write(
      { kind: "migrations", statements, isBackground: true },
      call,
    );
    return statements.filter((_, at) => !outcomes[at] || resultOf(outcomes[at]).changes > 0)
      .map(({ name }) => name);
  }

  /**
   * Yields the tables that each write changes, whichever member it was made on. Concurrent writes
   * can share one event. The iteration ends when the node stops.
   * To end it earlier, leave the loop, or abort the `signal` of `with`. See
   * `Node.changes` for errors.
   */
  changes(): AsyncIterableIterator<SqlChange> {
    const { node, regionId } = this.#member.host;
    const source = node.changes({ regionId, signal: this.#options.signal });
    // A generator would not do: its `return` waits for a pending `next`.
    const iterator: AsyncIterableIterator<SqlChange> = {
      [Symbol.asyncIterator]: () => iterator,
      async next() {
        for (;;) {
          const { done, value } = await source.next();
          if (done) return { done, value: undefined };
          if (value.type === "reload") return { value };
          const { tables } = value.result as ChangedTableNames;
          if (tables.length > 0) return { value: { type: "write", index: value.index, tables } };
        }
      },
      return: () => source.return!().then(() => ({ done: true, value: undefined })),
    };
    return iterator;
  }

  /**
   * Stops the member's node, with all of its regions. Running statements and transactions have
   * `drainMs` to finish, and new ones fail with a `StoppedError` without effect. See `Node.stop`.
   */
  async close(options: StopOptions = {}): Promise<void> {
    await this.node.stop(options);
  }

  /** Calls `close`. */
  async [Symbol.asyncDispose](): Promise<void> {
    await this.close();
  }

  /** @internal Serves a query of the admin port. `close` interrupts it instead of waiting. */
  async queryForClient(
    statements: readonly SqlStatement[],
    barrier: () => Promise<unknown> | undefined,
  ): Promise<string> {
    return await queryForClient(this.#member, statements, barrier, this.#call("read"));
  }

  /** @internal Serves a write of the admin port. */
  async writeForClient(
    statements: readonly SqlStatement[],
    session: SessionPosition,
  ): Promise<string | undefined> {
    const call = this.#call("write");
    return await this.#accept(() => writeForClient(this.#member, statements, session, call));
  }

  /** @internal Wraps what a remote client has received. */
  static resultOf(outcome: Outcome | undefined): SqlResult {
    return resultOf(outcome);
  }

  /** Runs a call for which `close` waits. Calls inside a running `retry` were accepted with it. */
  #accept<Value>(call: () => Promise<Value>): Promise<Value> {
    const { host, retries } = this.#member;
    const history = RETRIED.getStore();
    return history !== undefined && retries.has(history) ? call() : host.accept(call);
  }

  #call(operation: string, defaultMs = OPTIONS.timeoutMs.default): Call {
    const options = this.#options;
    throwIfCancelled(operation, options.signal);
    return { options, deadline: this.#member.host.clock.now() + (options.timeoutMs ?? defaultMs) };
  }

  #execute(statements: readonly Bound[]): Promise<readonly Outcome[]> {
    if (onlyReads(statements)) {
      return this.#read(statements, this.#call("read"));
    }
    const isBackground = statements.some(needsBackground);
    return this.#write({ kind: "batch", statements, isBackground }, this.#call("write"));
  }

  async #read(statements: readonly Bound[], call: Call): Promise<Outcome[]> {
    const { host } = this.#member;
    const barrier = readBarrier(host, call);
    if (barrier !== undefined) await barrier;
    if (!call.options.background) return host.machine.read(statements);
    // Queries that have timed out would otherwise occupy the threads until all later ones do too.
    const ended = new AbortController();
    const outcomes = host.machine.readInBackground(statements, ended.signal);
    return await withinCall(host.clock, call, "read", outcomes).finally(() => ended.abort());
  }

  async #write(draft: Draft, call: Call): Promise<readonly Outcome[]> {
    const { host, proposer, turns } = this.#member;
    if (call.options.readOnly) throw readOnlyError();
    if (turns.current?.isExclusive) await withinCall(host.clock, call, "write", turns.changed());
    const verdict = await proposer.propose(draft, call);
    if (isFailure(verdict)) throw errorOf(verdict);
    return verdict.outcomes;
  }
}

function checkOptions(options: SqlOptions): void {
  checkOptionNames(options, OPTIONS);
  const { timeoutMs, consistency } = applyOptionTable(options, OPTIONS);
  if (timeoutMs !== Infinity) checkInteger("timeoutMs", Math.ceil(timeoutMs), 0);
  for (const name of ["background", "readOnly", "recursiveWrites", "retry"] as const) {
    if (options[name] === undefined || typeof options[name] === "boolean") continue;
    throw new ConfigError(`${name} must be a boolean: current value is ${String(options[name])}`);
  }
  if (options.signal !== undefined && typeof options.signal?.addEventListener !== "function") {
    throw new ConfigError(`signal must be an AbortSignal: current value is ${options.signal}`);
  }
  if (consistency === "local" || consistency === "linearizable") return;
  throw new ConfigError(
    `consistency must be "linearizable" or "local": current value is ${String(consistency)}`,
  );
}

function namedMigrations(migrations: readonly (string | Migration)[]): Migration[] {
  if (!Array.isArray(migrations)) {
    throw new ConfigError("migrations must be an array of scripts, or of objects { name, sql }");
  }
  const names = new Set<string>();
  return Array.from(migrations, (given, at) => {
    const { name, sql } = typeof given === "string"
      ? { name: `${at + 1}`, sql: given }
      : given ?? {};
    if (typeof name !== "string" || name === "" || typeof sql !== "string") {
      throw new ConfigError(`migration ${at + 1} must be a script, or an object { name, sql }`);
    }
    if (names.has(name)) throw new ConfigError(`two migrations are named "${name}": rename one`);
    names.add(name);
    return { name, sql: sql.toWellFormed() };
  });
}
