/**
 * Raft for TypeScript. `open` replicates a three-method state machine across a cluster, and
 * `openMultiRegion` thousands of them.
 *
 * Other entry points of `@flaredb/raft`:
 *
 * - `/sqlite`: `openDatabase`, a replicated SQL database with transactions and migrations.
 * - `/drizzle`, `/kysely`: drivers of Drizzle ORM and Kysely for that database.
 * - `/node`: `Node`, for assembling a node by hand.
 * - `/storage`, `/storage/sqlite`, `/transport`, `/transport/grpc`: their interfaces and
 *   implementations.
 * - `/raft`: the consensus core, without gRPC or SQLite.
 * - `/wire`: the protobuf codec of Raft messages.
 * - `/backup`: backup, restore, verification and recovery from lost quorum.
 * - `/testing`: an in-process cluster for tests.
 * - `/sim`: the deterministic simulator.
 *
 * The `flaredb` package has the etcd-compatible server and client, the CLI, and the admin port for
 * an embedded node.
 *
 * @module
 */

export { initCluster, open, openMultiRegion } from "./src/embed/open/mod.ts";
export {
  ApplyError,
  BootstrapError,
  CancelledError,
  CommandTooLargeError,
  DivergedError,
  handlers,
  json,
  MembershipError,
  OverloadedError,
  RequestError,
  SessionError,
  StateMachineError,
  StoppedError,
  TimedOutError,
  UnknownRegionError,
  VersionError,
} from "./src/node/mod.ts";
export { ConfigError, RaftError } from "./src/raft/mod.ts";
export { CertificateFiles } from "./src/transport/tls/mod.ts";

export type * from "./src/api/types/node.ts";
export type {
  AdminPort,
  NodeOf,
  OpenDurableOptions,
  OpenMultiRegionOptions,
  OpenNodeOptions,
  OpenOptions,
  StorageProvider,
  TransportSettings,
} from "./src/embed/open/mod.ts";
export type { MetricsRegistry } from "./src/embed/monitor/mod.ts";
export type { Node } from "./src/node/mod.ts";
export type {
  CertificateFilesOptions,
  Certificates,
  CertificateSource,
  NamedMember,
} from "./src/transport/tls/mod.ts";
export type { TlsOptions } from "./src/transport/grpc/mod.ts";
export type { BackupLocation, ContinuousBackupOptions } from "./src/embed/shipping/mod.ts";
