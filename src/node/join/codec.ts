/**
 * Discovery requests and responses (`proto/peer.proto`), exchanged by address with replicas that
 * may have no ID yet.
 *
 * @module
 */

import * as pb from "../../proto/generated/raft.ts";
import type { MemberRecord } from "../../raft/mod.ts";
import { isAddress } from "../../transport/address.ts";
import type { Transport } from "../../transport/contract.ts";
import { fromMember, hasIds, NAME_LENGTH_MAX } from "../common/member_list.ts";
import { decodePayload } from "../common/payloads.ts";
import { NodeRequestError } from "../contract/errors.ts";

/** The part of a transport that discovery uses. */
export type DiscoveryTransport = Required<Pick<Transport, "discover">>;

/** A cluster according to one replica. */
export interface ClusterDescription extends Omit<pb.ClusterDescription, "members"> {
  readonly members: readonly MemberRecord[];
}

/** A request for a `ClusterDescription`. Without `cluster`, a quorum should confirm the response. */
export interface DiscoveryRequest {
  /** The sender's configured cluster name. Set only with automatic membership. */
  readonly cluster?: string;
  /** Asks the leader to add the sender. */
  readonly join?: pb.JoinRequest;
  /** The sender's own cluster, which the receiver must not bootstrap again. */
  readonly announcement?: ClusterDescription;
}

/** The description from a replica that knows of no cluster. */
export const NO_CLUSTER: ClusterDescription = {
  clusterId: "",
  members: [],
  voters: [],
  current: false,
  disks: [],
  exists: false,
  name: "",
  token: "",
  assignedId: 0,
  refusal: "",
  version: 0,
  unusedDisk: "",
};

/** Returns whether two descriptions are of separately bootstrapped clusters. */
export function areDistinct({ disks }: ClusterDescription, other: ClusterDescription): boolean {
  return disks.length > 0 && other.disks.length > 0 && `${disks}` !== `${other.disks}`;
}

/**
 * Sends a discovery request.
 *
 * @throws NoResponseError if no response arrives.
 * @throws NodeRequestError if the response is malformed.
 */
export async function discover(
  transport: DiscoveryTransport,
  address: string,
  request: DiscoveryRequest,
  timeoutMs: number,
): Promise<ClusterDescription> {
  const bytes = await transport.discover(address, pb.DiscoveryRequest.encode(request), timeoutMs);
  return decodeDescription(bytes);
}

/** @throws NodeRequestError if the description is malformed. */
export function decodeDescription(bytes: Uint8Array): ClusterDescription {
  return fromMessage(decodePayload(pb.ClusterDescription, bytes));
}

/** @throws NodeRequestError if the request is malformed. */
export function decodeDiscoveryRequest(bytes: Uint8Array): DiscoveryRequest {
  const { cluster, join, announcement } = decodePayload(pb.DiscoveryRequest, bytes);
  if (join && (!isName(join.name) || !isAddress(join.address) || join.token === "")) {
    throw new NodeRequestError("invalid JoinRequest: it needs a name, an address and a token");
  }
  return {
    cluster: cluster || undefined,
    join,
    announcement: announcement && fromMessage(announcement),
  };
}

/** Encodes the response to a discovery request. */
export function encodeDescription(description: ClusterDescription): Uint8Array {
  return pb.ClusterDescription.encode(description);
}

/** Returns whether a value is a valid member name. */
export function isName(name: unknown): name is string {
  return typeof name === "string" && name !== "" && name.length <= NAME_LENGTH_MAX;
}

function fromMessage(message: pb.ClusterDescription): ClusterDescription {
  return { ...message, members: message.members.filter(hasIds).map(fromMember) };
}
