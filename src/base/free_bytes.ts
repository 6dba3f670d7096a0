/**
 * Eager release of buffers. The garbage collector reacts slowly to off-heap memory, so streaming a
 * large snapshot would otherwise accumulate about 100 MiB of garbage between expensive collections.
 *
 * @module
 */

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
