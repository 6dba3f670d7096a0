/**
 * A single client endpoint: connection setup, unary calls and error classification.
 *
 * @module
 */

import { Buffer } from "node:buffer";
import { isIP } from "node:net";
import type { ConnectionOptions } from "node:tls";
import {
  type CallFailure,
  type CallLimits,
  Channel,
  malformedResponse,
} from "../../channel/mod.ts";
import {
  certificateIsForHost,
  certificateNames,
  ConfigError,
  parseEndpoint,
} from "../../../api/internal_client.ts";
import type { ApiMethod } from "../protocol/methods.ts";
import type { EtcdClientTls } from "./options.ts";
import { EtcdError } from "../protocol/errors.ts";
import { EtcdStatus } from "../protocol/statuses.ts";
import { GrpcStatus } from "../../base/grpc_status.ts";

/** A server address and the client's channel to it. */
export interface Endpoint {
  readonly name: string;
  readonly channel: Channel;
}

/**
 * Calls a method without retrying.
 *
 * @throws EtcdError if the call fails.
 */
export function attemptCall<Request, Response>(
  { name, channel }: Endpoint,
  method: ApiMethod<Request, Response>,
  request: Request,
  limits: CallLimits,
): Promise<Response> {
  return new Promise((resolve, reject) => {
    channel.unary(method.path, method.request.encode(request), limits, (failure, message) => {
      if (failure !== undefined) return reject(toEtcdError(failure, name, method.write));
      try {
        resolve(method.response.decode(message!));
      } catch (error) {
        reject(toEtcdError(malformedResponse((error as Error).message), name, method.write));
      }
    });
  });
}

/**
 * Converts a gRPC failure to an `EtcdError`.
 *
 * @param write whether the call may change state.
 */
export function toEtcdError(failure: CallFailure, endpoint: string, write: boolean): EtcdError {
  const { status, details } = failure;
  const notProcessed = failure.notProcessed || failure.isResponse && isRejection(status, details);
  const isUnavailable = status === GrpcStatus.UNAVAILABLE ||
    status === GrpcStatus.DEADLINE_EXCEEDED;
  return new EtcdError({
    status,
    reason: details,
    endpoint,
    mayHaveTakenEffect: write && !notProcessed,
    retryable: isUnavailable && (!write || notProcessed),
  });
}

/** Whether an error is transient, so that a retry or another endpoint may succeed. */
export function isTransient({ status }: EtcdError): boolean {
  return TRANSIENT_STATUSES.includes(status);
}

const { UNAVAILABLE, DEADLINE_EXCEEDED, UNKNOWN, INTERNAL, ABORTED } = GrpcStatus;
const TRANSIENT_STATUSES: readonly number[] = [
  UNAVAILABLE,
  DEADLINE_EXCEEDED,
  UNKNOWN,
  INTERNAL,
  ABORTED,
];

/** `UNAVAILABLE` messages that etcd returns only for requests that it did not accept. */
const REJECTION_MESSAGES: readonly string[] = [
  EtcdStatus.noLeader.details,
  EtcdStatus.notLeader.details,
  EtcdStatus.leaderChanged.details,
];

/** Whether a status guarantees that the server did not execute the request. */
function isRejection(status: number, details: string): boolean {
  if (details === EtcdStatus.resultForgotten.details) return false;
  // etcd 3.7 applies the writes that cross its quota, and then returns this error for them.
  if (details === EtcdStatus.noSpace.details) return false;
  switch (status) {
    case GrpcStatus.INVALID_ARGUMENT:
    case GrpcStatus.NOT_FOUND:
    case GrpcStatus.ALREADY_EXISTS:
    case GrpcStatus.PERMISSION_DENIED:
    case GrpcStatus.RESOURCE_EXHAUSTED:
    case GrpcStatus.FAILED_PRECONDITION:
    case GrpcStatus.OUT_OF_RANGE:
    case GrpcStatus.UNIMPLEMENTED:
    case GrpcStatus.UNAUTHENTICATED:
      return true;
    case GrpcStatus.UNAVAILABLE:
      return REJECTION_MESSAGES.includes(details);
    default:
      return false;
  }
}

/**
 * Creates an endpoint, which connects on first use.
 *
 * @throws ConfigError if the address is malformed.
 */
export function openEndpoint(name: string, tls: EtcdClientTls | undefined): Endpoint {
  const endpoint = parseEndpoint(name.replace(/(?<=:\d+)\/$/, ""));
  if (endpoint === undefined) {
    throw new ConfigError(
      `an endpoint must be host:port, optionally with http:// or https://, ` +
        `or a unix:// or unixs:// path: found ${JSON.stringify(name)}`,
    );
  }
  const { address, host, isSecure = tls !== undefined } = endpoint;
  return { name, channel: new Channel(address, isSecure ? secureOptions(host, tls) : undefined) };
}

function secureOptions(host: string, tls: EtcdClientTls = {}): ConnectionOptions {
  const { ca, certificate, privateKey, serverName = host } = tls;
  return {
    host: serverName,
    ca: bytesOf(ca),
    // Trust a configured intermediate CA without requiring its root.
    allowPartialTrustChain: true,
    cert: bytesOf(certificate),
    key: bytesOf(privateKey),
    // SNI allows only host names. An IP address is still checked against the certificate.
    ...(isIP(serverName) === 0 && { servername: serverName }),
    checkServerIdentity: (_name, { raw }) =>
      certificateIsForHost(raw, serverName) ? undefined : new Error(
        `its certificate must be for ${serverName}: it is for ${certificateNames(raw)}`,
      ),
    minVersion: "TLSv1.2",
  };
}

/** Deno accepts certificates only as `Buffer`s or strings. */
function bytesOf(pem: string | Uint8Array | undefined): Buffer | undefined {
  return pem === undefined ? undefined : Buffer.from(pem as Uint8Array);
}
