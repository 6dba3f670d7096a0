/**
 * Membership requests between nodes (`proto/peer.proto`). A follower forwards changes to the
 * leader, and a replica without a leader queries the others for its role.
 *
 * @module
 */

import * as pb from "../../proto/generated/raft.ts";
import type { Init } from "../../proto/mod.ts";
import type { MemberRecord, PeerId, RaftError, Versions } from "../../raft/mod.ts";
import {
  MembershipError,
  type MembershipErrorCode,
  NodeRequestError,
  NotLeaderError,
  RequestError,
  TimedOutError,
} from "../contract/errors.ts";
import { isAddress } from "../../transport/address.ts";
import type { Transport } from "../../transport/contract.ts";
import type { MemberChange, MemberChangeResult } from "../contract/events.ts";
import { decodePayload, isId } from "../common/payloads.ts";
import { fromMember, hasIds } from "../common/member_list.ts";

/** Indexed by `MemberRoleResponse.Role`. */
const ROLES = [undefined, "voter", "learner", "none", "removed"] as const;

/** A replica's membership status according to another member. */
export interface MemberRole {
  /** The replica's role in the configuration. `none` means the responder does not know it. */
  readonly role: "voter" | "learner" | "none" | "removed";
  /** Member addresses known to the responder. */
  readonly members: readonly MemberRecord[];
  /** The responder's active leader, if it has one. */
  readonly leaderPeerId?: PeerId;
  /** The versions that the responder supports. */
  readonly versions?: Versions;
}

/**
 * Queries a node for a replica's role in its region.
 *
 * @param timeoutMs Timeout in milliseconds.
 * @param address The replica's current address, in case it has changed.
 * @throws NoResponseError if no response arrives.
 * @throws NodeRequestError if the response is malformed.
 */
export async function requestMemberRole(
  transport: Pick<Transport, "request">,
  nodeId: number,
  regionId: number,
  peerId: PeerId,
  timeoutMs: number,
  address?: string,
): Promise<MemberRole> {
  const request = encodeMemberRequest({ kind: "role", regionId, peerId, address });
  return decodeMemberRole(await transport.request(nodeId, request, timeoutMs));
}

/** A forwarded membership change, a query for a replica's role, or the sender's address. */
export type MemberRequest =
  | { readonly kind: "introduction"; readonly address?: string }
  | {
    readonly kind: "change";
    readonly regionId: number;
    readonly change: MemberChange;
    /** Timeout of the change, in milliseconds. */
    readonly timeoutMs: number;
  }
  | {
    readonly kind: "role";
    readonly regionId: number;
    readonly peerId: PeerId;
    /** The address that the replica advertises. */
    readonly address?: string;
  };

/** Encodes a `PeerRequest`. */
export function encodeMemberRequest(request: MemberRequest): Uint8Array {
  if (request.kind === "introduction") return pb.PeerRequest.encode({ introduction: request });
  if (request.kind === "role") return pb.PeerRequest.encode({ memberRole: request });
  const { regionId, change } = request;
  const timeoutMs = Math.min(request.timeoutMs, Number.MAX_SAFE_INTEGER);
  return pb.PeerRequest.encode({ memberChange: { regionId, timeoutMs, ...changeField(change) } });
}

/**
 * Validates a decoded `PeerRequest` about members.
 *
 * @throws NodeRequestError if it is malformed or of another kind.
 */
export function readMemberRequest(message: pb.PeerRequest): MemberRequest {
  const { request, memberRole, memberChange, introduction } = message;
  if (request === "introduction") {
    const { address } = introduction!;
    return { kind: "introduction", ...(isAddress(address) && { address }) };
  }
  if (request === "memberRole") {
    const { regionId, peerId, address } = memberRole!;
    return {
      kind: "role",
      ...positive({ regionId, peerId }),
      ...(isAddress(address) && { address }),
    };
  }
  if (request === "memberChange") {
    const { regionId, timeoutMs } = memberChange!;
    positive({ regionId, timeoutMs });
    return { kind: "change", regionId, timeoutMs, change: readChange(memberChange!) };
  }
  throw new NodeRequestError(`unsupported kind of PeerRequest: ${request ?? "unknown"}`);
}

