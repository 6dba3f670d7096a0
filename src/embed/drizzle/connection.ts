/**
 * The interface to each version of Drizzle. The types are those of 0.45.
 *
 * @module
 */

import type { RelationalSchemaConfig, TablesRelationalConfig } from "drizzle-orm";
import type { SQLiteAsyncDialect } from "drizzle-orm/sqlite-core";
import type { SqliteRemoteDatabase, SQLiteRemoteSession } from "drizzle-orm/sqlite-proxy";
import type { SqlClient } from "../database/mod.ts";
import type { Tables } from "./types.ts";

/** A Drizzle database, and the parts of it that all of its transactions share. */
export interface Connection {
  readonly orm: SqliteRemoteDatabase<Tables>;
  readonly dialect: SQLiteAsyncDialect;
  readonly schema: RelationalSchemaConfig<TablesRelationalConfig> | undefined;
  /** Returns a session that runs its queries in a transaction. */
  sessionOf(tx: SqlClient): SQLiteRemoteSession<Tables, TablesRelationalConfig>;
}
