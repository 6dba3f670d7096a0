/**
 * The argument of a transaction's function. Nested transactions and batches are savepoints.
 *
 * @module
 */

import { AsyncLocalStorage } from "node:async_hooks";
import { unexpectedChanges } from "../sqlite_machine/mod.ts";
import { bind, bindAll, type Bound } from "./binding.ts";
import type { SqlArguments, SqlClient, SqlResult, SqlRow, SqlStatement } from "./contract.ts";
import { errorOf, SqlError } from "./errors.ts";

const SAVEPOINT: Bound = { kind: "savepoint", sql: "SAVEPOINT nested", args: [] };
const ROLLBACK: Bound = { kind: "savepoint", sql: "ROLLBACK TO nested", args: [] };
const RELEASE: Bound = { kind: "savepoint", sql: "RELEASE nested", args: [] };

/** The nested transaction whose function is running. */
const NESTED = new AsyncLocalStorage<Scope>();

/** One level of a transaction. */
export class Scope implements SqlClient {
  readonly #request: (statement: Bound) => Promise<SqlResult>;
  /**
   * Resolves when the nested transactions so far have ended. Savepoints form a stack, so a rollback
   * of one would also undo whatever else ran meanwhile.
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

  async run(sql: string | SqlStatement, ...args: SqlArguments): Promise<SqlResult> {
    const statement = bind(sql, args);
    if (statement.changes !== undefined) return (await this.#batch([statement]))[0];
    const scope = this.#innermost();
    if (scope.#nested !== undefined) await scope.#nested;
    return await this.#request(statement);
  }

  async all<Row = SqlRow>(sql: string | SqlStatement, ...args: SqlArguments): Promise<Row[]> {
    return (await this.run(sql, ...args)).rows as Row[];
  }

  async get<Row = SqlRow>(sql: string | SqlStatement, ...args: SqlArguments) {
    return (await this.run(sql, ...args)).rows[0] as Row | undefined;
  }

  async batch(statements: readonly (string | SqlStatement)[]): Promise<SqlResult[]> {
    return await this.#batch(bindAll(statements));
  }

  async transaction<Value>(run: (tx: SqlClient) => Value | Promise<Value>): Promise<Value> {
    return await this.#innermost().#inSavepoint(() =>
      Scope.call(this.#request, (scope) => NESTED.run(scope, run, scope))
    );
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

  async #inSavepoint<Value>(run: () => Promise<Value>): Promise<Value> {
    const earlier = this.#nested;
    const { promise, resolve } = Promise.withResolvers<void>();
    this.#nested = promise;
    try {
      if (earlier !== undefined) await earlier;
      await this.#request(SAVEPOINT);
      try {
        return await run();
      } catch (error) {
        await this.#request(ROLLBACK);
        throw error;
      } finally {
        await this.#request(RELEASE);
      }
    } finally {
      if (this.#nested === promise) this.#nested = undefined;
      resolve();
    }
  }
}
