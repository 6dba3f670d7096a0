/**
 * A server of gRPC over the HTTP/2 of each runtime, for many clients that nobody vouches for: it limits
 * what each may take, and answers other requests of HTTP on the same port.
 * The client has its own entry point, `client/mod.ts`.
 *
 * @module
 */

export { addressKey } from "./addresses.ts";
export * from "./http_messages.ts";
export { GRPC_SERVER_LIMITS, type GrpcServerLimits } from "./limits.ts";
export type { CallCounts, ServerCounts, Traffic } from "./call_counts.ts";
export type { ServerTls } from "./listener.ts";
export * from "./methods.ts";
export { GrpcServer, type GrpcServerOptions } from "./server.ts";
export * from "./status.ts";
