/**
 * The transport interface between nodes, and an in-memory implementation for tests and simulations.
 * The gRPC implementation is in `@flaredb/raft/transport/grpc`.
 *
 * @module
 */

export {
  MemoryNetwork,
  NoResponseError,
  TransportCounters,
  TransportError,
} from "../transport/mod.ts";

export type {
  ConfState,
  EntryType,
  MemberList,
  MemberRecord,
  Message,
  MessageType,
  PeerId,
  RaftError,
  RaftLogEntry,
  Snapshot,
  SnapshotMetadata,
} from "../raft/mod.ts";
export type {
  IncomingSnapshot,
  MemoryNetworkOptions,
  OutgoingSnapshot,
  SnapshotChunks,
  SnapshotOutcome,
  SnapshotProgress,
  SnapshotSink,
  SnapshotTransfer,
  Transport,
  TransportHandler,
} from "../transport/mod.ts";
export type { RegionMessage } from "../transport/wire/mod.ts";
