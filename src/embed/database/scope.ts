/**
 * The argument of a transaction's function. Nested transactions and batches are savepoints.
 *
 * @module
 */

import { AsyncLocalStorage } from "node:async_hooks";
import { unexpectedChanges } from "../sqlite_machine/mod.ts";
import { bind, bindAll, type Bound } from "./binding.ts";
import type { SqlArguments, SqlClient, SqlResult, SqlRow, SqlStatement } from "./contract.ts";
import { ConflictError, errorOf, SqlError } from "./errors.ts";

const SAVEPOINT: Bound = { kind: "savepoint", sql: "SAVEPOINT nested", args: [] };
const ROLLBACK: Bound = { kind: "savepoint", sql: "ROLLBACK TO nested", args: [] };
const RELEASE: Bound = { kind: "savepoint", sql: "RELEASE nested", args: [] };

/** The nested transaction whose function is running. */
const NESTED = new AsyncLocalStorage<Scope>();

/** One level of a transaction. */
export class Scope implements SqlClient {
  readonly #request: (statement: Bound) => Promise<SqlResult>;
  /**
   * Resolves when the nested transactions so far, and the statements between them, have ended.
   * Savepoints form a stack, so a rollback of one would also undo whatever else ran meanwhile.
   */
  #nested: Promise<unknown> | undefined;
  #hasEnded = false;

  constructor(request: (statement: Bound) => Promise<SqlResult>) {
    this.#request = request;
  }

  /** Calls a function with a new scope, and waits for the nested transactions that it left running. */
  static async call<Value>(
    request: (statement: Bound) => Promise<SqlResult>,
    run: (scope: Scope) => Value | Promise<Value>,
  ): Promise<Value> {
    const scope = new Scope(request);
    try {
      return await run(scope);
    } finally {
      scope.#hasEnded = true;
      // Otherwise half of a batch could commit.
      if (scope.#nested !== undefined) await scope.#nested;
    }
  }

  run(sql: string | SqlStatement, ...args: SqlArguments): Promise<SqlResult> {
    return handlingConflict(() => this.#run(sql, args), (result) => result);
  }

  all<Row = SqlRow>(sql: string | SqlStatement, ...args: SqlArguments): Promise<Row[]> {
    return handlingConflict(() => this.#run(sql, args), ({ rows }) => rows as Row[]);
  }

  get<Row = SqlRow>(sql: string | SqlStatement, ...args: SqlArguments): Promise<Row | undefined> {
    return handlingConflict(() => this.#run(sql, args), ({ rows }) => rows[0] as Row | undefined);
  }

  batch(statements: readonly (string | SqlStatement)[]): Promise<SqlResult[]> {
    return handlingConflict(() => this.#batch(bindAll(statements)), (results) => results);
  }

  transaction<Value>(run: (tx: SqlClient) => Value | Promise<Value>): Promise<Value> {
    const call = () => Scope.call(this.#request, (scope) => NESTED.run(scope, run, scope));
    return handlingConflict(() => this.#innermost().#inSavepoint(call), (value) => value);
  }

  #run(sql: string | SqlStatement, args: SqlArguments): Promise<SqlResult> {
    const statement = bind(sql, args);
    if (statement.changes !== undefined) return this.#batch([statement]).then(([result]) => result);
    const scope = this.#innermost();
    if (scope.#nested === undefined) return this.#request(statement);
    // Without a place in the queue, it could end up inside a later savepoint, and be undone with it.
    return scope.#inOrder(() => this.#request(statement));
  }

  /**
   * Returns the nested transaction whose function is calling, or else this scope. Such a function
   * may use the outer `tx`, which would otherwise wait for it forever.
   */
  #innermost(): Scope {
    const caller = this.#nested && NESTED.getStore();
    const scope = caller !== undefined && caller.#request === this.#request ? caller : this;
    if (!scope.#hasEnded) return scope;
    throw new SqlError("SQLITE_MISUSE", "the transaction has ended: await all of its statements");
  }

  #batch(statements: readonly Bound[]): Promise<SqlResult[]> {
    return this.#innermost().#inSavepoint(async () => {
      const results: SqlResult[] = [];
      for (const [at, statement] of statements.entries()) {
        const result = results[at] = await this.#request(statement);
        if (statement.changes === undefined) continue;
        const failure = unexpectedChanges(statement, result.changes, at);
        if (failure !== undefined) throw errorOf(failure);
      }
      return results;
    });
  }

  #inSavepoint<Value>(run: () => Promise<Value>): Promise<Value> {
    return this.#inOrder(async () => {
      await this.#request(SAVEPOINT);
      try {
        return await run();
      } catch (error) {
        await this.#request(ROLLBACK);
        throw error;
      } finally {
        await this.#request(RELEASE);
      }
    });
  }

  /** Calls `run` after the earlier calls have ended, and makes later ones wait for it. */
  async #inOrder<Value>(run: () => Promise<Value>): Promise<Value> {
    const earlier = this.#nested;
    const { promise, resolve } = Promise.withResolvers<void>();
    this.#nested = promise;
    try {
      if (earlier !== undefined) await earlier;
      return await run();
    } finally {
      if (this.#nested === promise) this.#nested = undefined;
      resolve();
    }
  }
}

/**
 * Returns the converted result of `start`. A conflict does not count as an unhandled rejection: it
 * fails all pending statements, and would end a process whose function awaits them one by one.
 */
function handlingConflict<Raw, Value>(
  start: () => Promise<Raw>,
  convert: (raw: Raw) => Value,
): Promise<Value> {
  let started: Promise<Raw>;
  try {
    started = start();
  } catch (error) {
    started = Promise.reject(error);
  }
  const result: Promise<Value> = started.then(convert, (error) => {
    if (error instanceof ConflictError) result.catch(() => {});
    throw error;
  });
  return result;
}
