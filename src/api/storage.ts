/**
 * The Raft storage contract and its in-memory implementation. See `/storage/sqlite` for durable
 * storage, and `/storage/conformance` for testing a custom implementation.
 *
 * @module
 */

export { MemoryNodeStorage, MemoryStorage, StorageError } from "../storage/mod.ts";

export type {
  ConfState,
  EntryType,
  HardState,
  InitialState,
  LogStorage,
  MemberList,
  MemberRecord,
  PeerId,
  RaftError,
  RaftLogEntry,
  Snapshot,
  SnapshotMetadata,
} from "../raft/mod.ts";
export type {
  LogWrite,
  NodeIdentity,
  NodeStorage,
  RaftStorage,
  RegionInit,
  ReplicaFacts,
} from "../storage/mod.ts";
