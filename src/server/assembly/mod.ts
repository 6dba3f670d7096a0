/**
 * Assembles an etcd-compatible server from etcd's settings. `flaredb start` is built on this module.
 *
 * @module
 */

export { ServerError } from "./errors.ts";
export type { EtcdOptions } from "./options.ts";
export { type RunningEtcd, startEtcd } from "./start_etcd.ts";
