/**
 * Validates the handshake of inbound peer streams.
 *
 * @module
 */

import type { Hello } from "../wire/mod.ts";
import type { TransportCounters } from "../counters.ts";
import { NO_ID, SECOND_PROCESS } from "../processes.ts";
import { ANY_NODE, type Context } from "./context.ts";
import { commonProtocol, PROTOCOL_VERSIONS } from "./options.ts";

/** Reason for rejecting a stream, and the counter to increment. */
export interface StreamRejection {
  readonly counter: keyof TransportCounters;
  readonly reason: string;
  /** Less detailed reason to send to an unauthenticated peer. */
  readonly publicReason?: string;
  /** Whether it occurs in normal operation. Only the caller logs it then. */
  readonly isExpected?: boolean;
}

/**
 * Returns the reason to reject a handshake, or undefined if it is valid. The certificate is checked
 * before the cluster ID, so that an outsider cannot learn the cluster's name.
 *
 * @param identity Expected cluster identity.
 * @param certificate The peer's certificate, already verified by TLS.
 */
export function rejectionOf(
  hello: Hello,
  context: Context,
  identity: string,
  certificate: Uint8Array | undefined,
): StreamRejection | undefined {
  const { options } = context;
  const rejection = callerRejection(hello, context, certificate);
  if (rejection !== undefined) return rejection;
  if (hello.clusterId !== options.cluster) {
    return {
      counter: "rejectedCluster",
      reason: `cluster must be ${quoted(options.cluster)}: found ${quoted(hello.clusterId)}. ` +
        "Use the same initial members and cluster name or token on all members. To join, " +
        options.joinAdvice,
    };
  }
  if (hello.toNode !== options.id) return targetRejection(hello, context, identity);
  if (hello.fromNode < 1 || hello.fromNode === options.id) {
    return {
      counter: "rejectedHandshake",
      reason: `invalid sender node ID ${hello.fromNode}`,
    };
  }
  return identityRejection(hello, context, identity);
}

function targetRejection(hello: Hello, context: Context, identity: string): StreamRejection {
  const { id } = context.options;
  const counter = "rejectedTarget";
  // Members dial a lost node until its successor, which may have the same address, replaces it. A
  // warning would be a false alarm during every such replacement.
  if (hello.identity !== "" && (identity === "" || identity === hello.identity)) {
    const reason = "a replica with another node ID answers at this address. This is expected " +
      "while a member is being replaced; otherwise correct the address";
    return { counter, reason, isExpected: true };
  }
  const reason = id === NO_ID
    ? "the dialed replica has no data, and waits to join or for init"
    : `node ID mismatch: dialed ${context.describe(hello.toNode)} but reached ` +
      `${context.describe(id)}`;
  return { counter, reason };
}

/** Checks the protocol version and the certificate, which is all that discovery requires. */
export function callerRejection(
  hello: Hello,
  context: Context,
  certificate: Uint8Array | undefined,
): StreamRejection | undefined {
  const { protocolVersion: min, protocolVersionMax: max = min } = hello;
  if (commonProtocol(min, max) === undefined) {
    return {
      counter: "rejectedHandshake",
      reason: `no common protocol version: the listener supports ${PROTOCOL_VERSIONS.min} to ` +
        `${PROTOCOL_VERSIONS.max}, the dialer ${min} to ${max}. Upgrade the older node`,
    };
  }
  // A replica that discovers its cluster has a name, but no node ID yet. Checking its certificate
  // against an ID would keep it from joining.
  const hasNoId = hello.toNode === ANY_NODE && context.options.tls?.bindsNames;
  return certificateRejection(hasNoId ? ANY_NODE : hello.fromNode, context, certificate);
}

/** Compares cluster identities, which distinguish separately bootstrapped clusters of one name. */
function identityRejection(
  hello: Hello,
  context: Context,
  identity: string,
): StreamRejection | undefined {
  if (hello.identity === identity) return undefined;
  const reason = identity === ""
    ? "this node has not bootstrapped or joined a cluster yet"
    : hello.identity === ""
    ? `${context.describe(hello.fromNode)} has not bootstrapped or joined a cluster yet`
    : `the caller with node ID ${hello.fromNode} belongs to another cluster ` +
      `named ${quoted(hello.clusterId)}: ` +
      `its identity is ${hello.identity}`;
  const expected = identity !== "" && hello.identity !== "" ? `, expected ${identity}` : "";
  // Members finish bootstrapping or joining at different times, so a slower one would warn during a
  // normal start.
  const isExpected = identity === "";
  return {
    counter: "rejectedCluster",
    reason: reason + expected,
    publicReason: reason,
    isExpected,
  };
}

/** Prevents impersonation: a peer's certificate must have the name of the node it claims to be. */
export function certificateRejection(
  fromNode: number,
  context: Context,
  certificate: Uint8Array | undefined,
): StreamRejection | undefined {
  const rejection = context.options.tls?.nameRejection(fromNode, certificate);
  if (rejection === undefined) return undefined;
  return {
    counter: "rejectedCertificate",
    reason: `the certificate of ${context.describe(fromNode)} ${rejection}`,
    // The caller is not authenticated as a member, so it must not learn a member's name.
    publicReason: `the certificate is not valid for node ${fromNode} of this cluster`,
  };
}

/** Returns the rejection of a process that is not the accepted one of its node. */
export function processRejection(context: Context, nodeId: number): StreamRejection {
  const reason = `it is a second process of ${context.describe(nodeId)}, probably on a copy of ` +
    "its data";
  return { counter: "rejectedProcess", reason, publicReason: SECOND_PROCESS };
}

/** Counts and logs the rejection of `peer` (`address:port`), and returns the reason to send to it. */
export function recordRejection(
  context: Context,
  peer: string,
  { counter, reason, publicReason = reason, isExpected }: StreamRejection,
): string {
  if (isExpected) context.counters[counter]++;
  else context.recordRejection(counter, nameOf(context, undefined, peer), reason);
  return publicReason;
}

/**
 * Names a peer in logs as a node, or else by host. Omits the port so that repeats are throttled.
 */
export function nameOf(context: Context, nodeId: number | undefined, peer: string): string {
  return nodeId === undefined ? peer.replace(/:\d+$/, "") : context.describe(nodeId);
}

function quoted(text: string): string {
  return JSON.stringify(text);
}
