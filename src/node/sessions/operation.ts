/**
 * Client session operations (Raft thesis §6.3) and session IDs. An operation is encoded as a
 * `SessionEntry` (`proto/session_state.proto`) after the proposal ID in an entry's context.
 *
 * Only a command has bytes for the state machine. The leader alone proposes what the clock says; its
 * entry answers nobody and carries a proposal id of zeros.
 *
 * @module
 */

import * as pb from "../../proto/generated/raft.ts";
import type { WireError } from "../../proto/mod.ts";
import { checkInteger, ConfigError } from "../../raft/mod.ts";
import { EnvelopeError } from "../contract/errors.ts";
import { EPOCH_BOUND } from "../common/integers.ts";
import { SESSION_TIMEOUT_MS_DEFAULT, SESSION_TIMEOUT_MS_MAX } from "./limits.ts";

/** What a node that can apply these entries names in its `Hello` and `Welcome`. */
export const SESSIONS_FEATURE = "client-sessions";

/** Names a session of a region, for ever: no other session, past or to come, has the same key. */
export interface SessionKey {
  /** Where in the log it was opened. */
  readonly index: number;
  /**
   * Drawn by who opened it: an integer from 0 to 2^48-1. It tells sessions of the same index apart
   * that are of different clusters, one restored from a backup of the other.
   */
  readonly nonce: number;
  /** Who uses it: for all but who opened it there is no such session. Default 0: not looked at. */
  readonly owner?: number;
}

/** What is asked of a session. */
export type SessionOperation =
  /** Opens a session; its result is the `SessionKey`. */
  | {
    readonly kind: "open";
    /** An integer from 0 to 2^48-1 that nobody can foresee. */
    readonly nonce: number;
    /**
     * Who opens it, an integer from 0 to 2^48-1: where there are too many sessions, one of whoever has
     * most gives way.
     */
    readonly owner: number;
    /** How long it lives unused, on the clock of the log, in milliseconds. */
    readonly timeoutMs: number;
  }
  /** Carries a command that is applied once, however often it is proposed with this number. */
  | {
    readonly kind: "command";
    readonly session: SessionKey;
    /** Numbers the command in its session: an integer from 1, above `acknowledged`. */
    readonly sequence: number;
    /**
     * The client waits for no result of a number up to this one: they are forgotten, and commands of
     * such numbers that come late are not applied. An integer from 0.
     */
    readonly acknowledged: number;
  }
  /** Keeps an unused session alive. */
  | { readonly kind: "keep-alive"; readonly session: SessionKey }
  /** Ends a session. To end one that is not there changes nothing. */
  | { readonly kind: "close"; readonly session: SessionKey };

/** What an entry does to the sessions. */
export type SessionEntry = SessionOperation | {
  readonly kind: "clock";
  /** Time that has passed since the clock was told last. */
  readonly elapsedMs: number;
};

/** The operation that opens a session. */
export type SessionOpening = SessionOperation & { readonly kind: "open" };

/** The operation that carries a command. */
export type SessionCommand = SessionOperation & { readonly kind: "command" };

/** A session's key as text, to be handed to clients: `<index>-<nonce>`, both hexadecimal. */
export function formatSessionId({ index, nonce }: SessionKey): string {
  return `${index.toString(16)}-${nonce.toString(16)}`;
}

/**
 * The key in a text that `formatSessionId` made.
 *
 * @throws ConfigError when it is no such text.
 */
export function parseSessionId(id: string): SessionKey {
  const match = typeof id === "string" ? /^([0-9a-f]{1,14})-([0-9a-f]{1,12})$/.exec(id) : null;
  const index = parseInt(match?.[1] ?? "", 16);
  if (match === null || !Number.isSafeInteger(index) || index < 1) {
    throw new ConfigError(
      "session id must be one that was returned when a session was opened: current value is " +
        `${JSON.stringify(id)}`,
    );
  }
  return { index, nonce: parseInt(match[2], 16) };
}

/**
 * Encodes an operation, for `ProposalRequest.session`.
 *
 * @throws ConfigError when a number of it is out of bounds.
 */
export function encodeSessionOperation(operation: SessionOperation): Uint8Array {
  checkOperation(operation);
  return encodeSessionEntry(operation);
}

function checkOperation(operation: SessionOperation): void {
  if (operation.kind === "open") {
    checkInteger("session nonce", operation.nonce, 0, EPOCH_BOUND - 1);
    checkInteger("session owner", operation.owner, 0, EPOCH_BOUND - 1);
    checkInteger("session timeoutMs", operation.timeoutMs, 1, SESSION_TIMEOUT_MS_MAX);
    return;
  }
  checkInteger("session index", operation.session.index, 1);
  checkInteger("session nonce", operation.session.nonce, 0, EPOCH_BOUND - 1);
  checkInteger("session owner", operation.session.owner ?? 0, 0, EPOCH_BOUND - 1);
  if (operation.kind !== "command") return;
  checkInteger("session sequence", operation.sequence, 1, EPOCH_BOUND - 1);
  checkInteger("session acknowledged", operation.acknowledged, 0, operation.sequence - 1);
}

/** How long a session lives unused, checked. @throws ConfigError when it is no duration allowed. */
export function checkSessionTimeout(timeoutMs: number = SESSION_TIMEOUT_MS_DEFAULT): number {
  checkInteger("session timeoutMs", timeoutMs, 1, SESSION_TIMEOUT_MS_MAX);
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
