/**
 * Membership requests between nodes (`proto/peer.proto`). A follower forwards changes to the
 * leader, and members exchange their status.
 *
 * @module
 */

import * as pb from "../../proto/generated/raft.ts";
import type { Init } from "../../proto/mod.ts";
import type { RaftError } from "../../raft/mod.ts";
import { fromMember, hasIds, type MemberRecord } from "../../base/members.ts";
import {
  MembershipError,
  type MembershipErrorCode,
  NodeRequestError,
  NotLeaderError,
  RequestError,
  TimedOutError,
} from "../contract/errors.ts";
import { isAddress } from "../../base/address.ts";
import type { MemberChange, MemberChangeResult } from "../contract/events.ts";
import { decodePayload, isId } from "../common/payloads.ts";

/** Indexed by `MemberStatusResponse.Role`. */
export const ROLES = ["none", "voter", "learner", "removed"] as const;

/** A validated `MemberStatusResponse`. */
export interface ReportedStatus extends Omit<pb.MemberStatusResponse, "role" | "members"> {
  readonly role: typeof ROLES[number];
  readonly members: readonly MemberRecord[];
}

/** A membership change that is forwarded to the leader. */
export interface ChangeRequest {
  readonly regionId: number;
  readonly change: MemberChange;
  /** Timeout of the change, in milliseconds. */
  readonly timeoutMs: number;
}

/** Encodes a `PeerRequest` for a membership change. */
export function encodeChangeRequest(request: ChangeRequest): Uint8Array {
  const { regionId, change } = request;
  const timeoutMs = Math.min(request.timeoutMs, Number.MAX_SAFE_INTEGER);
  return pb.PeerRequest.encode({ memberChange: { regionId, timeoutMs, ...changeField(change) } });
}

/**
 * Validates a decoded `MemberChangeRequest`.
 *
 * @throws NodeRequestError if it is invalid.
 */
export function readChangeRequest(request: pb.MemberChangeRequest): ChangeRequest {
  const { regionId, timeoutMs } = request;
  return { ...positive({ regionId, timeoutMs }), change: readChange(request) };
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

/**
 * Decodes a `MemberStatusResponse`.
 *
 * @throws NodeRequestError if it is malformed.
 */
export function decodeStatus(bytes: Uint8Array): ReportedStatus {
  const response = decodePayload(pb.MemberStatusResponse, bytes);
  const role = ROLES[response.role];
  if (role === undefined) throw new NodeRequestError(`unknown member role ${response.role}`);
  return { ...response, role, members: response.members.map(readMember) };
}

function changeField(change: MemberChange): Init<pb.MemberChangeRequest> {
  switch (change.kind) {
    case "add-learner":
      return { addLearner: change.member };
    case "update":
      return { update: change.member };
    case "repair":
      return { repair: change.request };
    case "upgrade":
      throw new NodeRequestError("an upgrade cannot be forwarded");
    default:
      // The other kinds have a message of the same name and shape.
      return { [change.kind]: change };
  }
}

function readChange(request: pb.MemberChangeRequest): MemberChange {
  switch (request.change) {
    case "addLearner":
      return { kind: "add-learner", member: readChangedMember(request.addLearner!) };
    case "update":
      return { kind: "update", member: readChangedMember(request.update!) };
    case "promote":
    case "remove":
    case "swap":
    case "transfer":
      return { kind: request.change, ...positive(request[request.change]!) } as MemberChange;
    case "repair":
      return { kind: "repair", request: request.repair! };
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

/** Returns the address that the sender of a `PeerRequest` advertises, if any. */
export function callerAddress(bytes: Uint8Array): string | undefined {
  const { address = "" } = decodePayload(pb.PeerRequest, bytes).memberStatus ?? {};
  return isAddress(address) ? address : undefined;
}
