/**
 * The client's side of the etcd API alone, for programs that serve nothing: they start faster without the
 * rest.
 *
 * @module
 */

export type { ConnectionProblem, ConnectionProblemKind } from "../grpc/client/mod.ts";
export * from "../grpc/status.ts";
export { EtcdAuth } from "./auth_client.ts";
export type { ApiMethod, MessageCodec } from "./methods.ts";
export { AUTH_STATUS } from "./auth_status.ts";
export * from "./backup.ts";
export * from "./client.ts";
export * from "./client_options.ts";
export * from "./errors.ts";
export { ETCD_STATUS_TEXTS, EtcdStatus, type EtcdStatusName } from "./etcd_status.ts";
export { EtcdLeadership, EtcdLock, type LockOptions } from "./lock_client.ts";
export * from "./member_id.ts";
export * from "./messages.ts";
export { EtcdSession, type SessionWrite } from "./session.ts";
export { EtcdWatch } from "./watch_client.ts";
export type { WatchEvent } from "./watch_codec.ts";
