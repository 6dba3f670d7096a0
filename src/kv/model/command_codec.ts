/**
 * What the store puts into a log entry: a versioned envelope (`proto/etcd/command.proto`) around one
 * request. A new kind of command, or a new meaning of an old one, may be proposed only once every
 * member knows it; a member that meets one it does not know refuses it as a result and goes on.
 * Requests are re-encoded, so fields unknown to the proposer never reach the log.
 *
 * @module
 */

import { joinBytes } from "../../base/join_bytes.ts";
import { smallCopies } from "../../base/small_copies.ts";
import * as pb from "../../proto/generated/etcd.ts";
import { WireError } from "../../proto/mod.ts";
import type { AuthMethod } from "./auth_messages.ts";
import { type Caller, NOBODY } from "./caller.ts";
import { TXN_MESSAGE_DEPTH, txnFromProto, txnToProto } from "./request_codec.ts";
import type { KvCommand, KvFailureReason, KvRequests } from "./types.ts";

/** The version of the envelope this build writes, and the newest it applies. */
export const COMMAND_VERSION = 1;

type RequestField = NonNullable<pb.Command["request"]>;

/** Envelope field of each kind of command. */
const FIELDS: Readonly<Record<Exclude<keyof KvRequests, "auth">, RequestField>> = {
  "put": "put",
  "delete-range": "deleteRange",
  "txn": "txn",
  "compact": "compaction",
  "lease-grant": "leaseGrant",
  "lease-revoke": "leaseRevoke",
  "alarm": "alarm",
  "lease-expire": "leaseExpiry",
  "lease-renew": "leaseRenewal",
  "hash": "hash",
  "login": "login",
};

/** Envelope field of each `auth` command. */
const AUTH_FIELDS: Readonly<Record<AuthMethod, RequestField>> = {
  AuthEnable: "authEnable",
  AuthDisable: "authDisable",
  UserAdd: "authUserAdd",
  UserDelete: "authUserDelete",
  UserChangePassword: "authUserChangePassword",
  UserGrantRole: "authUserGrantRole",
  UserRevokeRole: "authUserRevokeRole",
  RoleAdd: "authRoleAdd",
  RoleDelete: "authRoleDelete",
  RoleGrantPermission: "authRoleGrantPermission",
  RoleRevokePermission: "authRoleRevokePermission",
};

const KINDS = new Map(Object.entries(FIELDS).map(([kind, field]) => [field, kind]));
const AUTH_METHODS = new Map(Object.entries(AUTH_FIELDS).map(([method, field]) => [field, method]));

/** Element limits are per-member settings, so they apply before proposing and not here. */
const ENVELOPE = pb.Command.with({ depthMax: TXN_MESSAGE_DEPTH, elementsMax: Infinity });

const copyCommand = smallCopies();

/**
 * The command of a request. Its buffer may hold others as well: whoever transfers that to another thread
 * empties them.
 *
 * @throws WireError when a number is out of its range
 */
export function encodeCommand<Kind extends keyof KvRequests>(
  kind: Kind,
  request: KvRequests[Kind],
): Uint8Array {
  const bytes = ENVELOPE.encode(toEnvelope({ kind, request } as KvCommand));
  // A log entry must not retain the encoder's pool, which is mostly short-lived messages.
  return bytes.length === bytes.buffer.byteLength ? bytes : copyCommand(bytes);
}

function toEnvelope({ kind, request }: KvCommand): pb.Command {
  const version = COMMAND_VERSION;
  if (kind === "txn") return { version, txn: txnToProto(request) };
  if (kind === "auth") return { version, [AUTH_FIELDS[request.method]]: request.request };
  return { version, [FIELDS[kind]]: request };
}

/** Says on whose behalf a command is to be applied; without that it is nobody's. */
export function withCaller(command: Uint8Array, caller: Caller): Uint8Array {
  if (caller === NOBODY) return command;
  return joinBytes([command, ENVELOPE.encode({ caller })]);
}

/** A command that cannot be applied: the same finding on every member of this version. */
export interface CommandRejection {
  /** Tells it from results. */
  readonly kind: "refused";
  /** Why. */
  readonly reason: KvFailureReason;
  /** The same for people. */
  readonly message: string;
}

/** A command, and on whose behalf it is to be applied: nobody's when that is absent. */
export type CalledCommand = KvCommand & { readonly caller?: Caller };

/** Reads a command. Never throws because of the bytes: what cannot be applied is a refusal. */
export function decodeCommand(bytes: Uint8Array): CalledCommand | CommandRejection {
  try {
    return decodeEnvelope(bytes);
  } catch (error) {
    if (!(error instanceof WireError)) throw error;
    return { kind: "refused", reason: "malformed-command", message: error.message };
  }
}

function decodeEnvelope(bytes: Uint8Array): CalledCommand | CommandRejection {
  let envelope: pb.Command;
  try {
    envelope = ENVELOPE.decode(bytes);
  } catch (error) {
    // Another version may have another schema.
    const { version } = pb.CommandVersion.decode(bytes);
    if (version === COMMAND_VERSION) throw error;
    return unknownVersion(version);
  }
  const { version, caller, request: field } = envelope;
  if (version !== COMMAND_VERSION) return unknownVersion(version);
  if (field === undefined) {
    return {
      kind: "refused",
      reason: "unknown-command",
      message: "Cannot apply command: it holds no request that this version knows",
    };
  }
  const command = fromEnvelope(envelope, field, bytes);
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

function unknownVersion(version: number): CommandRejection {
  return {
    kind: "refused",
    reason: "unknown-command-version",
    message: `Cannot apply command: expected version ${COMMAND_VERSION}, found ${version}`,
  };
}
