/**
 * Validates the handshake of inbound peer streams.
 *
 * @module
 */

import type { Hello } from "../wire/mod.ts";
import type { TransportCounters } from "../counters.ts";
import { NO_ID, SECOND_PROCESS } from "../processes.ts";
import { ANY_NODE, type Context } from "./context.ts";
import { type CheckedOptions, commonProtocol, PROTOCOL_VERSIONS } from "./options.ts";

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
  options: CheckedOptions,
  identity: string,
  certificate: Uint8Array | undefined,
): StreamRejection | undefined {
  const rejection = callerRejection(hello, options, certificate);
  if (rejection !== undefined) return rejection;
  if (hello.clusterId !== options.cluster) {
    return {
      counter: "rejectedCluster",
      reason: `cluster must be ${quoted(options.cluster)}: found ${quoted(hello.clusterId)}. ` +
        "Use the same initial members and cluster name or token on all members. To join, run " +
        "`flaredb member add`, then start without data, with --initial-cluster-state existing",
    };
  }
  if (hello.toNode !== options.id) return targetRejection(hello, options.id, identity);
  if (hello.fromNode < 1 || hello.fromNode === options.id) {
    return {
      counter: "rejectedHandshake",
      reason: `invalid sender node ID ${hello.fromNode}`,
    };
  }
  return identityRejection(hello, identity);
}

function targetRejection(hello: Hello, id: number, identity: string): StreamRejection {
  const counter = "rejectedTarget";
  // Members dial a lost node until its successor, which may have the same address, replaces it.
  if (hello.identity !== "" && (identity === "" || identity === hello.identity)) {
    const reason = "a replica with another node ID answers at this address. This is expected " +
      "while a member is being replaced; otherwise correct the address";
    return { counter, reason, isExpected: true };
  }
  const reason = id === NO_ID
    ? `the replica dialed as node ${hello.toNode} has no data, and waits to join or for init`
    : `node ID mismatch: dialed node ${hello.toNode} but reached node ${id}`;
  return { counter, reason };
}

/** Checks the protocol version and the certificate, which is all that discovery requires. */
export function callerRejection(
  hello: Hello,
  options: CheckedOptions,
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
  // A member that discovers its cluster has a name, but no node ID yet.
  const hasNoId = hello.toNode === ANY_NODE && options.tls?.bindsNames;
  return certificateRejection(hasNoId ? ANY_NODE : hello.fromNode, options, certificate);
}

/** Whether a trusted caller is a member of a separately bootstrapped cluster with this one's ID. */
export function isForeignMember(
  hello: Hello,
  { options, identity }: Context,
  certificate: Uint8Array | undefined,
): boolean {
  return identity !== "" && hello.identity !== "" && hello.identity !== identity &&
    hello.clusterId === options.cluster &&
    callerRejection(hello, options, certificate) === undefined;
}

/** Compares cluster identities, which distinguish separately bootstrapped clusters of one name. */
function identityRejection(hello: Hello, identity: string): StreamRejection | undefined {
  if (hello.identity === identity) return undefined;
  const reason = identity === ""
    ? "this node has not bootstrapped or joined a cluster yet"
    : hello.identity === ""
    ? `node ${hello.fromNode} has not bootstrapped or joined a cluster yet`
    : `the caller with node ID ${hello.fromNode} belongs to another cluster ` +
      `named ${quoted(hello.clusterId)}: ` +
      `its identity is ${hello.identity}`;
  const expected = identity !== "" && hello.identity !== "" ? `, expected ${identity}` : "";
  // Members finish bootstrapping or joining at different times.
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
  { tls }: CheckedOptions,
  certificate: Uint8Array | undefined,
): StreamRejection | undefined {
  const rejection = tls?.nameRejection(fromNode, certificate);
  if (rejection === undefined) return undefined;
  return {
    counter: "rejectedCertificate",
    reason: `the certificate of node ${fromNode} ${rejection}`,
    publicReason: `the certificate is not valid for node ${fromNode} of this cluster`,
  };
}

/** Returns the rejection of a process that is not the accepted one of its node. */
export function processRejection(nodeId: number): StreamRejection {
  const reason = `it is a second process of node ${nodeId}, probably on a copy of its data`;
  return { counter: "rejectedProcess", reason, publicReason: SECOND_PROCESS };
}

/** Counts and logs the rejection of `peer` (`address:port`), and returns the reason to send to it. */
export function recordRejection(
  context: Context,
  peer: string,
  { counter, reason, publicReason = reason, isExpected }: StreamRejection,
): string {
  if (isExpected) context.counters[counter]++;
  else context.recordRejection(counter, nameOf(undefined, peer), reason);
  return publicReason;
}

/**
 * Names a peer in logs by node ID, or else by host. Omits the port so that repeats are throttled.
 */
export function nameOf(nodeId: number | undefined, peer: string): string {
  return nodeId === undefined ? peer.replace(/:\d+$/, "") : `node ${nodeId}`;
}

function quoted(text: string): string {
  return JSON.stringify(text);
}
