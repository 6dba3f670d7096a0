/**
 * gRPC status codes and errors of the client port, which does not use grpc-js.
 *
 * @module
 */

/** gRPC status names, indexed by code. */
export const GRPC_STATUS_NAMES = [
  "OK",
  "CANCELLED",
  "UNKNOWN",
  "INVALID_ARGUMENT",
  "DEADLINE_EXCEEDED",
  "NOT_FOUND",
  "ALREADY_EXISTS",
  "PERMISSION_DENIED",
  "RESOURCE_EXHAUSTED",
  "FAILED_PRECONDITION",
  "ABORTED",
  "OUT_OF_RANGE",
  "UNIMPLEMENTED",
  "INTERNAL",
  "UNAVAILABLE",
  "DATA_LOSS",
  "UNAUTHENTICATED",
] as const;

/** The name of a gRPC status. */
export type GrpcStatusName = (typeof GRPC_STATUS_NAMES)[number];

/** gRPC status codes by name. */
export const GrpcStatus = Object.freeze(
  Object.fromEntries(GRPC_STATUS_NAMES.map((name, code) => [name, code])),
) as Readonly<Record<GrpcStatusName, number>>;

/** Returns the name of a status code, or `"UNKNOWN"` if gRPC does not define the code. */
export function grpcStatusName(code: number): GrpcStatusName {
  return GRPC_STATUS_NAMES[code] ?? "UNKNOWN";
}

/** A gRPC status that is not OK. */
export interface StatusError {
  /** gRPC status code. */
  readonly code: number;
  /** Human-readable error message. */
  readonly details: string;
}

/** Thrown by a handler to end its call with a status that is not OK. */
export class CallRejection extends Error {
  /** Status sent to the client. */
  readonly status: StatusError;

  /** Creates an error that carries `status`. */
  constructor(status: StatusError) {
    super(`${grpcStatusName(status.code)}: ${status.details}`);
    this.name = "CallRejection";
    this.status = status;
  }
}
