/**
 * Eager release of buffers. The garbage collector reacts slowly to off-heap memory, so streaming a
 * large snapshot would otherwise accumulate about 100 MiB of garbage between expensive collections.
 *
 * @module
 */

import process from "node:process";

/** Minimum size of a buffer that is worth freeing eagerly. */
const FREED_BYTES_MIN = 4 * 1024;

/** Maximum bytes of a backing buffer outside the view. Allows for protobuf and gRPC framing. */
const OVERHEAD_BYTES_MAX = 128;

/**
 * Frees the backing buffer of `bytes` by detaching it, which leaves the array empty. Skips small
 * arrays and views into a larger, possibly shared buffer.
 */
export function freeBytes(bytes: Uint8Array): void {
  const { buffer } = bytes;
  if (!(buffer instanceof ArrayBuffer) || bytes.length < FREED_BYTES_MIN) return;
  if (buffer.byteLength - bytes.length <= OVERHEAD_BYTES_MAX) buffer.transfer(0);
}

/** Deno and Bun may complete a stream write before they have sent its buffer. */
const IS_NODE = process.versions.deno === undefined && process.versions.bun === undefined;

/**
 * Frees a buffer whose stream write has succeeded, if the runtime is known to be done with it. V8
 * otherwise runs a full collection for about every 20 MiB of responses. A destroyed stream reports
 * success even for an unfinished write, so its buffers are left to the garbage collector.
 */
export function freeWritten(bytes: Uint8Array, stream: { readonly destroyed: boolean }): void {
  if (IS_NODE && !stream.destroyed) freeBytes(bytes);
}
