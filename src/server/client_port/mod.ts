/**
 * A gRPC server on `node:http2` for untrusted clients. It enforces per-client resource limits and
 * serves plain HTTP on the same port. The client's entry point is `client/mod.ts`.
 *
 * @module
 */

export { addressKey } from "./addresses.ts";
export * from "./http_messages.ts";
export { GRPC_SERVER_LIMITS, type GrpcServerLimits } from "./limits.ts";
export type { ServerCounts } from "./call_counts.ts";
export { type ServerTls } from "../../api/internal.ts";
export * from "./methods.ts";
export { SMALL_REQUEST_BYTES, tooLargeStatus } from "./request_reader.ts";
export { GrpcServer, type GrpcServerOptions, type ListenOptions } from "./server.ts";
export {
  CallRejection,
  GRPC_STATUS_NAMES,
  GrpcStatus,
  type GrpcStatusName,
  grpcStatusName,
  type StatusError,
} from "../base/grpc_status.ts";
