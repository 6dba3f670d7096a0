/**
 * The statuses of gRPC: their numbers and names, and what a call that failed is answered with.
 *
 * @module
 */

/** The names of the statuses; the place of each is its number. */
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

/** The number of each status. */
export const GrpcStatus = Object.freeze(
  Object.fromEntries(GRPC_STATUS_NAMES.map((name, code) => [name, code])),
) as Readonly<Record<GrpcStatusName, number>>;

/** The name of a status number; `"UNKNOWN"` for one that gRPC does not define. */
export function grpcStatusName(code: number): GrpcStatusName {
  return GRPC_STATUS_NAMES[code] ?? "UNKNOWN";
}

/** A gRPC status that is not OK. */
export interface StatusError {
  /** The number of the gRPC status. */
  readonly code: number;
  /** The text for people. */
  readonly details: string;
}

/** Thrown by a handler to end its call with a status that is not OK. */
export class CallRejection extends Error {
  /** What the client is told. */
  readonly status: StatusError;

  /** Ends the call with this status. */
  constructor(status: StatusError) {
    super(`${grpcStatusName(status.code)}: ${status.details}`);
    this.name = "CallRejection";
    this.status = status;
  }
}
