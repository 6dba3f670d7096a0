/**
 * A server of gRPC over the HTTP/2 of each runtime, for many clients that nobody vouches for: it limits
 * what each may take, and answers other requests of HTTP on the same port.
 * The client has its own entry point, `client/mod.ts`.
 *
 * @module
 */

export { addressKey } from "./server/addresses.ts";
export * from "./server/http_messages.ts";
export { GRPC_SERVER_LIMITS, type GrpcServerLimits } from "./server/limits.ts";
export type { CallCounts, ServerCounts, Traffic } from "./server/call_counts.ts";
export type { ServerTls } from "./server/listener.ts";
export * from "./server/methods.ts";
export { GrpcServer, type GrpcServerOptions } from "./server/server.ts";
export * from "./status.ts";