/** Encodes a `MemberChangeResponse`. */
export function encodeChangeOutcome(outcome: MemberChangeResult | RequestError): Uint8Array {
  if (!(outcome instanceof RequestError)) {
    return pb.MemberChangeResponse.encode({ result: outcome });
  }
  const { code, message, mayHaveTakenEffect } = outcome;
  const leader = outcome instanceof NotLeaderError
    ? { leaderPeerId: outcome.leaderPeerId, leaderNodeId: outcome.leaderNodeId }
    : {};
  const error = { code, message, noEffect: !mayHaveTakenEffect, ...leader };
  return pb.MemberChangeResponse.encode({ error });
}

/**
 * Decodes a `MemberChangeResponse`.
 *
 * @throws the error that it carries, or NodeRequestError if it is malformed.
 */
export function decodeChangeOutcome(bytes: Uint8Array): MemberChangeResult {
  const { outcome, result, error } = decodePayload(pb.MemberChangeResponse, bytes);
  if (outcome === "error") throw readError(error!);
  const { index = 0, voters = [], learners = [] } = result ?? {};
  if (voters.length > 0 && [index, ...voters, ...learners].every(isId)) {
    return { index, voters, learners };
  }
  throw new NodeRequestError("invalid MemberChangeResponse: it needs an index and voters >= 1");
}

/** Encodes a `MemberRoleResponse`. */
export function encodeMemberRole(answer: MemberRole): Uint8Array {
  return pb.MemberRoleResponse.encode({ ...answer, role: ROLES.indexOf(answer.role) });
}

/**
 * Decodes a `MemberRoleResponse`.
 *
 * @throws NodeRequestError if it is malformed.
 */
export function decodeMemberRole(bytes: Uint8Array): MemberRole {
  const response = decodePayload(pb.MemberRoleResponse, bytes);
  const role = ROLES[response.role];
  if (role === undefined) throw new NodeRequestError(`unknown member role ${response.role}`);
  const { members, leaderPeerId, versions } = response;
  return {
    role,
    members: members.map(readMember),
    ...(leaderPeerId !== 0 && { leaderPeerId }),
    ...(versions && { versions }),
  };
}

function changeField(change: MemberChange): Init<pb.MemberChangeRequest> {
  switch (change.kind) {
    case "add-learner":
      return { addLearner: change.member };
    case "update":
      return { update: change.member };
    case "promote":
      return { promote: change };
    case "remove":
      return { remove: change };
    case "swap":
      return { swap: change };
    case "transfer":
      return { transfer: change };
    case "upgrade":
      throw new NodeRequestError("an upgrade cannot be forwarded");
  }
}

function readChange(request: pb.MemberChangeRequest): MemberChange {
  switch (request.change) {
    case "addLearner":
      return { kind: "add-learner", member: readChangedMember(request.addLearner!) };
    case "update":
      return { kind: "update", member: readChangedMember(request.update!) };
    case "promote":
      return { kind: "promote", ...positive(request.promote!) };
    case "remove":
      return { kind: "remove", ...positive(request.remove!) };
    case "swap":
      return { kind: "swap", ...positive(request.swap!) };
    case "transfer":
      return { kind: "transfer", ...positive(request.transfer!) };
    default:
      throw new NodeRequestError("unsupported kind of membership change");
  }
}

function readMember(member: pb.Member): MemberRecord {
  if (hasIds(member)) return fromMember(member);
  throw new NodeRequestError("a member's peer ID and node ID must be >= 1");
}

function readChangedMember(member: pb.Member): MemberRecord {
  if ([member.address, member.clientAddress].some((text) => text !== "" && !isAddress(text))) {
    throw new NodeRequestError("a member's addresses must be host:port");
  }
  return readMember(member);
}

function readError(error: pb.MemberChangeError): RaftError {
  const { code, message, noEffect } = error;
  if (code === "NOT_LEADER") return new NotLeaderError(error.leaderPeerId, error.leaderNodeId);
  if (code === "TIMED_OUT") return new TimedOutError("membership change", !noEffect);
  return new MembershipError(code as MembershipErrorCode, message, !noEffect);
}

/** Returns `fields` after checking that none of its unsigned integers is missing. */
function positive<Fields extends object>(fields: Fields): Fields {
  for (const [name, value] of Object.entries(fields)) {
    if (value === 0) throw new NodeRequestError(`${name} must be >= 1: current value is 0`);
  }
  return fields;
}
