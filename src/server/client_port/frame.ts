/**
 * Length-prefixed message framing of gRPC.
 *
 * @module
 */

import { Buffer } from "node:buffer";
import { SLOT_BYTES } from "./admission.ts";

/** Size of the gRPC message prefix: a compression flag and a 4-byte length. */
export const PREFIX_BYTES = 5;

/**
 * Returns a copy of `message` with the gRPC prefix.
 *
 * @param restBytes Length of the rest of the message, if the caller sends it separately.
 */
export function frameOf(message: Uint8Array, restBytes = 0): Buffer {
  const frame = Buffer.allocUnsafe(PREFIX_BYTES + message.length);
  frame[0] = 0;
  frame.writeUInt32BE(message.length + restBytes, 1);
  frame.set(message, PREFIX_BYTES);
  return frame;
}

/** Bytes of its buffer that a view may retain beyond twice its length. Its call slot covers them. */
const PINNED_BYTES_MAX = SLOT_BYTES / 2;

/** Returns `bytes`, or a copy if they would retain a much larger buffer, such as a socket read. */
export function unpinned(bytes: Buffer): Buffer {
  if (bytes.buffer.byteLength <= PINNED_BYTES_MAX + 2 * bytes.length) return bytes;
  const copy = Buffer.allocUnsafeSlow(bytes.length);
  copy.set(bytes);
  return copy;
}

/** Returns the message if `chunk` is exactly one uncompressed message within the size limit. */
export function wholeMessage(chunk: Buffer, messageBytesMax: number): Buffer | undefined {
  const length = chunk.length - PREFIX_BYTES;
  const isWhole = length >= 0 && length <= messageBytesMax && chunk[0] === 0 &&
    chunk.readUInt32BE(1) === length;
  return isWhole ? unpinned(chunk.subarray(PREFIX_BYTES)) : undefined;
}
