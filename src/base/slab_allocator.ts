/**
 * Slab allocation for small byte arrays. On Node, a separate buffer per array costs
 * several microseconds, mostly in garbage collection.
 *
 * @module
 */

/** Maximum size of a slab-allocated array. Larger arrays get their own buffer. */
const SMALL_BYTES_MAX = 1024;
/**
 * Slab size. Kept small because one long-lived array, such as a log entry of an idle Raft group,
 * retains its whole slab. Larger slabs are barely faster.
 */
const BUFFER_BYTES = 2 * 1024;

/**
 * Returns a function that allocates from shared slabs. The arrays should have similar lifetimes,
 * because any live array retains its whole slab.
 */
export function slabAllocator(): (length: number) => Uint8Array {
  let buffer = new Uint8Array(BUFFER_BYTES);
  let used = 0;
  return (length) => {
    if (length > SMALL_BYTES_MAX) return new Uint8Array(length);
    if (used + length > BUFFER_BYTES) {
      buffer = new Uint8Array(BUFFER_BYTES);
      used = 0;
    }
    return buffer.subarray(used, used += length);
  };
}
