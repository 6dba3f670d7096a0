/**
 * A client of a replicated SQL database, for programs that are not members. See
 * `docs/library/sql-shell.md`.
 *
 * @module
 */

export { RemoteDatabase } from "../sql_client/mod.ts";

export type { RemoteDatabaseOptions } from "../sql_client/mod.ts";
export type { EtcdClientTls } from "../etcd/client/mod.ts";
export type { SqlArgument, SqlResult, SqlRow, SqlStatement } from "../../api/sqlite.ts";
