/**
 * The types of the storage contract.
 *
 * @module
 */

export type * from "./log.ts";
export type { SnapshotChunks } from "../../base/snapshot_chunks.ts";
export type { HardState, InitialState, LogStorage } from "../../raft/mod.ts";
export type {
  LogWrite,
  NodeIdentity,
  NodeStorage,
  RaftStorage,
  RegionInit,
  ReplicaFacts,
  SnapshotStore,
  SnapshotWriter,
  StoredSnapshot,
  StoredSnapshots,
} from "../../storage/mod.ts";
export type { MemberList, MemberRecord } from "../../base/members.ts";
