/**
 * Maps Kysely's begin, commit and rollback to one call of `Database.transaction`.
 *
 * @module
 */

import type { CompiledQuery, DatabaseConnection, QueryResult, TransactionSettings } from "kysely";
import { checkInteger } from "../../raft/mod.ts";
import {
  type Database,
  type SqlArgument,
  type SqlClient,
  SqlError,
  type SqlResult,
} from "../database/mod.ts";
import { lazyResultOf, resultOf } from "./results.ts";

/** The exception with which the function of a transaction rolls back. */
const ROLLBACK = new Error("rolled back");

type Ending = "commit" | "rollback";

/** A connection holds no resources, apart from its transaction. */
export class Connection implements DatabaseConnection {
  readonly #db: Database;
  #transaction: { readonly tx: SqlClient; end(ending: Ending): Promise<void> } | undefined;

  /** @param db Must have the option `retry: false`. */
  constructor(db: Database) {
    this.#db = db;
  }

  async executeQuery<Row>(query: CompiledQuery): Promise<QueryResult<Row>> {
    const convert = this.#transaction === undefined ? resultOf : lazyResultOf;
    return convert(query, await this.#run(query)) as QueryResult<Row>;
  }

  /** Reads all rows first. An open cursor would prevent checkpoints while its consumer is slow. */
  async *streamQuery<Row>(
    query: CompiledQuery,
    chunkSize: number,
  ): AsyncIterableIterator<QueryResult<Row>> {
    checkInteger("chunkSize", chunkSize, 1);
    const { rows } = resultOf(query, await this.#run(query));
    for (let at = 0; at < rows.length; at += chunkSize) {
      yield { rows: rows.slice(at, at + chunkSize) as Row[] };
    }
  }

  async begin({ accessMode }: TransactionSettings): Promise<void> {
    const began = Promise.withResolvers<void>();
    const ended = Promise.withResolvers<Ending>();
    const outcome: Promise<void> = this.#db.transaction(async (tx) => {
      if (this.#transaction !== undefined) {
        throw new SqlError("SQLITE_MISUSE", "the connection is in a transaction: use a savepoint");
      }
      this.#transaction = { tx, end: (ending) => (ended.resolve(ending), outcome) };
      began.resolve();
      if (await ended.promise === "rollback") throw ROLLBACK;
    }, accessMode === "read only" ? { readOnly: true } : undefined);
    // This also handles the rejection of a transaction that is abandoned until its deadline.
    await Promise.race([began.promise, outcome]);
  }

  /**
   * Ends the transaction. A rollback can throw `ConflictError` too, because the reason for it may be
   * data that never committed. Kysely also rolls back after a failed commit, which does nothing.
   */
  async end(ending: Ending): Promise<void> {
    try {
      await this.#transaction?.end(ending);
    } catch (error) {
      if (error !== ROLLBACK) throw error;
    } finally {
      this.#transaction = undefined;
    }
  }

  async #run({ sql, parameters }: CompiledQuery): Promise<SqlResult> {
    const client = this.#transaction?.tx ?? this.#db;
    try {
      return await client.run({ sql, args: parameters as SqlArgument[] });
    } catch (error) {
      // In a transaction, the stack would show the scheduler instead of the application.
      if (error instanceof SqlError) Error.captureStackTrace(error);
      throw error;
    }
  }
}
