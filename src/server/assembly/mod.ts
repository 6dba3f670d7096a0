/**
 * Embeddable etcd-compatible server, comparable to etcd's `embed` package. `flaredb start` is built
 * on this module. For backup and recovery, see `@flaredb/raft/backup`.
 *
 * {@linkcode startEtcd} takes etcd's settings and has a default for each.
 *
 * @module
 */

export type { AutoCompactionOptions, EtcdApiOptions } from "../etcd/mod.ts";
export type { DashboardOptions } from "../dashboard/routes.ts";
export { ServerError, type ServerErrorCode } from "./errors.ts";
export type { InitialClusterOptions } from "./initial_cluster.ts";
export type { EtcdOptions } from "./options.ts";
export type { ServerTls, TlsFiles } from "./security.ts";
export type { RunningServer } from "./serve.ts";
export { type RunningEtcd, startEtcd } from "./start_etcd.ts";
