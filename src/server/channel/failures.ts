/**
 * Classifies the failures that grpc-js reports.
 *
 * grpc-js reports local and remote failures as the same kind of status, so only the text
 * distinguishes them. Review the patterns below when upgrading grpc-js;
 * `tests/server/channel/channel_test.ts` exercises them.
 *
 * @module
 */

import type { StatusObject } from "@grpc/grpc-js";
import { GrpcStatus } from "../base/grpc_status.ts";

/** Cause of a failed call. */
export interface CallFailure {
  /** gRPC status code. */
  readonly status: number;
  /** The server's message, or a description of the transport failure. */
  readonly details: string;
  /** Whether the transport guarantees that the server did not process the call. */
  readonly notProcessed: boolean;
  /** Whether the server sent this status. */
  readonly isResponse: boolean;
}

function localFailure(status: number, details: string, notProcessed = false): CallFailure {
  return { status, details, notProcessed, isResponse: false };
}

/** Failure of a call that was never sent. */
export const NOT_SENT: CallFailure = localFailure(
  GrpcStatus.UNAVAILABLE,
  "the connection was closed",
  true,
);

/** Failure of a call that timed out. Its outcome is unknown. */
export const TIMED_OUT: CallFailure = localFailure(
  GrpcStatus.DEADLINE_EXCEEDED,
  "timed out waiting for the response",
);

/** Failure of a call whose signal aborted. Its outcome is unknown. */
export const CANCELLED: CallFailure = localFailure(GrpcStatus.CANCELLED, "the call was cancelled");

/** Returns the failure of a call whose response is invalid. Its outcome is unknown. */
export function malformedResponse(reason: string): CallFailure {
  return localFailure(GrpcStatus.UNKNOWN, `malformed response: ${reason}`);
}

const NEVER_STARTED = /^(Channel closed before call started|Failed to start HTTP\/2 stream)/;
const INTERRUPTED = [
  /^(Connection dropped|Call cancelled|Cancelled on client)$/,
  /^(Received RST_STREAM|Write error: |Write failed |(read|write) E[A-Z]+$)/,
  /^(Bandwidth exhausted or memory limit exceeded|Protocol not secure enough)$/,
];
const MALFORMED = [
  /^(No message|Too many responses|No status information) received$/,
  /^(Received HTTP status code|Failed to decompress) /,
];

/**
 * Converts the final status of a call; returns undefined for `OK`.
 *
 * grpc-js maps some stream resets and HTTP statuses to codes such as `RESOURCE_EXHAUSTED`, which
 * from a server mean "not executed". They are replaced, because the outcome is unknown.
 */
export function callFailure({ code, details }: StatusObject): CallFailure | undefined {
  if (code === GrpcStatus.OK) return undefined;
  if (NEVER_STARTED.test(details)) return NOT_SENT;
  // REFUSED_STREAM guarantees that the request was not processed (RFC 9113 §8.7).
  if (details === "Stream refused by server") {
    return { ...NOT_SENT, details: "the server accepts no more calls on this connection" };
  }
  if (INTERRUPTED.some((pattern) => pattern.test(details))) {
    return localFailure(GrpcStatus.UNAVAILABLE, `the call was interrupted (${details})`);
  }
  // grpc-js reports an unsupported compression without a code or details.
  if (!Number.isInteger(code) || MALFORMED.some((pattern) => pattern.test(details))) {
    return malformedResponse(details || "cannot decode it");
  }
  return { status: code, details, notProcessed: false, isResponse: true };
}

/** Category of a connection failure. */
export type ConnectionProblemKind =
  /** No process listens on the port. */
  | "refused"
  /** The address does not respond. */
  | "unreachable"
  /** The server accepts the connection but sends nothing: it hangs or is overloaded. */
  | "silent"
  /** The server closes new connections: it requires TLS, rejects the certificate, or is full. */
  | "closed"
  /** The host name does not resolve. */
  | "unknown-host"
  /** The TLS handshake failed. */
  | "tls";

/** Cause of a failed connection attempt. */
export interface ConnectionProblem {
  /** Category of the failure. */
  readonly kind: ConnectionProblemKind;
  /** Description, as a sentence fragment. */
  readonly text: string;
}

/** Describes an attempt that has neither succeeded nor failed. */
export function pendingProblem(isAccepted: boolean): ConnectionProblem {
  if (!isAccepted) return { kind: "unreachable", text: "the address does not respond" };
  const text = "the server accepts connections but does not respond; it may be hung or overloaded";
  return { kind: "silent", text };
}

/** Describes a DNS or TCP failure, given the status details from grpc-js. */
export function dialProblem(details: string): ConnectionProblem {
  if (details.includes("ECONNREFUSED")) return { kind: "refused", text: "connection refused" };
  if (details.includes("ENOENT")) return { kind: "refused", text: "the socket does not exist" };
  if (details.includes("ECONNRESET")) return handshakeProblem(undefined);
  if (details.startsWith("Name resolution failed")) {
    return { kind: "unknown-host", text: "the host name does not resolve" };
  }
  const cause = /\bE[A-Z]{4,}\b/.exec(details)?.[0] ?? details;
  return { kind: "unreachable", text: `the address is unreachable (${cause})` };
}

/** Describes a failed TLS or HTTP/2 handshake, given the TLS socket's error, if any. */
export function handshakeProblem(error: NodeJS.ErrnoException | undefined): ConnectionProblem {
  if (error === undefined || error.code === "ECONNRESET" || error.code === "EPIPE") {
    const text = "the server closed the connection immediately; it may require TLS, reject the " +
      "client certificate, or be at its connection limit";
    return { kind: "closed", text };
  }
  if (/certificate_?required/i.test(`${error.code} ${error.message}`)) {
    return { kind: "tls", text: "the server requires a client certificate" };
  }
  if (error.code === "ERR_SSL_WRONG_VERSION_NUMBER") {
    return { kind: "tls", text: "the server does not use TLS" };
  }
  return { kind: "tls", text: `TLS handshake failed: ${error.message.split("\n")[0]}` };
}
