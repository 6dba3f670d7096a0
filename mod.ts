/**
 * Raft for TypeScript: `open` replicates a state machine of three methods to all members of a cluster.
 *
 * The rest has entrances of its own: `@flaredb/raft/node` for `Node` over a storage and a transport of
 * yours, with `/storage`, `/storage/sqlite`, `/transport` and `/transport/grpc`; `/raft` for the consensus
 * core alone, without gRPC and SQLite; `/kv` and `/etcd` for the key-value store and its etcd v3 API; `/sim`
 * for the simulator.
 *
 * @module
 */

export {
  open,
  type OpenDurableOptions,
  type OpenNodeOptions,
  type OpenOptions,
} from "./src/embed/mod.ts";
export {
  type ApplyBatch,
  ApplyError,
  BootstrapError,
  type ClientSession,
  type Codec,
  type DurableStateMachine,
  json,
  type LogCommand,
  type MemberChangeResult,
  MembershipError,
  type MemberStatus,
  type NewMember,
  type Node,
  type NodeStatus,
  type Observer,
  type ProposalOptions,
  type ProposalResult,
  type ReadResult,
  RequestError,
  type RequestOptions,
  type SnapshotChunks,
  type StateMachine,
  StoppedError,
  TimedOutError,
} from "./src/node/mod.ts";
export { ConfigError, type Logger, RaftError } from "./src/raft/mod.ts";
export { CertificateFiles, type TlsOptions } from "./src/transport/grpc/mod.ts";
