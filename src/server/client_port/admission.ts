/**
 * The first step of every request, on any listener and in any protocol: it takes call slots from its
 * connection, or is refused. Routing and authentication follow, and only then is its body read.
 *
 * @module
 */

import { GrpcStatus, type StatusError } from "../base/grpc_status.ts";

/** Approximate memory of an idle connection, in bytes. */
export const CONNECTION_BYTES: number = 26 * 1024;

/** Approximate memory of one call slot, in bytes: the call, its headers and its waiters. */
export const SLOT_BYTES: number = 16 * 1024;

/** Approximate memory of a refused request, in bytes. */
export const REFUSAL_BYTES: number = 4 * 1024;

/** Maximum size of a request's headers. Leaves room for the longest JWT. */
export const HEADER_BYTES_MAX: number = 16 * 1024;

/** Maximum number of unanswered requests on an HTTP/1 connection. */
export const PIPELINED_REQUESTS_MAX = 32;

/** Maximum number of refused requests whose clients have not read the refusal or still send. */
export const REFUSED_CALLS_MAX = 8_192;

/** Maximum number of monitoring responses that may exceed an exhausted response budget. */
export const OVERDRAFTS_MAX = 8;

/** Overhead of a header field in bytes (RFC 9113, section 6.5.2). */
const FIELD_BYTES = 32;

/** Header bytes that one call slot covers. */
const SLOT_HEADER_BYTES = 4096;

/** Returns the size of a request's headers, given as alternating names and values. */
export function headerBytes(fields: readonly string[]): number {
  let bytes = fields.length * FIELD_BYTES / 2;
  for (let i = 0; i < fields.length; i++) bytes += fields[i].length;
  return bytes;
}

/** Returns the number of call slots that a request with `bytes` of headers takes. */
export function slotsFor(bytes: number): number {
  return 1 + Math.floor(bytes / SLOT_HEADER_BYTES);
}

/** The reason why a request is refused, as a gRPC and an HTTP status. */
export interface Refusal extends StatusError {
  readonly httpStatus: number;
}

/** Refusal of a request for which no call slot is free. */
export const TOO_MANY_CALLS: Refusal = {
  code: GrpcStatus.RESOURCE_EXHAUSTED,
  httpStatus: 429,
  details: "grpc: too many concurrent calls: retry, or raise --max-calls (streamsMax)",
};

/** Refusal of a request whose headers exceed `HEADER_BYTES_MAX`. */
export const HEADERS_TOO_LARGE: Refusal = {
  code: GrpcStatus.RESOURCE_EXHAUSTED,
  httpStatus: 431,
  details: `grpc: the request headers exceed ${HEADER_BYTES_MAX} bytes: send less metadata`,
};
