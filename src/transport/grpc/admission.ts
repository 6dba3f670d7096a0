/**
 * Whom a node lets open a stream to it: the checks of a hello.
 *
 * @module
 */

import { GrpcStatus } from "../../grpc/status.ts";
import { certificateHasName, certificateNames } from "../../tls/mod.ts";
import { encodeReply, type Hello } from "../../wire/mod.ts";
import type { TransportCounters } from "../counters.ts";
import type { Context } from "./context.ts";
import { type CheckedOptions, PROTOCOL_VERSION } from "./options.ts";
import { failStream, type ServerStream } from "./server.ts";

/** Why a stream is refused, and where that is counted. */
export interface StreamRejection {
  readonly counter: keyof TransportCounters;
  readonly reason: string;
  /** What the dialer is told of it, where that is less. */
  readonly told?: string;
}

/**
 * Why a stream that opens like this is refused; undefined when it is not. The certificate comes first: who
 * has none of this cluster learns nothing of it, its name included.
 *
 * @param identity what the dialer has to name: the cluster as this node knows it to be founded.
 * @param certificate what its dialer has shown, where TLS has checked its authority and dates.
 */
export function rejectionOf(
  hello: Hello,
  options: CheckedOptions,
  identity: string,
  certificate: Uint8Array | undefined,
): StreamRejection | undefined {
  if (hello.protocolVersion !== PROTOCOL_VERSION) {
    return {
      counter: "rejectedHandshake",
      reason: `protocol version must be ${PROTOCOL_VERSION}: found ${hello.protocolVersion}`,
    };
  }
  const stranger = certificateRejection(hello.fromNode, options, certificate);
  if (stranger !== undefined) return stranger;
  if (hello.clusterId !== options.clusterId) {
    return {
      counter: "rejectedCluster",
      reason: `cluster must be ${quoted(options.clusterId)}: found ${quoted(hello.clusterId)}`,
    };
  }
  if (hello.toNode !== options.nodeId) {
    return {
      counter: "rejectedTarget",
      reason: `this is node ${options.nodeId}: node ${hello.toNode} was meant`,
    };
  }
  if (hello.fromNode < 1 || hello.fromNode === options.nodeId) {
    return {
      counter: "rejectedHandshake",
      reason: `a stream cannot come from node ${hello.fromNode}`,
    };
  }
  return identityRejection(hello, identity);
}

/** Two clusters may have one name, but each was founded once. */
function identityRejection(hello: Hello, identity: string): StreamRejection | undefined {
  if (hello.identity === identity) return undefined;
  const reason = identity === ""
    ? "this node takes no part in its cluster yet"
    : hello.identity === ""
    ? `node ${hello.fromNode} takes no part in its cluster yet`
    : `node ${hello.fromNode} is of another cluster that is called ${quoted(hello.clusterId)} ` +
      `too: it was founded as ${hello.identity}, this one as ${identity}`;
  return { counter: "rejectedCluster", reason };
}

/** A node may speak for itself alone: its certificate must carry its name. */
function certificateRejection(
  fromNode: number,
  { tls }: CheckedOptions,
  certificate: Uint8Array | undefined,
): StreamRejection | undefined {
  if (tls === undefined) return undefined;
  const name = tls.peerName(fromNode);
  if (certificate !== undefined && certificateHasName(certificate, name)) return undefined;
  const found = certificate === undefined
    ? "none was shown"
    : `it has ${certificateNames(certificate)}`;
  return {
    counter: "rejectedCertificate",
    reason: `the certificate of node ${fromNode} must carry the name ${name}: ${found}`,
    told: `the certificate is not that of node ${fromNode} here`,
  };
}

/** Counts and logs a refusal. */
export function noteRejection(
  context: Context,
  counter: keyof TransportCounters,
  who: string,
  reason: string,
): void {
  context.counters[counter]++;
  context.log.warn(`${counter}:${who}`, `Rejected what ${who} sent: ${reason}`);
}

/** Ends a stream that cannot be accepted, which is counted and logged. */
export function rejectStream(
  context: Context,
  call: ServerStream,
  { counter, reason, told = reason }: StreamRejection,
): void {
  if (!call.writable) return;
  noteRejection(context, counter, nameOf(undefined, call.getPeer()), reason);
  failStream(call, { code: GrpcStatus.FAILED_PRECONDITION, details: told });
}

/** Accepts the stream of a node. Sending the welcome lifts the limits of `call_limits.ts`. */
export function acceptStream(context: Context, call: ServerStream, nodeId: number): void {
  context.places.identify(call.getPeer(), nodeId);
  call.write(encodeReply({ welcome: context.welcome() }));
}

/** The node when it is known, else the host it calls from: a port would make every call another. */
export function nameOf(nodeId: number | undefined, peer: string): string {
  return nodeId === undefined ? peer.replace(/:\d+$/, "") : `node ${nodeId}`;
}

function quoted(text: string): string {
  return JSON.stringify(text);
}
