/**
 * The etcd client without the server, so that client-only programs start faster.
 *
 * @module
 */

export type { ConnectionProblemKind } from "../../channel/mod.ts";
export { EtcdAuth } from "./auth.ts";
export { AUTH_STATUS } from "../protocol/auth_statuses.ts";
export * from "./client.ts";
export { pause, unlessCancelled } from "./deadline.ts";
export { attemptCall, isTransient } from "./endpoint.ts";
export { EndpointPool } from "./endpoint_pool.ts";
export type { ApiMethod } from "../protocol/methods.ts";
export * from "./options.ts";
export { isEmbedded } from "../protocol/embedded.ts";
export * from "../protocol/errors.ts";
export { EtcdStatus } from "../protocol/statuses.ts";
export { EtcdLeadership, EtcdLock, type LockOptions } from "./lock.ts";
export * from "../protocol/member_id.ts";
export * from "../protocol/messages.ts";
export { EtcdSession, type SessionWrite } from "./session.ts";
export { EtcdWatch } from "./watch.ts";
export type { WatchEvent } from "../protocol/watch_codec.ts";
export { GrpcStatus } from "../../base/grpc_status.ts";
