/**
 * gRPC client for one endpoint, on `@grpc/grpc-js`.
 *
 * @module
 */

export { type CallLimits, Channel } from "./channel.ts";
export {
  type CallFailure,
  type ConnectionProblem,
  type ConnectionProblemKind,
  malformedResponse,
} from "./failures.ts";
export { atDeadline, steadyNow } from "./steady_now.ts";
