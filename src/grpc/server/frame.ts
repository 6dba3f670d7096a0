/**
 * Messages as gRPC sends them on a stream, of either side.
 *
 * @module
 */

import { Buffer } from "node:buffer";

/** Before each message: whether it is compressed, and its length. */
export const PREFIX_BYTES = 5;

/**
 * A message as it is sent: its prefix and a copy of its bytes.
 *
 * @param restBytes how many bytes of the message follow, which are sent as they are.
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
