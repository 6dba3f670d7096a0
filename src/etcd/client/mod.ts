/**
 * The etcd client without the server, so that client-only programs start faster.
 *
 * @module
 */

export type { ConnectionProblem, ConnectionProblemKind } from "../../grpc/client/mod.ts";
export * from "../../grpc/status.ts";
export { EtcdAuth } from "./auth.ts";
export type { ApiMethod, MessageCodec } from "../api/methods.ts";
export { AUTH_STATUS } from "../api/auth_statuses.ts";
export * from "./client.ts";
export * from "./options.ts";
export { isEmbedded } from "../api/embedded.ts";
export * from "../api/errors.ts";
export { ETCD_STATUS_TEXTS, EtcdStatus, type EtcdStatusName } from "../api/statuses.ts";
export { EtcdLeadership, EtcdLock, type LockOptions } from "./lock.ts";
export * from "../api/member_id.ts";
export * from "../api/messages.ts";
export { EtcdSession, type SessionWrite } from "./session.ts";
export { EtcdWatch } from "./watch.ts";
export type { WatchEvent } from "../api/watch_codec.ts";
