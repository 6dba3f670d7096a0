/** Kysely on a `SqliteMachine`, for the `db` of `apply` and for `machine.db`. */
import type { Generated } from "kysely";

interface Tables {
  users: { id: Generated<number>; name: string };
  posts: { id: Generated<number>; author: number; title: string };
}

import { type Compilable, Kysely, SqliteDialect } from "kysely";
import type { SqlArgument, SqlReader } from "@flaredb/raft/sqlite";

const database = () => Promise.reject(new Error("use run(db, query) instead of execute()"));
export const kysely = new Kysely<Tables>({ dialect: new SqliteDialect({ database }) });

export function run<Row>(db: SqlReader, query: Compilable<Row>): Row[] {
  const { sql, parameters } = query.compile();
  return db.all<Row>(sql, ...parameters as SqlArgument[]);
}
