/**
 * The types in the signatures of `Node`.
 *
 * @module
 */

export type * from "./storage.ts";
export type * from "./transport.ts";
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
} from "../../node/mod.ts";
export type { Logger, Role } from "../../raft/mod.ts";
export type { TransportCounters } from "../../transport/mod.ts";
export type { DigestChunk } from "../../node/contract/state_machine.ts";
