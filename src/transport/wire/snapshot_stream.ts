/**
 * Codec for snapshot streams: `SnapshotFrame` and `SnapshotReply` in `proto/raft_service.proto`.
 * The preceding handshake is in `handshake.ts`.
 *
 * @module
 */

import * as pb from "../../proto/generated/raft.ts";
import { WireError } from "../../proto/mod.ts";
import type { Message } from "../../raft/mod.ts";
import { FEATURES_MAX } from "./handshake.ts";
import { messageFromProto, messageToProto } from "./message.ts";

/** Length of a transfer ID in bytes. */
export const TRANSFER_ID_BYTES = 16;

/** Maximum framing overhead of a snapshot chunk, in bytes. */
export const CHUNK_OVERHEAD_BYTES = 64;

const SHA256_BYTES = 32;

/** Starts or resumes a snapshot transfer. */
export interface SnapshotBegin {
  /** 16 random bytes that identify the transfer across reconnections. */
  readonly transferId: Uint8Array;
  /** ID of the region (Raft group). At least 1. */
  readonly regionId: number;
  /** The `snapshot` message, which the receiver processes after the last chunk. */
  readonly message: Message;
}

/** A chunk of snapshot data. */
export interface SnapshotChunk {
  /** Byte offset within the snapshot. */
  readonly offset: number;
  /** Chunk payload. */
  readonly data: Uint8Array;
  /** The CRC-32 of `data`. */
  readonly crc32: number;
}

/** Marks the end of the snapshot data. */
export interface SnapshotEnd {
  /** Total snapshot size in bytes. */
  readonly totalBytes: number;
  /** SHA-256 of all snapshot data. */
  readonly sha256: Uint8Array;
}

/** A frame from the snapshot sender, after the handshake. */
export type SnapshotFrame =
  | { readonly kind: "begin"; readonly begin: SnapshotBegin }
  | { readonly kind: "chunk"; readonly chunk: SnapshotChunk }
  | { readonly kind: "end"; readonly end: SnapshotEnd }
  /** The sender aborts the transfer. */
  | { readonly kind: "abort"; readonly reason: string };

/** An acknowledgement from the snapshot receiver. */
export interface SnapshotReply {
  /** Total bytes stored since the start of the transfer. */
  readonly storedBytes: number;
  /** Whether the snapshot has been received, verified and delivered. */
  readonly done: boolean;
}

/** Maximum size of an abort reason in bytes. Longer reasons are truncated. */
const REASON_BYTES_MAX = 512;

const FRAME = pb.SnapshotFrame.with({ strict: true });
const REPLY = pb.SnapshotReply.with({ elementsMax: FEATURES_MAX });

/**
 * Encodes a snapshot frame.
 *
 * @throws WireError if a number is out of range or the Raft message is invalid.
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
 * Decodes a snapshot frame. Byte arrays are views of `bytes`.
 *
 * @throws WireError unless the frame is exactly one valid begin, chunk, end or abort.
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
  throw malformed("expected exactly one of begin, chunk, end (with a checksum) or abort");
}

function checkBegin(begin: pb.SnapshotBegin): SnapshotBegin {
  const { transferId, regionId } = begin;
  const message = begin.message && messageFromProto(begin.message);
  if (transferId.length !== TRANSFER_ID_BYTES) {
    throw malformed(`the transfer ID must have ${TRANSFER_ID_BYTES} bytes`);
  }
  if (regionId === 0) throw malformed("the region ID must not be 0");
  if (message?.type !== "snapshot" || message.snapshot === undefined) {
    throw malformed("the Raft message must be a snapshot");
  }
  return { transferId, regionId, message };
}

/**
 * Encodes a snapshot acknowledgement.
 *
 * @throws WireError if `storedBytes` is not an integer from 0 to 2^53-1.
 */
export function encodeSnapshotReply(reply: SnapshotReply): Uint8Array {
  return REPLY.encode(reply);
}

/**
 * Decodes a snapshot acknowledgement.
 *
 * @throws WireError if it is malformed.
 */
export function decodeSnapshotReply(bytes: Uint8Array): SnapshotReply {
  const { storedBytes, done } = REPLY.decode(bytes);
  return { storedBytes, done };
}

function malformed(rule: string): WireError {
  return new WireError("WIRE_MALFORMED", `cannot decode the snapshot frame: ${rule}`);
}
