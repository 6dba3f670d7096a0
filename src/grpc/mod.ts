/**
 * A gRPC server on `node:http2` for untrusted clients. It enforces per-client resource limits and
 * serves plain HTTP on the same port. The client's entry point is `client/mod.ts`.
 *
 * @module
 */

export { addressKey } from "./server/addresses.ts";
export * from "./server/http_messages.ts";
export { GRPC_SERVER_LIMITS, type GrpcServerLimits } from "./server/limits.ts";
export {
  type CallCounts,
  newCallCounts,
  type ServerCounts,
  type Traffic,
} from "./server/call_counts.ts";
export type { ServerTls } from "./server/listener.ts";
export * from "./server/methods.ts";
export { SMALL_REQUEST_BYTES, tooLargeStatus } from "./server/request_reader.ts";
export { GrpcServer, type GrpcServerOptions, type ListenOptions } from "./server/server.ts";
export * from "./status.ts";
