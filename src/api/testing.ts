/**
 * An in-process cluster for testing applications. See `docs/library/testing.md`.
 *
 * @module
 */

export { TestCluster } from "../embed/testing/mod.ts";

export type * from "./types/node.ts";
export type {
  AdminPort,
  NodeOf,
  OpenNodeOptions,
  OpenOptions,
  StorageProvider,
  TransportSettings,
} from "../embed/open/mod.ts";
export type { MetricsRegistry } from "../embed/monitor/mod.ts";
export type { Node } from "../node/mod.ts";
export type { RaftError } from "../raft/mod.ts";
export type { MemberContext, TestClusterOptions, TestMember } from "../embed/testing/mod.ts";
export type { Certificates, CertificateSource, NamedMember } from "../transport/tls/mod.ts";
export type { TlsOptions } from "../transport/grpc/mod.ts";
export type { MemoryNetwork, MemoryNetworkOptions } from "../transport/mod.ts";
export type { BackupLocation, ContinuousBackupOptions } from "../embed/shipping/mod.ts";
