/**
 * Converts results for Kysely, without reading counts that the application has not asked for.
 *
 * A transaction conflicts if an ID or a count that it has read changes. Kysely's builders copy both
 * into their result, so any two inserts into one table would conflict. But if a query has a
 * `returning` node after it has run, they return the driver's rows instead. In a transaction, the
 * driver therefore adds an empty node, and returns Kysely's result object with getters as the only
 * row. A builder that ignored the node would still get the right values, only earlier.
 *
 * @module
 */

import { Buffer } from "node:buffer";
import {
  type CompiledQuery,
  DeleteResult,
  InsertResult,
  type QueryId,
  type QueryResult,
  ReturningNode,
  type RootOperationNode,
  SqliteQueryCompiler,
  UpdateResult,
} from "kysely";
import type { SqlResult } from "../database/mod.ts";

/** Returns queries that are not frozen, so that `lazyResultOf` can add its node. */
export class Compiler extends SqliteQueryCompiler {
  override compileQuery(node: RootOperationNode, queryId: QueryId): CompiledQuery {
    return { ...super.compileQuery(node, queryId) };
  }
}

/** Returns the rows of a statement that has columns, and otherwise its counts. */
export function resultOf({ query }: CompiledQuery, result: SqlResult): QueryResult<unknown> {
  const { columns, values } = result;
  if (columns.length > 0) return { rows: values.map((row) => rowOf(columns, row)) };
  const mayInsert = query.kind === "InsertQueryNode" || query.kind === "RawNode";
  return {
    rows: [],
    get insertId() {
      return mayInsert ? BigInt(result.lastInsertRowid) : undefined;
    },
    get numAffectedRows() {
      return BigInt(result.changes);
    },
  };
}

/** Like `resultOf`, but keeps a builder from reading the counts. */
export function lazyResultOf(compiled: CompiledQuery, result: SqlResult): QueryResult<unknown> {
  const converted = resultOf(compiled, result);
  const counts = result.columns.length === 0 ? countsOf(compiled.query, converted) : undefined;
  if (counts === undefined) return converted;
  const query = { ...compiled.query, returning: ReturningNode.create([]) };
  if (Reflect.set(compiled, "query", query)) converted.rows.push(counts);
  return converted;
}

function countsOf({ kind }: RootOperationNode, result: QueryResult<unknown>): object | undefined {
  const changes = { get: () => result.numAffectedRows };
  switch (kind) {
    case "InsertQueryNode":
      return Object.defineProperties(new InsertResult(0n, 0n), {
        insertId: { get: () => result.insertId },
        numInsertedOrUpdatedRows: changes,
      });
    case "UpdateQueryNode":
      return Object.defineProperty(new UpdateResult(0n, undefined), "numUpdatedRows", changes);
    case "DeleteQueryNode":
      return Object.defineProperty(new DeleteResult(0n), "numDeletedRows", changes);
  }
}

/** As in Kysely's own dialects, a BLOB is a `Buffer`, and the last column of a repeated name wins. */
function rowOf(columns: readonly string[], values: readonly unknown[]): object {
  return Object.fromEntries(
    values.map((
      value,
      at,
    ) => [columns[at], value instanceof Uint8Array ? Buffer.from(value) : value]),
  );
}
