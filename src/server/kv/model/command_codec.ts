/**
 * Encodes store commands as log entries: a versioned envelope (`proto/etcd/command.proto`) around
 * one request. Requests are re-encoded, so fields unknown to the proposer never reach the log. See
 * `docs/reference/formats.md` before adding or changing a command.
 *
 * @module
 */

import { joinBytes, slabAllocator } from "../../../api/internal.ts";
import * as pb from "../../proto/generated/etcd.ts";
import { WireError } from "../../../api/wire.ts";
import { AUTH_FIELDS } from "./auth_messages.ts";
import { ANONYMOUS, type Caller } from "./caller.ts";
import { TXN_MESSAGE_DEPTH, txnFromProto, txnToProto } from "./request_codec.ts";
import type { KvCommand, KvFailure, KvRequests } from "./types.ts";

/** The highest store version that this release supports. It is the `version` of the server's node. */
export const STORE_VERSION = 1;

/** The store version that a command needs, which is that of its newest field. */
const COMMAND_VERSION = 1;

type RequestField = NonNullable<pb.Command["request"]>;

/** Envelope field of each kind of command. */
const FIELDS: Readonly<Record<Exclude<keyof KvRequests, "auth">, RequestField>> = {
  "put": "put",
  "delete-range": "deleteRange",
  "txn": "txn",
  "compact": "compaction",
  "bump-revision": "revisionBump",
  "lease-grant": "leaseGrant",
  "lease-revoke": "leaseRevoke",
  "alarm": "alarm",
  "lease-expire": "leaseExpiry",
  "login": "login",
};

const KINDS = new Map(Object.entries(FIELDS).map(([kind, field]) => [field, kind]));
const AUTH_METHODS = new Map<RequestField, string>(
  Object.entries(AUTH_FIELDS).map(([method, field]) => [field, method]),
);

/** Element limits are per-member settings, so they apply before proposing and not here. */
const ENVELOPE = pb.Command.with({ depthMax: TXN_MESSAGE_DEPTH, elementsMax: Infinity });

const allocateCommand = slabAllocator();

/**
 * Limits that a command carries. They are part of the log entry, so members with different memory,
 * settings or versions reach the same result.
 */
export type CommandLimits = Pick<pb.Command, "limit" | "ignoreValueLimit">;

/**
 * Encodes a request as a command. The result may share its `ArrayBuffer` with other commands, so do
 * not transfer it to another thread.
 *
 * @throws WireError if a number is out of range.
 */
export function encodeCommand<Kind extends keyof KvRequests>(
  kind: Kind,
  request: KvRequests[Kind],
  limits?: CommandLimits,
): Uint8Array {
  const envelope = Object.assign(toEnvelope({ kind, request } as KvCommand), limits);
  return ENVELOPE.encode(envelope, allocateCommand);
}

function toEnvelope({ kind, request }: KvCommand): pb.Command {
  const version = COMMAND_VERSION;
  // A computed key is several times slower, so the most frequent command avoids it.
  if (kind === "put") return { version, put: request };
  if (kind === "txn") return { version, txn: txnToProto(request) };
  if (kind === "auth") return { version, [AUTH_FIELDS[request.method]]: request.request };
  return { version, [FIELDS[kind]]: request };
}

/** Attaches a caller to an encoded command. A command without a caller runs unauthenticated. */
export function withCaller(command: Uint8Array, caller: Caller): Uint8Array {
  if (caller === ANONYMOUS) return command;
  return joinBytes([command, ENVELOPE.encode({ caller })]);
}

/** A command that is malformed or needs a later version. All members reject it identically. */
export type CommandRejection = Pick<KvFailure, "reason" | "message"> & {
  readonly kind: "rejected";
};

/** A command and its caller, which is absent for an unauthenticated request. */
export type CommandWithCaller = KvCommand & CommandLimits & { readonly caller?: Caller };

/**
 * Decodes a command. Invalid input yields a {@linkcode CommandRejection} instead of throwing.
 *
 * @param agreed Store version at the command's log index. Version 1 needs no agreement.
 */
export function decodeCommand(
  bytes: Uint8Array,
  agreed: number = STORE_VERSION,
): CommandWithCaller | CommandRejection {
  try {
    return decodeEnvelope(bytes, Math.max(agreed, 1));
  } catch (error) {
    if (!(error instanceof WireError)) throw error;
    return { kind: "rejected", reason: "malformed-command", message: error.message };
  }
}

/** Returns the lease that a command grants, revokes or expires, without decoding other requests. */
export function leaseChangedBy(bytes: Uint8Array): bigint | undefined {
  try {
    const { leaseGrant, leaseRevoke, leaseExpiry } = pb.LeaseCommand.decode(bytes);
    return (leaseGrant ?? leaseRevoke ?? leaseExpiry)?.id;
  } catch (error) {
    if (error instanceof WireError) return undefined;
    throw error;
  }
}

function decodeEnvelope(bytes: Uint8Array, agreed: number): CommandWithCaller | CommandRejection {
  let envelope: pb.Command;
  try {
    envelope = ENVELOPE.decode(bytes);
  } catch (error) {
    // Decoding may have failed because the command uses another version's schema.
    const { version } = pb.CommandVersion.decode(bytes);
    if (version <= agreed) throw error;
    return unknownVersion(version, agreed);
  }
  const { version, caller, ignoreValueLimit, limit, request: field } = envelope;
  if (version > agreed) return unknownVersion(version, agreed);
  if (version === 0 || field === undefined) {
    return {
      kind: "rejected",
      reason: "unknown-command",
      message: "cannot apply command: its version or request is missing",
    };
  }
  const command = fromEnvelope(envelope, field, bytes);
  if (ignoreValueLimit !== undefined || limit !== undefined) {
    return { ...command, caller, ignoreValueLimit, limit };
  }
  return caller === undefined ? command : { ...command, caller };
}

function fromEnvelope(envelope: pb.Command, field: RequestField, bytes: Uint8Array): KvCommand {
  if (field === "txn") return { kind: "txn", request: txnFromProto(envelope.txn!) };
  if (field === "compaction") {
    return { kind: "compact", request: { revision: envelope.compaction!.revision } };
  }
  const method = AUTH_METHODS.get(field);
  if (method === undefined) {
    return { kind: KINDS.get(field), request: envelope[field] } as KvCommand;
  }
  // Permissions stay in memory, so their keys must not be views of the log entry.
  const request = ENVELOPE.decode(bytes, { copyBytes: true })[field];
  return { kind: "auth", request: { method, request } } as KvCommand;
}

function unknownVersion(version: number, agreed: number): CommandRejection {
  return {
    kind: "rejected",
    reason: "unknown-command-version",
    message: `the command needs store version ${version}, but the cluster is at ${agreed}`,
  };
}
