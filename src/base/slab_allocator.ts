/**
 * Slab allocation for small byte arrays. On Node, a separate buffer per array costs
 * several microseconds, mostly in garbage collection.
 *
 * @module
 */

/**
 * Default slab size. Kept small because one long-lived array, such as a log entry of an idle Raft group,
 * retains its whole slab. Larger slabs are barely faster.
 */
const SLAB_BYTES = 2 * 1024;

/**
 * Returns a function that allocates from shared slabs. The arrays should have similar lifetimes,
 * because any live array retains its whole slab. An array of more than half a slab gets its own
 * buffer.
 */
export function slabAllocator(slabBytes: number = SLAB_BYTES): (length: number) => Uint8Array {
  let buffer = new Uint8Array(slabBytes);
  let used = 0;
  return (length) => {
    if (length > slabBytes / 2) return new Uint8Array(length);
    if (used + length > slabBytes) {
      buffer = new Uint8Array(slabBytes);
      used = 0;
    }
    return buffer.subarray(used, used += length);
  };
}
