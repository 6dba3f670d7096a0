/**
 * Raft for TypeScript. `open` replicates a three-method state machine across a cluster, and
 * `openMultiRegion` thousands of them.
 *
 * Other entry points of `@flaredb/raft`:
 *
 * - `/sqlite`: a state machine on your own SQLite tables.
 * - `/node`: `Node`, for use with a custom storage or transport.
 * - `/storage`, `/storage/sqlite`, `/transport`, `/transport/grpc`: their interfaces and
 *   implementations.
 * - `/raft`: the consensus core, without gRPC or SQLite.
 * - `/kv`, `/etcd`: the key-value store and its etcd v3 API.
 * - `/backup`: backup, restore, verification and recovery from lost quorum.
 * - `/testing`: an in-process cluster for tests.
 * - `/sim`: the deterministic simulator.
 *
 * @module
 */

export {
  open,
  type OpenDurableOptions,
  openMultiRegion,
  type OpenMultiRegionOptions,
  type OpenNodeOptions,
  type OpenOptions,
} from "./src/embed/mod.ts";
export {
  type ApplyBatch,
  ApplyError,
  BootstrapError,
  type ClientSession,
  type Codec,
  type CreateRegionOptions,
  type DurableStateMachine,
  json,
  type Leadership,
  type LeaderTask,
  type LogCommand,
  type MemberChangeResult,
  MembershipError,
  type MemberStatus,
  type NewMember,
  type Node,
  type NodeStatus,
  type NodeSummary,
  type Observer,
  type ProposalOptions,
  type ProposalResult,
  type ReadResult,
  type ReplicaId,
  RequestError,
  type RequestOptions,
  type SnapshotChunks,
  type StateMachine,
  StateMachineError,
  StoppedError,
  TimedOutError,
  UnknownRegionError,
} from "./src/node/mod.ts";
export { ConfigError, type Logger, RaftError } from "./src/raft/mod.ts";
export { CertificateFiles, type TlsOptions } from "./src/transport/grpc/mod.ts";
