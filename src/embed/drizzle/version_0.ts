/**
 * Sessions for Drizzle 0.45.
 *
 * @module
 */

import type { DrizzleConfig, Logger, SQL, TablesRelationalConfig } from "drizzle-orm";
import { drizzle, SqliteRemoteDatabase, SQLiteRemoteSession } from "drizzle-orm/sqlite-proxy";
import type { SqlClient, SqlResult } from "../database/mod.ts";
import type { Connection } from "./connection.ts";
import type { Tables } from "./types.ts";

type Cache = DrizzleConfig["cache"];

/** The objects that Drizzle derives from its options, and keeps in private fields of a session. */
type Settings = Pick<Connection, "dialect" | "schema"> & { readonly logger: Logger };

/** Creates a database of Drizzle 0.45. */
export function connect0(db: SqlClient, config: DrizzleConfig<Tables>): Connection {
  const unused = () => Promise.reject();
  const settings: Settings = Reflect.get(drizzle(unused, unused, config), "session");
  const { dialect, schema } = settings;
  const { cache } = config;
  const session = new Session(db, settings, cache);
  const orm = new SqliteRemoteDatabase<Tables>("async", dialect, session as never, schema as never);
  if (cache !== undefined) orm.$cache = Object.assign(cache, { invalidate: cache.onMutate });
  // A cached read would escape the check for conflicts, and an uncommitted row must not be cached.
  const invalidateOnly: Cache = cache && {
    strategy: () => cache.strategy(),
    get: () => Promise.resolve(undefined),
    put: () => Promise.resolve(),
    onMutate: (mutation) => cache.onMutate(mutation),
  };
  return { orm, dialect, schema, sessionOf: (tx) => new Session(tx, settings, invalidateOnly) };
}

/** Returns the rows of raw SQL as objects, as other drivers do. The base class returns arrays. */
class Session extends SQLiteRemoteSession<Tables, TablesRelationalConfig> {
  constructor(client: SqlClient, { dialect, schema, logger }: Settings, cache: Cache) {
    super(
      (sql, args, method) => {
        const result = client.run({ sql, args });
        return method === "run" ? result : result.then((it) => responseOf(it, method));
      },
      dialect,
      schema,
      async (queries) => {
        const results = await client.batch(
          queries.map(({ sql, params }) => ({ sql, args: params })),
        );
        return results.map((result, at) => responseOf(result, queries[at].method));
      },
      { logger, cache },
    );
  }

  override async all<Row>(query: SQL): Promise<Row[]> {
    return (await this.run(query)).rows as Row[];
  }

  override async get<Row>(query: SQL): Promise<Row> {
    return (await this.all<Row>(query))[0];
  }

  override extractRawAllValueFromBatchResult(response: unknown): unknown[] {
    return (response as { objects(): unknown[] }).objects();
  }

  override extractRawGetValueFromBatchResult(response: unknown): unknown {
    return this.extractRawAllValueFromBatchResult(response)[0];
  }
}

function responseOf(result: SqlResult, method: "run" | "all" | "values" | "get") {
  if (method === "run") return result;
  return { rows: method === "get" ? result.values[0] : result.values, objects: () => result.rows };
}
