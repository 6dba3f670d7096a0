/**
 * The Raft storage contract and its in-memory implementation. See `sqlite/mod.ts` for durable
 * storage, and `conformance/mod.ts` for testing a custom implementation.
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
