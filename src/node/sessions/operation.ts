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
import type { WireError } from "../../proto/mod.ts";
import { checkInteger, ConfigError } from "../../raft/mod.ts";
import { EnvelopeError } from "../contract/errors.ts";
import { EPOCH_BOUND } from "../common/integers.ts";
import { SESSION_TIMEOUT_MS_DEFAULT, SESSION_TIMEOUT_MS_MAX } from "./limits.ts";

/** Identifies a session within a region. Keys are never reused. */
export interface SessionKey {
  /** Index of the log entry that opened the session. */
  readonly index: number;
  /**
   * Random integer from 0 to 2^48-1. Distinguishes sessions opened at the same index in a cluster
   * and in another restored from its backup.
   */
  readonly nonce: number;
  /**
   * Client identity. If nonzero, the session is found only if this owner opened it.
   * @default 0
   */
  readonly owner?: number;
}

/** A client operation on a session. */
export type SessionOperation =
  /** Opens a session; its result is the `SessionKey`. */
  | {
    readonly kind: "open";
    /** An unpredictable integer from 0 to 2^48-1. */
    readonly nonce: number;
    /**
     * Client identity, from 0 to 2^48-1. When the session table is full, the owner with the most
     * sessions has one evicted.
     */
    readonly owner: number;
    /** Idle timeout on the replicated session clock, in milliseconds. */
    readonly timeoutMs: number;
  }
  /** Applies a command at most once per sequence number. */
  | {
    readonly kind: "command";
    readonly session: SessionKey;
    /** Sequence number: a positive integer greater than `acknowledged`. */
    readonly sequence: number;
    /**
     * Sequence number up to which cached results are dropped and late commands are rejected. A
     * non-negative integer.
     */
    readonly acknowledged: number;
  }
  /** Keeps an unused session alive. */
  | { readonly kind: "keep-alive"; readonly session: SessionKey }
  /** Closes a session. Does nothing if the session does not exist. */
  | { readonly kind: "close"; readonly session: SessionKey };

/** The session payload of a log entry: a client operation or a clock advance. */
export type SessionEntry = SessionOperation | {
  readonly kind: "clock";
  /** Time elapsed since the previous clock advance. */
  readonly elapsedMs: number;
};

/** The operation that opens a session. */
export type SessionOpening = SessionOperation & { readonly kind: "open" };

/** The operation that carries a command. */
export type SessionCommand = SessionOperation & { readonly kind: "command" };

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

/**
 * Encodes an operation for `ProposalRequest.session`.
 *
 * @throws ConfigError if a field is out of range.
 */
export function encodeSessionOperation(operation: SessionOperation): Uint8Array {
  checkOperation(operation);
  return encodeSessionEntry(operation);
}

function checkOperation(operation: SessionOperation): void {
  if (operation.kind === "open") {
    checkInteger("session nonce", operation.nonce, 0, EPOCH_BOUND - 1);
    checkInteger("session owner", operation.owner, 0, EPOCH_BOUND - 1);
    checkInteger("idleTimeoutMs", operation.timeoutMs, 1, SESSION_TIMEOUT_MS_MAX);
    return;
  }
  checkInteger("session index", operation.session.index, 1);
  checkInteger("session nonce", operation.session.nonce, 0, EPOCH_BOUND - 1);
  checkInteger("session owner", operation.session.owner ?? 0, 0, EPOCH_BOUND - 1);
  if (operation.kind !== "command") return;
  checkInteger("session sequence", operation.sequence, 1, EPOCH_BOUND - 1);
  checkInteger("session acknowledged", operation.acknowledged, 0, operation.sequence - 1);
}

/**
 * Validates an idle timeout, or returns the default.
 *
 * @throws ConfigError if it is out of range.
 */
export function checkSessionTimeout(timeoutMs: number = SESSION_TIMEOUT_MS_DEFAULT): number {
  checkInteger("idleTimeoutMs", timeoutMs, 1, SESSION_TIMEOUT_MS_MAX);
  return timeoutMs;
}

const ENTRY = pb.SessionEntry.with({ strict: true, rejectUnknown: true });

/** Encodes the session operation of an entry. */
export function encodeSessionEntry(entry: SessionEntry): Uint8Array {
  switch (entry.kind) {
    case "open":
      return ENTRY.encode({ open: entry });
    case "command":
      return ENTRY.encode({ command: entry });
    case "keep-alive":
      return ENTRY.encode({ keepAlive: entry.session });
    case "close":
      return ENTRY.encode({ close: entry.session });
    case "clock":
      return ENTRY.encode({ elapsedMs: entry.elapsedMs });
  }
}

/**
 * Decodes the session operation of the entry at `index`.
 *
 * @throws EnvelopeError if the operation is malformed or unknown. The entry must not be applied.
 */
export function decodeSessionEntry(index: number, bytes: Uint8Array): SessionEntry {
  let entry: pb.SessionEntry;
  try {
    entry = ENTRY.decode(bytes);
  } catch (error) {
    throw unsupported(index, (error as WireError).message);
  }
  const { open, command, keepAlive, close, elapsedMs } = entry;
  if (command) return { kind: "command", ...command, session: keyFromProto(command.session) };
  if (open) return { kind: "open", ...open };
  if (keepAlive) return { kind: "keep-alive", session: keyFromProto(keepAlive) };
  if (close) return { kind: "close", session: keyFromProto(close) };
  if (elapsedMs !== undefined) return { kind: "clock", elapsedMs };
  throw unsupported(index, "it is empty");
}

function keyFromProto(key: pb.SessionKey): SessionKey {
  return key.owner === 0 ? { index: key.index, nonce: key.nonce } : key;
}

function unsupported(index: number, reason: string): EnvelopeError {
  return new EnvelopeError(
    `entry ${index} has a session operation that this version cannot apply (${reason}): ` +
      "upgrade this node",
  );
}
