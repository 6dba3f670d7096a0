/**
 * Types that follow the installed version of Drizzle. Each version lacks the other's class name. The
 * directives that allow this are doc comments, because declaration files keep no other comments.
 *
 * @module
 */

import type { DrizzleConfig } from "drizzle-orm";
import type { BatchItem, BatchResponse } from "drizzle-orm/batch";
import type * as core from "drizzle-orm/sqlite-core";
import type { Database, SqlResult } from "../database/mod.ts";

/** @ts-ignore Only in Drizzle 0.45. */
export type Base0<S extends Tables> = core.BaseSQLiteDatabase<"async", SqlResult, S>;

/** @ts-ignore Only in Drizzle 1.0. */
export type Base1<S extends Tables> = core.SQLiteAsyncDatabase<"async", SqlResult, S>;

/**
 * The `schema` of Drizzle 0.45, or the `relations` of 1.0.
 * @ignore
 */
export type Tables = Record<string, unknown>;

/**
 * Drizzle's own options.
 * @ignore
 */
export type Config<Schema extends Tables> = "relations" extends keyof DrizzleConfig
  ? Omit<DrizzleConfig, "relations"> & { relations?: Schema | undefined }
  : Omit<DrizzleConfig, "schema"> & { schema?: Schema | undefined };

/**
 * An asynchronous Drizzle database. A write without `returning` resolves to a `SqlResult`.
 *
 * @typeParam Schema The type of the option `schema` in Drizzle 0.45, or of `relations` in 1.0.
 */
export type DrizzleDatabase<Schema extends Tables = Record<string, never>> =
  & Base<Schema>
  & Extensions;

/**
 * The base class of the installed version.
 * @ignore
 */
export type Base<S extends Tables> = "relations" extends keyof DrizzleConfig ? Base1<S> : Base0<S>;

/**
 * The additions of the driver to Drizzle's base class.
 * @ignore
 */
export interface Extensions {
  /** The database that was passed to `drizzle`. */
  readonly $client: Database;
  /** Runs queries atomically, and returns one result for each. A batch never conflicts. */
  batch<Item extends BatchItem<"sqlite">, Items extends Readonly<[Item, ...Item[]]>>(
    queries: Items,
  ): Promise<BatchResponse<Items>>;
}
