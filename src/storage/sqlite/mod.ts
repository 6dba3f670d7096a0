/**
 * Durable Raft storage on SQLite. All regions of a node share one database, `raft.db`. A second
 * file, `lock.db`, prevents other processes from opening it.
 *
 * The public entry point, `src/api/storage_sqlite.ts`, documents its use.
 *
 * @module
 */

export { type DumpOptions, type DumpRecord, dumpStorage } from "./tools/dump.ts";
export { SqliteNodeStorage, type SqliteStorageOptions } from "./node_storage.ts";
export { VALUE_BYTES_MAX } from "./region_storage.ts";
export { INDEX_MAX, SLOT_MAX } from "./schema.ts";
export { checkWal, prepareDirectory } from "./files.ts";
export { LOCK_FILE, lockDirectory, withDirectoryLock } from "./lock.ts";
export {
  discardUnusedStorage,
  readStoredNode,
  setStorageAside,
  type StoredNode,
} from "./tools/stored_node.ts";
export { withReadOnlyConnection, withReadOnlyPath } from "./tools/read_only.ts";
export {
  type LogContents,
  type Problems,
  type RegionReport,
  type StorageReport,
  type VerifyOptions,
  verifyStorage,
} from "./tools/verify.ts";
export type { RegionRow } from "./rows.ts";
export type { RegionState } from "../region_state.ts";
