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

/** A frame from the snapshot sender, after the handshake. */
export type SnapshotFrame =
  | { readonly kind: "begin"; readonly begin: SnapshotBegin }
  | { readonly kind: "chunk"; readonly chunk: pb.SnapshotChunk }
  | { readonly kind: "end"; readonly end: pb.SnapshotEnd }
  /** The sender aborts the transfer. */
  | { readonly kind: "abort"; readonly reason: string };

/** Codec of the receiver's acknowledgements. */
export const SNAPSHOT_REPLY = pb.SnapshotReply.with({ elementsMax: FEATURES_MAX });

/** Maximum size of an abort reason in bytes. Longer reasons are truncated. */
const REASON_BYTES_MAX = 512;

const FRAME = pb.SnapshotFrame.with({ strict: true });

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
  // The limit is in bytes, and cutting the encoded text could split a character. `encodeInto` stops
  // at a character boundary.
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

function malformed(rule: string): WireError {
  return new WireError("WIRE_MALFORMED", `cannot decode the snapshot frame: ${rule}`);
}
