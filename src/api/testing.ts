/**
 * An in-process cluster for testing applications. See `docs/library/testing.md`.
 *
 * @module
 */

export { TestCluster } from "../embed/testing/mod.ts";

export type { AdminPort, OpenNodeOptions } from "../embed/open/mod.ts";
export type { MetricsRegistry } from "../embed/monitor/mod.ts";
export type {
  ApplyBatch,
  BackupOptions,
  Change,
  ChangesOptions,
  ClientSession,
  Clock,
  Codec,
  CompactionOptions,
  CreateRegionOptions,
  Digestible,
  Divergence,
  DurableStateMachine,
  Leadership,
  LeaderTask,
  LeaderTaskOptions,
  LogCommand,
  MachineDescriptor,
  Member,
  MemberChangeResult,
  MemberStatus,
  NewMember,
  Node,
  NodeOptions,
  NodeStatus,
  NodeSummary,
  Observer,
  Peer,
  PeerLimits,
  PeerStatus,
  ProposalOptions,
  ProposalResult,
  ReadOptions,
  ReadResult,
  RegionOptions,
  RemovalOptions,
  ReplicaCheck,
  ReplicaFactory,
  ReplicaId,
  ReplicaMachine,
  RequestOptions,
  SessionEndOptions,
  SessionIdOptions,
  SessionOptions,
  SessionPosition,
  SessionStatus,
  StateMachine,
  StopOptions,
} from "../node/mod.ts";
export type {
  ConfState,
  EntryType,
  HardState,
  InitialState,
  Logger,
  LogStorage,
  MemberList,
  MemberRecord,
  Message,
  MessageType,
  PeerId,
  RaftError,
  RaftLogEntry,
  Role,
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
export type { MemberContext, TestClusterOptions, TestMember } from "../embed/testing/mod.ts";
export type { Certificates, CertificateSource, NamedMember } from "../transport/tls/mod.ts";
export type { TlsOptions } from "../transport/grpc/mod.ts";
export type {
  IncomingSnapshot,
  MemoryNetwork,
  MemoryNetworkOptions,
  OutgoingSnapshot,
  SnapshotChunks,
  SnapshotOutcome,
  SnapshotProgress,
  SnapshotSink,
  SnapshotTransfer,
  Transport,
  TransportCounters,
  TransportHandler,
} from "../transport/mod.ts";
export type { RegionMessage } from "../transport/wire/mod.ts";
export type { NodeOf } from "../embed/open/mod.ts";
