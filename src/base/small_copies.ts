/**
 * Slab allocation for copies of small byte arrays. On Node, a separate buffer per copy costs
 * several microseconds, mostly in garbage collection.
 *
 * @module
 */

/** Maximum size of a slab-allocated copy. Larger copies get their own buffer. */
const SMALL_BYTES_MAX = 1024;
/**
 * Slab size. Kept small because one long-lived copy, such as a log entry of an idle Raft group,
 * retains its whole slab. Larger slabs are barely faster.
 */
const BUFFER_BYTES = 2 * 1024;

/**
 * Returns a function that copies bytes into shared slabs. The copies should have similar lifetimes,
 * because any live copy retains its whole slab.
 */
export function smallCopies(): (bytes: Uint8Array) => Uint8Array {
  let buffer = new Uint8Array(BUFFER_BYTES);
  let used = 0;
  return (bytes) => {
    if (bytes.length > SMALL_BYTES_MAX) return new Uint8Array(bytes);
    if (used + bytes.length > BUFFER_BYTES) {
      buffer = new Uint8Array(BUFFER_BYTES);
      used = 0;
    }
    const copy = buffer.subarray(used, used += bytes.length);
    copy.set(bytes);
    return copy;
  };
}
