/**
 * Embeddable etcd-compatible server, comparable to etcd's `embed` package. `flaredb start` is built
 * on this module. For backup and recovery, see `flaredb/backup`.
 *
 * {@linkcode startEtcd} takes etcd's settings and has a default for each.
 *
 * @module
 */

export { ServerError, startEtcd } from "../assembly/mod.ts";

export type { AutoCompactionOptions, EtcdApiOptions, JwtOptions } from "../etcd/mod.ts";
export type { CompactionOptions } from "../../api/node.ts";
export type { Logger, RaftError } from "../../api/raft.ts";
export type {
  DashboardOptions,
  EtcdOptions,
  InitialClusterOptions,
  RunningEtcd,
  RunningServer,
  ServerTls,
  TlsFiles,
} from "../assembly/mod.ts";
