/** Drizzle on a `SqliteMachine`, for the `db` of `apply` and for `machine.db`. */
import * as schema from "./schema.ts";

import { drizzle } from "drizzle-orm/durable-sqlite";
import type { SqlArgument, SqlReader } from "@flaredb/raft/sqlite";
export function orm(db: SqlReader) {
  const exec = (sql: string, ...args: SqlArgument[]) => {
    const { columns, rows } = db.raw(sql, ...args);
    const toArray = () => rows.map((row) => Object.fromEntries(row.map((v, i) => [columns[i], v])));
    return { toArray, next: () => toArray().values().next(), raw: () => ({ toArray: () => rows }) };
  };
  return drizzle({ sql: { exec }, transactionSync: () => exec("BEGIN") }, { schema });
}
