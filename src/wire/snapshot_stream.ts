/**
 * What travels while one node streams a snapshot to another, as bytes: `SnapshotFrame` and
 * `SnapshotReply` in `proto/raft_service.proto`. The opening is that of every stream
 * (`handshake.ts`); what the values mean is the transport's business.
 *
 * @module
 */

import * as pb from "../proto/generated/raft.ts";
import { WireError } from "../proto/mod.ts";
import type { Message } from "../raft/mod.ts";
import { FEATURES_MAX } from "./handshake.ts";
import { messageFromProto, messageToProto } from "./message.ts";

/** Bytes of a transfer's id: 16. */
export const TRANSFER_ID_BYTES = 16;

/** Bytes that a frame with a chunk adds to the chunk's data, at most: 64. */
export const CHUNK_OVERHEAD_BYTES = 64;

const SHA256_BYTES = 32;

/** Says which snapshot the stream carries. */
export interface SnapshotBegin {
  /** Names the transfer over all its connections: 16 random bytes. */
  readonly transferId: Uint8Array;
  /** The region: an integer from 1. */
  readonly regionId: number;
  /** The `snapshot` message that the receiver handles once all of the state has arrived. */
  readonly message: Message;
}

/** A piece of the state. */
export interface SnapshotChunk {
  /** Where it belongs. */
  readonly offset: number;
  /** The bytes of the state. */
  readonly data: Uint8Array;
  /** The CRC-32 of `data`. */
  readonly crc32: number;
}

/** The end of the state. */
export interface SnapshotEnd {
  /** Bytes of the whole state. */
  readonly totalBytes: number;
  /** The SHA-256 of the whole state. */
  readonly sha256: Uint8Array;
}

/** What a sender sends after its hello: one of these. */
export type SnapshotFrame =
  | { readonly kind: "begin"; readonly begin: SnapshotBegin }
  | { readonly kind: "chunk"; readonly chunk: SnapshotChunk }
  | { readonly kind: "end"; readonly end: SnapshotEnd }
  /** The sender gives the transfer up. */
  | { readonly kind: "abort"; readonly reason: string };

/** What a receiver answers after its welcome. */
export interface SnapshotReply {
  /** How many bytes from the beginning it has stored. */
  readonly storedBytes: number;
  /** Whether the whole state has arrived, was found sound, and was handed on. */
  readonly done: boolean;
}

/** Most bytes of an abort's reason; a longer one is cut. */
const REASON_BYTES_MAX = 512;

const FRAME = pb.SnapshotFrame.with({ strict: true });
const REPLY = pb.SnapshotReply.with({ elementsMax: FEATURES_MAX });

/**
 * Encodes a frame.
 *
 * @throws WireError when a number is out of its range or the message cannot travel.
 */
export function encodeSnapshotFrame(frame: SnapshotFrame): Uint8Array {
  if (frame.kind === "begin") {
    return FRAME.encode({
      begin: { ...frame.begin, message: messageToProto(frame.begin.message) },
    });
  }
  if (frame.kind !== "abort") return FRAME.encode(frame);
  // Truncates at a character boundary.
  const { read } = new TextEncoder().encodeInto(frame.reason, new Uint8Array(REASON_BYTES_MAX));
  return FRAME.encode({ abort: frame.reason.slice(0, read) });
}

/**
 * Decodes a frame that follows the hello. Byte arrays are views of `bytes`.
 *
 * @throws WireError when it cannot be read, or is not exactly one of the four.
 */
export function decodeSnapshotFrame(bytes: Uint8Array): SnapshotFrame {
  const { hello, begin, chunk, end, abort } = FRAME.decode(bytes);
  const parts = [hello, begin, chunk, end, abort].filter((part) => part !== undefined);
  if (parts.length === 1) {
    if (chunk !== undefined) return { kind: "chunk", chunk };
    if (begin !== undefined) return { kind: "begin", begin: checkBegin(begin) };
    if (abort !== undefined) return { kind: "abort", reason: abort };
    if (end?.sha256.length === SHA256_BYTES) return { kind: "end", end };
  }
  throw malformed("it must be a beginning, a chunk, an end with its checksum, or a reason");
}

function checkBegin(begin: pb.SnapshotBegin): SnapshotBegin {
  const { transferId, regionId } = begin;
  const message = begin.message && messageFromProto(begin.message);
  if (transferId.length !== TRANSFER_ID_BYTES) {
    throw malformed(`the id of a transfer must have ${TRANSFER_ID_BYTES} bytes`);
  }
  if (regionId === 0) throw malformed("its region must not be 0");
  if (message?.type !== "snapshot" || message.snapshot === undefined) {
    throw malformed("its message must be a snapshot");
  }
  return { transferId, regionId, message };
}

/** Encodes a receiver's response. @throws WireError when `storedBytes` is no integer from 0 to 2^53-1 */
export function encodeSnapshotReply(reply: SnapshotReply): Uint8Array {
  return REPLY.encode(reply);
}

/** Decodes a receiver's response that follows its welcome. @throws WireError when it cannot be read */
export function decodeSnapshotReply(bytes: Uint8Array): SnapshotReply {
  const { storedBytes, done } = REPLY.decode(bytes);
  return { storedBytes, done };
}

function malformed(rule: string): WireError {
  return new WireError("WIRE_MALFORMED", `Cannot decode a part of a snapshot as ${rule}`);
}
