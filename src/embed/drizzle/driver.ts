/**
 * A driver on the classes of Drizzle's `sqlite-proxy`. That driver sends BEGIN and COMMIT, so it
 * could not run a function again. Here, each attempt gets a session of its own.
 *
 * @module
 */

import { SQLiteProxyTransaction } from "drizzle-orm/sqlite-proxy";
import { ConfigError } from "../../raft/mod.ts";
import type { Database, SqlClient } from "../database/mod.ts";
import type { Config, DrizzleDatabase, Tables } from "./types.ts";
import { connect0 } from "./version_0.ts";
import { connect1, isVersion1 } from "./version_1.ts";

/**
 * Returns a Drizzle database, for Drizzle 0.45 or 1.0. Create it once and reuse it.
 *
 * **The function of `transaction` can run more than once**: see `Database.transaction`. Drizzle wraps
 * the error of a query in a `DrizzleQueryError`, whose `cause` is the `SqlError`.
 *
 * @param db Its options, as set by `Database.with`, apply to every query.
 * @param config Drizzle's own options. Relational queries need `schema` (0.45) or `relations` (1.0).
 * @throws ConfigError if `db` is not a `Database`.
 *
 * @example
 * ```ts ignore
 * const orm = drizzle(await openDatabase({ data: "data" }), { schema });
 * await migrate(orm, { migrationsFolder: "drizzle" });
 * const [ada] = await orm.insert(schema.users).values({ name: "ada" }).returning();
 * ```
 */
export function drizzle<Schema extends Tables = Record<string, never>>(
  db: Database,
  config: Config<Schema> = {},
): DrizzleDatabase<Schema> {
  if (typeof db?.migrate !== "function") {
    throw new ConfigError("drizzle() needs a Database: pass the result of await openDatabase()");
  }
  const { orm, dialect, schema, sessionOf } = (isVersion1() ? connect1 : connect0)(db, config);
  const transactionOn = (client: SqlClient): typeof orm.transaction => (run) =>
    client.transaction((scope) => {
      const tx = new SQLiteProxyTransaction("async", dialect, sessionOf(scope), schema);
      tx.transaction = transactionOn(scope) as typeof tx.transaction;
      return run(tx as never);
    });
  return Object.assign(orm, { $client: db, transaction: transactionOn(db) }) as never;
}
