/**
 * Envelopes stored in the Raft core's opaque `context` fields: a proposal ID for a log entry, and a
 * round ID for a ReadIndex request. Both start with a version byte.
 *
 * Entry context, version 1 (33 bytes, little-endian):
 *
 * | bytes | field | meaning |
 * |---|---|---|
 * | 0 | version | 1 |
 * | 1-7 | origin | the peer that accepted the proposal |
 * | 8-13 | epoch | random for each start of that peer, so IDs are never reused |
 * | 14-19 | sequence | proposal counter within the epoch, from 1 |
 * | 20-26 | term | term of the leader that the proposal was sent to |
 * | 27-32 | time | Unix milliseconds, set by the leader when it appends the entry |
 *
 * The term binds a proposal to one leader, which appends it at most once and only in that term (see
 * `../peer/forwarded_proposals.ts`).
 *
 * A member ignores an unknown version from 3 to 127 and applies the entry as if it had no context.
 * An unknown version from 128 to 255 stops the member. Version 128 is used by client sessions: the
 * version 1 fields, followed by the encoding in `sessions/operation.ts`.
 *
 * Version 2 has the fields of version 1 and marks a check entry. It carries no command: members take
 * a digest of their state at its index.
 *
 * Read context (13 bytes): version 1, epoch (6 bytes), round number (6 bytes).
 *
 * @module
 */

import type { PeerId } from "../../raft/mod.ts";
import { EnvelopeError } from "../contract/errors.ts";
import { read48, read56, write48, write56 } from "./integers.ts";

/** Identifies one attempt to append a command. */
export interface ProposalId {
  /** The peer that accepted the proposal from its caller. */
  readonly origin: PeerId;
  /** Incarnation of the origin peer, from 0 to 2^48-1. */
  readonly epoch: number;
  /** Proposal counter within the epoch, from 1 to 2^48-1. */
  readonly sequence: number;
  /** Term of the leader that the proposal was sent to. */
  readonly term: number;
}

const VERSION = 1;
const MUST_UNDERSTAND = 0x80;

const CHECK_VERSION = 2;
const SESSION_VERSION = 128;

/** Proposing this very array appends a check entry instead of a command. */
export const CHECK_COMMAND: Uint8Array = new Uint8Array(0);

/** Size of a version 1 entry context, which is also the prefix of version 128. */
const PROPOSAL_BYTES = 33;
const TIME_OFFSET = 27;
const TIME_MS_MAX = 2 ** 48 - 1;
const READ_BYTES = 13;

/**
 * Encodes a proposal ID as an entry context.
 *
 * @param session Encoded client session operation, if any. See `sessions/operation.ts`.
 */
export function encodeProposalId(
  origin: PeerId,
  epoch: number,
  sequence: number,
  term: number,
  session?: Uint8Array,
): Uint8Array {
  const bytes = new Uint8Array(PROPOSAL_BYTES + (session?.length ?? 0));
  bytes[0] = session === undefined ? VERSION : SESSION_VERSION;
  write56(bytes, 1, origin);
  write48(bytes, 8, epoch);
  write48(bytes, 14, sequence);
  write56(bytes, 20, term);
  if (session !== undefined) bytes.set(session, PROPOSAL_BYTES);
  return bytes;
}

/** Turns a version 1 context into that of a check entry, in place. */
export function asCheck(context: Uint8Array): Uint8Array {
  context[0] = CHECK_VERSION;
  return context;
}

/** Returns whether an entry context marks a check entry. */
export function isCheck(context: Uint8Array | undefined): boolean {
  return context?.[0] === CHECK_VERSION && context.length === PROPOSAL_BYTES;
}

/**
 * Decodes the proposal ID of an entry context. Returns undefined if absent or of unknown version.
 */
export function decodeProposalId(context: Uint8Array | undefined): ProposalId | undefined {
  if (!isProposal(context)) return undefined;
  return {
    origin: read56(context, 1),
    epoch: read48(context, 8),
    sequence: read48(context, 14),
    term: read56(context, 20),
  };
}

function isProposal(context: Uint8Array | undefined): context is Uint8Array {
  if (context === undefined || context.length < PROPOSAL_BYTES) return false;
  const isPlain = context[0] === VERSION && context.length === PROPOSAL_BYTES;
  return isPlain || context[0] === SESSION_VERSION || isCheck(context);
}

/** Sets the time of an entry context in place. Ignores a context without a proposal ID. */
export function setTime(context: Uint8Array | undefined, timeMs: number): void {
  if (!isProposal(context)) return;
  write48(context, TIME_OFFSET, Math.min(Math.max(0, Math.floor(timeMs)), TIME_MS_MAX));
}

/** Returns the time of an entry context, or 0 if it has none. */
export function timeOf(context: Uint8Array | undefined): number {
  return isProposal(context) ? read48(context, TIME_OFFSET) : 0;
}

/**
 * Returns the encoded client session operation of an entry, if any.
 *
 * @throws EnvelopeError if the context has an unknown version that must not be ignored.
 */
export function sessionPartOf(
  index: number,
  context: Uint8Array | undefined,
): Uint8Array | undefined {
  if (context === undefined || context.length === 0 || context[0] < MUST_UNDERSTAND) {
    return undefined;
  }
  if (context[0] === SESSION_VERSION) return context.subarray(PROPOSAL_BYTES);
  throw new EnvelopeError(
    `entry ${index} has unsupported envelope version ${context[0]}: ` +
      "upgrade this node",
  );
}

/** Encodes the ID of a ReadIndex round as a read context. */
export function encodeReadRound(epoch: number, round: number): Uint8Array {
  const bytes = new Uint8Array(READ_BYTES);
  bytes[0] = VERSION;
  write48(bytes, 1, epoch);
  write48(bytes, 7, round);
  return bytes;
}

/** Returns the round number in a read context, or 0 if the context is from another epoch. */
export function decodeReadRound(context: Uint8Array, epoch: number): number {
  if (context.length !== READ_BYTES || context[0] !== VERSION) return 0;
  return read48(context, 1) === epoch ? read48(context, 7) : 0;
}
