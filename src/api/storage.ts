/**
 * The Raft storage contract and its in-memory implementation. See `/storage/sqlite` for durable
 * storage, and `/storage/conformance` for testing a custom implementation.
 *
 * @module
 */

export { decodeMemberList, encodeMemberList } from "../base/members.ts";
export {
  MemoryNodeStorage,
  MemoryStorage,
  SnapshotStoreError,
  StorageError,
} from "../storage/mod.ts";

export type * from "./types/storage.ts";
export type { RaftError } from "../raft/mod.ts";
