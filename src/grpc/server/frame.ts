/**
 * Length-prefixed message framing of gRPC.
 *
 * @module
 */

import { Buffer } from "node:buffer";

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

/** Returns the message if `chunk` is exactly one uncompressed message within the size limit. */
export function wholeMessage(chunk: Buffer, messageBytesMax: number): Buffer | undefined {
  const length = chunk.length - PREFIX_BYTES;
  const isWhole = length >= 0 && length <= messageBytesMax && chunk[0] === 0 &&
    chunk.readUInt32BE(1) === length;
  return isWhole ? chunk.subarray(PREFIX_BYTES) : undefined;
}
