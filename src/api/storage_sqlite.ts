/**
 * Durable Raft storage on SQLite. All regions of a node share one database, `raft.db`. A second
 * file, `lock.db`, prevents other processes from opening it.
 *
 * Each write is atomic and is synced before its promise resolves. Opening checks every row and the
 * write-ahead log (WAL), and fails with an error that locates any corruption. The exception is
 * corruption of the last WAL transaction, which is indistinguishable from a torn write and is
 * discarded.
 *
 * @module
 */

export { DataDirectory } from "../storage/directory/mod.ts";
export { SqliteNodeStorage } from "../storage/sqlite/mod.ts";

export type * from "./types/storage.ts";
export type { Logger } from "../raft/mod.ts";
export type { SqliteStorageOptions } from "../storage/sqlite/mod.ts";
