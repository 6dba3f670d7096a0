/**
 * One endpoint of a client: its connection, calls over it, and what their errors mean.
 *
 * @module
 */

import { Buffer } from "node:buffer";
import { isIP } from "node:net";
import type { ConnectionOptions } from "node:tls";
import { type CallFailure, type CallLimits, Channel } from "../../grpc/client/mod.ts";
import { ConfigError } from "../../raft/errors.ts";
import { certificateIsForHost, certificateNames } from "../../tls/mod.ts";
import type { ApiMethod } from "../api/methods.ts";
import type { EtcdClientTls } from "./options.ts";
import { EtcdError } from "../api/errors.ts";
import { GrpcStatus } from "../../grpc/status.ts";
import { EtcdStatus } from "../api/statuses.ts";

/** One of a client's endpoints. */
export interface Endpoint {
  readonly name: string;
  readonly channel: Channel;
}

/** Calls a method once. @throws EtcdError by rejection */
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
        reject(error);
      }
    });
  });
}

/** The error of a call. @param write whether the call may change something */
export function toEtcdError(failure: CallFailure, endpoint: string, write: boolean): EtcdError {
  const { status, details } = failure;
  const neverTaken = failure.neverTaken || failure.isResponse && isNeverTaken(status, details);
  const mayPass = status === GrpcStatus.UNAVAILABLE || status === GrpcStatus.DEADLINE_EXCEEDED;
  return new EtcdError({
    status,
    reason: details,
    endpoint,
    mayHaveTakenEffect: write && !neverTaken,
    retryable: mayPass && (!write || neverTaken),
  });
}

/** What etcd answers, when unavailable, only to requests that it did not take. */
const NEVER_TAKEN: readonly string[] = [
  EtcdStatus.noLeader.details,
  EtcdStatus.notLeader.details,
  EtcdStatus.leaderChanged.details,
];

/** Statuses that a server gives before it does anything. */
function isNeverTaken(status: number, details: string): boolean {
  if (details === EtcdStatus.resultForgotten.details) return false;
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
      return NEVER_TAKEN.includes(details);
    default:
      return false;
  }
}

/** Prepares a connection, which is made when it is first used. @throws ConfigError */
export function openEndpoint(name: string, tls: EtcdClientTls | undefined): Endpoint {
  const match = /^(?:(https?):\/\/)?([^/\s]+:\d+)\/?$/.exec(name);
  if (match === null || !URL.canParse(`http://${match[2]}`)) {
    throw new ConfigError(
      `Cannot create client as an endpoint must be host:port, with http:// or https:// or without: ` +
        `found ${JSON.stringify(name)}`,
    );
  }
  const [, scheme = tls === undefined ? "http" : "https", address] = match;
  const options = scheme === "https" ? secureOptions(address!, tls) : undefined;
  return { name, channel: new Channel(address!, options) };
}

function secureOptions(
  address: string,
  tls: EtcdClientTls | undefined,
): ConnectionOptions {
  const { ca, certificate, privateKey, serverName = address.replace(/^\[|\]?:\d+$/g, "") } = tls ??
    {};
  return {
    host: serverName,
    ca: bytesOf(ca),
    // An authority is trusted by itself, also where another one has signed it.
    allowPartialTrustChain: true,
    cert: bytesOf(certificate),
    key: bytesOf(privateKey),
    // What is asked for in the handshake must be a name; an address is checked all the same.
    ...(isIP(serverName) === 0 && { servername: serverName }),
    checkServerIdentity: (_name, { raw }) =>
      certificateIsForHost(raw, serverName) ? undefined : new Error(
        `its certificate must be for ${serverName}: it is for ${certificateNames(raw)}`,
      ),
    minVersion: "TLSv1.2",
  };
}

/** On Deno certificates must be `Buffer`s or texts. */
function bytesOf(pem: string | Uint8Array | undefined): Buffer | undefined {
  return pem === undefined ? undefined : Buffer.from(pem as Uint8Array);
}
