/**
 * Sessions for Drizzle 1.0. The project compiles against 0.45, so calls into Drizzle are untyped here.
 * `deno task build:npm` tests them.
 *
 * @module
 */

import { Buffer } from "node:buffer";
import * as core from "drizzle-orm/sqlite-core";
import { drizzle, SQLiteRemoteSession } from "drizzle-orm/sqlite-proxy";
import type { SqlArgument, SqlClient, SqlResult } from "../database/mod.ts";
import type { Connection } from "./connection.ts";

type RowMode = "array" | "object" | undefined;

interface Query {
  readonly sql: string;
  readonly params: SqlArgument[];
  readonly method: "run" | "all" | "get";
  readonly rowMode: RowMode;
}

/** Returns whether the installed Drizzle is 1.0. */
export function isVersion1(): boolean {
  return exported("SQLiteAsyncDatabase") !== undefined;
}

/** Creates a database of Drizzle 1.0. */
export function connect1(db: SqlClient, config: object): Connection {
  const orm = Reflect.apply(drizzle, undefined, [new Executors(db), {
    codecs: codecs(),
    ...config,
  }]);
  const { dialect, relations, options } = orm.session;
  const sessionOf = (tx: SqlClient) =>
    Reflect.construct(SQLiteRemoteSession, [new Executors(tx), dialect, relations, options]);
  return { orm, dialect, schema: relations, sessionOf };
}

/** Implements Drizzle's `SqliteProxyExecutors`. */
class Executors {
  readonly #client: SqlClient;

  constructor(client: SqlClient) {
    this.#client = client;
  }

  run(sql: string, args: SqlArgument[]): Promise<SqlResult> {
    return this.#client.run({ sql, args });
  }

  async all(sql: string, args: SqlArgument[], rowMode: RowMode): Promise<unknown> {
    return responseOf(await this.run(sql, args), "all", rowMode);
  }

  async get(sql: string, args: SqlArgument[], rowMode: RowMode): Promise<unknown> {
    return responseOf(await this.run(sql, args), "get", rowMode);
  }

  async batch(queries: Query[]): Promise<unknown[]> {
    const results = await this.#client.batch(
      queries.map(({ sql, params }) => ({ sql, args: params })),
    );
    return queries.map(({ method, rowMode }, at) => responseOf(results[at], method, rowMode));
  }
}

function responseOf(result: SqlResult, method: Query["method"], rowMode: RowMode): unknown {
  if (method === "run") return result;
  const rows = rowMode === "object" ? result.rows : result.values;
  return method === "get" ? rows[0] : rows;
}

/** Returns the conversions from SQLite's values to column types, which 1.0 leaves to the driver. */
function codecs(): unknown {
  const conversions = {
    "integer:boolean": exported("booleanFromInteger"),
    "integer:timestamp": exported("dateFromStoredSeconds"),
    "integer:timestamp_ms": exported("dateFromStoredMilliseconds"),
    "text:json": JSON.parse,
    "blob": (bytes: Uint8Array) => Buffer.from(bytes),
    "blob:json": exported("jsonFromBlob"),
    "blob:bigint": exported("bigintFromBlob"),
    "numeric": String,
    "numeric:number": Number,
    "numeric:bigint": BigInt,
  };
  const entries = Object.entries(conversions).map(([type, normalize]) => [type, { normalize }]);
  return exported("refineSqliteCodecs")(Object.fromEntries(entries));
}

/** Looks a name up at run time, because a bundler rejects an import that 0.45 lacks. */
function exported(name: string) {
  return Reflect.get(core, name);
}
