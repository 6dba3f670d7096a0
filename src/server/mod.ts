/**
 * Embeddable etcd-compatible server, comparable to etcd's `embed` package. `flaredb start` is built
 * on this module. For backup and recovery, see `@flaredb/raft/backup`.
 *
 * {@linkcode startEtcd} takes etcd's settings and has a default for each. {@linkcode serve} is the
 * layer below it, which takes explicit IDs.
 *
 * @module
 */

export type { DashboardOptions } from "./dashboard/routes.ts";
export { ServerError, type ServerErrorCode } from "./errors.ts";
export type { InitialClusterOptions } from "./initial_cluster.ts";
export type { ServerMember, ServerOptions } from "./options.ts";
export type { SecurityOptions, ServerTls, TlsFiles } from "./security.ts";
export { type RunningServer, serve } from "./serve.ts";
export { type EtcdOptions, type RunningEtcd, startEtcd } from "./start_etcd.ts";
