/**
 * Queries on a read-only connection. They run on one member, so they need not be deterministic.
 *
 * @module
 */

import { DatabaseSync, type StatementSync } from "node:sqlite";
import type { Failure, Outcome, Rows, Statement } from "./model.ts";
import { Query, toFailure } from "./queries.ts";
import { decodeStatements, encodeResults, REMOTE_RESULT_BYTES_MAX } from "./remote_format.ts";
import { checkQuery } from "./restrictions.ts";
import { limitValueSize, ResultBudget, SQLITE_TOOBIG } from "./size_limits.ts";
import { StatementCache } from "./statement_cache.ts";
import { ignoredResult, parseStatement } from "./statements.ts";

/** The settings of a connection. */
export interface ConnectionSettings {
  readonly path: string;
  /** Whether a double-quoted name that matches no column is a string. */
  readonly doubleQuotedStrings: boolean;
}

const TOO_LARGE: Failure = {
  errcode: SQLITE_TOOBIG,
  message:
    `the results of one call exceed ${REMOTE_RESULT_BYTES_MAX} bytes: select fewer columns, ` +
    "or read the rows in pages with WHERE and LIMIT",
};

/** A read-only connection. */
export class Reader {
  readonly #connection: DatabaseSync;
  readonly #queries: StatementCache<Query | Rows>;
  readonly #readSchemaVersion: StatementSync;
  #schemaVersion: unknown;

  constructor({ path, doubleQuotedStrings }: ConnectionSettings) {
    const connection = this.#connection = new DatabaseSync(path, {
      readOnly: true,
      enableDoubleQuotedStringLiterals: doubleQuotedStrings,
    });
    limitValueSize(connection);
    this.#readSchemaVersion = connection.prepare("PRAGMA schema_version");
    this.#queries = new StatementCache((sql) => this.#prepare(sql, false));
  }

  /** Starts a read transaction: until `end`, all queries see the current state and its schema. */
  begin(): void {
    this.#connection.exec("BEGIN");
    const version = this.#readSchemaVersion.all()[0].schema_version;
    if (version === this.#schemaVersion) return;
    this.#schemaVersion = version;
    this.#queries.clear();
    // A connection notices a new schema only when it runs a statement, not when it prepares one.
    this.#connection.exec("SELECT count(*) FROM sqlite_schema");
  }

  /** Ends the read transaction, if there is one. */
  end(): void {
    if (this.#connection.isTransaction) this.#connection.exec("COMMIT");
  }

  /** Runs queries. The schema must not have changed since the last `begin`. */
  run(statements: readonly Statement[]): Outcome[] {
    return statements.map(({ sql, args }) => {
      try {
        return rowsOf(this.#queries.get(sql), args);
      } catch (error) {
        return toFailure(error);
      }
    });
  }

  /** Runs a remote client's encoded queries. Returns their encoded results, or the first failure. */
  runEncoded(encoded: string): string | Failure {
    const budget = new ResultBudget(this.#connection, REMOTE_RESULT_BYTES_MAX);
    try {
      const statements = decodeStatements(encoded) as Statement[];
      const results = statements.map(({ sql, args }) => rowsOf(this.#prepare(sql, true), args));
      return encodeResults(results) ?? TOO_LARGE;
    } catch (error) {
      return budget.violation() === undefined ? toFailure(error) : TOO_LARGE;
    }
  }

  #prepare(sql: string, isMetered: boolean): Query | Rows {
    const statement = parseStatement(sql);
    checkQuery(statement);
    return ignoredResult(statement) ?? new Query(this.#connection, statement, isMetered);
  }

  close(): void {
    this.#connection.close();
  }
}

function rowsOf(query: Query | Rows, args: Statement["args"]): Rows {
  if (!(query instanceof Query)) return structuredClone(query);
  return { columns: query.columns, values: query.run(args), changes: 0, rowid: 0n };
}
