/**
 * Client session operations (Raft thesis §6.3) and session IDs. An operation is encoded as a
 * `SessionEntry` (`proto/session_state.proto`) in a field of an entry's envelope.
 *
 * Only `command` operations carry bytes for the state machine. Clock entries come from the leader,
 * have no caller, and use an all-zero proposal ID.
 *
 * @module
 */

import * as pb from "../../proto/generated/raft.ts";
import type { Init, WireError } from "../../proto/mod.ts";
import { ConfigError } from "../../raft/mod.ts";
import { EnvelopeError } from "../contract/errors.ts";

/** Identifies a session within a region. Keys are never reused. */
export type SessionKey = Omit<pb.SessionKey, "owner">;

/** A client operation or a clock advance. Exactly one field is set. */
export type SessionOperation = Init<pb.SessionEntry>;

/** The operation that carries a command. */
export type SessionCommand = Omit<pb.SessionCommand, "session"> & { readonly session: SessionKey };

/** Formats a session key as a client-facing ID: `<index>-<nonce>`, both hexadecimal. */
export function formatSessionId({ index, nonce }: SessionKey): string {
  return `${index.toString(16)}-${nonce.toString(16)}`;
}

/**
 * Parses an ID produced by `formatSessionId`.
 *
 * @throws ConfigError if the ID is malformed.
 */
export function parseSessionId(id: string): SessionKey {
  const match = typeof id === "string" ? /^([0-9a-f]{1,14})-([0-9a-f]{1,12})$/.exec(id) : null;
  const index = parseInt(match?.[1] ?? "", 16);
  if (match === null || !Number.isSafeInteger(index) || index < 1) {
    throw new ConfigError(
      "session ID must be a value returned by opening a session: current value is " +
        `${JSON.stringify(id)}`,
    );
  }
  return { index, nonce: parseInt(match[2], 16) };
}

const ENTRY = pb.SessionEntry.with({ strict: true, rejectUnknown: true });

/** Encodes the session operation of an entry. */
export function encodeSessionEntry(operation: SessionOperation): Uint8Array {
  return ENTRY.encode(operation);
}

/**
 * Decodes the session operation of the entry at `index`.
 *
 * @throws EnvelopeError if the operation is malformed or unknown. The entry must not be applied.
 */
export function decodeSessionEntry(index: number, bytes: Uint8Array): pb.SessionEntry {
  let entry: pb.SessionEntry;
  try {
    entry = ENTRY.decode(bytes);
  } catch (error) {
    throw unsupported(index, (error as WireError).message);
  }
  if (entry.operation === undefined) throw unsupported(index, "it is empty");
  return entry;
}

function unsupported(index: number, reason: string): EnvelopeError {
  return new EnvelopeError(
    `entry ${index} has a session operation that this version cannot apply (${reason}): ` +
      "upgrade this node",
  );
}
