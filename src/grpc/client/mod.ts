/**
 * gRPC client for one endpoint, on `@grpc/grpc-js`.
 *
 * @module
 */

export { type CallLimits, Channel } from "./channel.ts";
export type { CallFailure, ConnectionProblem, ConnectionProblemKind } from "./failures.ts";
export { steadyNow } from "./steady_now.ts";
