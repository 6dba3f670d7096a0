/**
 * Discovery requests and responses (`proto/peer.proto`), exchanged by address with replicas that
 * may have no ID yet.
 *
 * @module
 */

import { errorMessage } from "../../base/error_message.ts";
import * as pb from "../../proto/generated/raft.ts";
import type { Init } from "../../proto/mod.ts";
import { fromMember, hasIds, type MemberRecord } from "../../base/members.ts";
import { isAddress } from "../../base/address.ts";
import type { Transport } from "../../transport/contract.ts";
import { decodePayload } from "../common/payloads.ts";
import { NodeRequestError } from "../contract/errors.ts";
import { isName } from "../../base/member_name.ts";

/** The part of a transport that discovery uses. */
export type DiscoveryTransport = Required<Pick<Transport, "discover">>;

/** A decoded `DiscoveryResponse`. */
export interface DiscoveryResponse extends Omit<pb.DiscoveryResponse, "members" | "refusalCode"> {
  readonly members: readonly MemberRecord[];
  readonly refusalCode: RefusalCode | "";
}

/** A refusal that lasts until the operator acts. See `proto/peer.proto`. */
export type RefusalCode = "NOT_ADDED" | "DATA_LOST" | "CLUSTER_EXISTS" | "INIT_REFUSED";

/** The fields of a response that answer its request. */
export type Outcome = Partial<DiscoveryResponse>;

/** Timeout of one step of a response, in milliseconds: a callback or a membership change. */
export const STEP_MS = 2_000;

/** Timeout of a join or init request, in milliseconds. It covers the responder's own steps. */
export const REQUEST_MS = 4 * STEP_MS;

/**
 * Sends a discovery request.
 *
 * @throws NoResponseError if no response arrives.
 * @throws NodeRequestError if the response is malformed.
 */
export async function discover(
  transport: DiscoveryTransport,
  address: string,
  request: Init<pb.DiscoveryRequest>,
  timeoutMs: number,
  reuseConnection = false,
): Promise<DiscoveryResponse> {
  const bytes = await transport.discover(address, pb.DiscoveryRequest.encode(request), timeoutMs, {
    reuseConnection,
  });
  return decodeDiscoveryResponse(bytes);
}

/** Returns the reason why `discover` failed, without the placeholder of the node ID. */
export function failureOf(error: unknown): string {
  return errorMessage(error).replace(/^request to node 0 failed: /, "");
}

/** @throws NodeRequestError if the response is malformed. */
export function decodeDiscoveryResponse(bytes: Uint8Array): DiscoveryResponse {
  const response = decodePayload(pb.DiscoveryResponse, bytes);
  const members = response.members.filter(hasIds).map(fromMember);
  return { ...response, members, refusalCode: response.refusalCode as RefusalCode };
}

/** Encodes the response to a discovery request or a forwarded join request. */
export function encodeDiscoveryResponse(response: Outcome): Uint8Array {
  return pb.DiscoveryResponse.encode(response);
}

/**
 * Decodes a discovery request.
 *
 * @param clusters The cluster names to which this replica responds, the configured one first.
 * @throws NodeRequestError if the request is malformed or for another cluster.
 */
export function decodeDiscoveryRequest(
  bytes: Uint8Array,
  clusters: readonly string[],
): pb.DiscoveryRequest {
  const request = decodePayload(pb.DiscoveryRequest, bytes);
  if (request.join !== undefined) checkJoinRequest(request.join);
  if (request.cluster === "" || clusters.includes(request.cluster)) return request;
  throw new NodeRequestError(
    `this replica is configured for the cluster "${clusters[0]}": ` +
      "use the same initial members and cluster name on all replicas",
  );
}

/** @throws NodeRequestError if the request lacks a field. */
export function checkJoinRequest({ name, address, token }: pb.JoinRequest): void {
  if (isName(name) && isAddress(address) && token !== "") return;
  throw new NodeRequestError("invalid JoinRequest: it needs a name, an address and a token");
}
