/**
 * Embeddable etcd-compatible server, comparable to etcd's `embed` package. `flaredb start` is built
 * on this module. For backup and recovery, see `flaredb/backup`.
 *
 * {@linkcode startEtcd} takes etcd's settings and has a default for each.
 *
 * @module
 */

export { ServerError } from "../assembly/errors.ts";
export { startEtcd } from "../assembly/start_etcd.ts";

export type { AutoCompactionOptions, EtcdApiOptions, JwtOptions } from "../etcd/mod.ts";
export type { CompactionOptions } from "../../api/node.ts";
export type { Logger, RaftError } from "../../api/raft.ts";
export type { InitialClusterOptions } from "../assembly/initial_cluster.ts";
export type { EtcdOptions } from "../assembly/options.ts";
export type { ServerTls, TlsFiles } from "../assembly/security.ts";
export type { RunningServer } from "../assembly/serve.ts";
export type { RunningEtcd } from "../assembly/start_etcd.ts";
export type { DashboardOptions } from "../dashboard/routes.ts";
export type { BackupLocation, ContinuousBackupOptions } from "../../../mod.ts";
