/**
 * Envelopes stored in the Raft core's opaque `context` fields: a proposal ID for a log entry, and a
 * round ID for a ReadIndex request.
 *
 * Entry context (little-endian):
 *
 * | bytes | field | meaning |
 * |---|---|---|
 * | 0 | kind | 1 for a command, 2 for a check entry |
 * | 1-7 | origin | the peer that accepted the proposal |
 * | 8-13 | epoch | random for each start of that peer, so IDs are never reused |
 * | 14-19 | sequence | proposal counter within the epoch, from 1 |
 * | 20-26 | term | term of the leader that the proposal was sent to |
 * | 27-32 | time | Unix milliseconds, set by the leader when it appends the entry |
 * | 33- | fields | `EntryFields` (`proto/peer.proto`); empty for a plain command |
 *
 * The term binds a proposal to one leader, which appends it at most once and only in that term (see
 * `../peer/forwarded_proposals.ts`).
 *
 * Bytes 1 to 32 are the same for all future kinds. A member stops at an unknown kind or field,
 * because its state could diverge otherwise. A shorter context is not an envelope, and is ignored.
 *
 * A check entry carries no command: members take a digest of their state at its index.
 *
 * Read context (13 bytes): version 1, epoch (6 bytes), round number (6 bytes).
 *
 * @module
 */

import { EntryFields } from "../../proto/generated/raft.ts";
import type { WireError } from "../../proto/mod.ts";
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

const [COMMAND, CHECK] = [1, 2];
const READ_VERSION = 1;
const FIELDS = EntryFields.with({ strict: true, rejectUnknown: true });

/** Proposing this very array appends a check entry instead of a command. */
export const CHECK_COMMAND: Uint8Array = new Uint8Array(0);

/** Size of an entry context without its `EntryFields`. */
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
  const fields = session && FIELDS.encode({ session });
  const bytes = new Uint8Array(PROPOSAL_BYTES + (fields?.length ?? 0));
  bytes[0] = COMMAND;
  write56(bytes, 1, origin);
  write48(bytes, 8, epoch);
  write48(bytes, 14, sequence);
  write56(bytes, 20, term);
  if (fields !== undefined) bytes.set(fields, PROPOSAL_BYTES);
  return bytes;
}

/** Turns a plain command's context into that of a check entry, in place. */
export function asCheck(context: Uint8Array): Uint8Array {
  context[0] = CHECK;
  return context;
}

/** Returns whether an entry context marks a check entry. */
export function isCheck(context: Uint8Array | undefined): boolean {
  return context?.[0] === CHECK && context.length === PROPOSAL_BYTES;
}

/** Decodes the proposal ID of an entry context, if it has one. */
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
  return context !== undefined && context.length >= PROPOSAL_BYTES;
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
 * @throws EnvelopeError if the context has an unknown kind or field.
 */
export function sessionPartOf(
  index: number,
  context: Uint8Array | undefined,
): Uint8Array | undefined {
  if (!isProposal(context) || isCheck(context)) return undefined;
  if (context[0] !== COMMAND) throw unsupported(index, `kind ${context[0]}`);
  if (context.length === PROPOSAL_BYTES) return undefined;
  try {
    return FIELDS.decode(context.subarray(PROPOSAL_BYTES)).session;
  } catch (error) {
    throw unsupported(index, (error as WireError).message);
  }
}

function unsupported(index: number, reason: string): EnvelopeError {
  return new EnvelopeError(
    `entry ${index} has an envelope that this release cannot apply (${reason}): upgrade this node`,
  );
}

/** Encodes the ID of a ReadIndex round as a read context. */
export function encodeReadRound(epoch: number, round: number): Uint8Array {
  const bytes = new Uint8Array(READ_BYTES);
  bytes[0] = READ_VERSION;
  write48(bytes, 1, epoch);
  write48(bytes, 7, round);
  return bytes;
}

/** Returns the round number in a read context, or 0 if the context is from another epoch. */
export function decodeReadRound(context: Uint8Array, epoch: number): number {
  if (context.length !== READ_BYTES || context[0] !== READ_VERSION) return 0;
  return read48(context, 1) === epoch ? read48(context, 7) : 0;
}
