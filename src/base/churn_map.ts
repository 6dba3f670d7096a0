/**
 * A map for short-lived entries, such as in-flight calls.
 *
 * V8 reallocates a `Map`'s hash table when it fills with deleted entries, and links the old table
 * to its successor. Up to Node 26, once one table survives a major GC, all its successors and their
 * entries survive minor GCs. Replacing the `Map` periodically breaks that chain. V8 14.9 (Deno
 * 2.9.3) is not affected.
 *
 * With a plain `Map` and 16 concurrent puts on one connection, a leader's GC pauses on Node were
 * five times as long. With 64 puts on six connections this class alone does not help, because Node
 * tracks its streams in a plain `Map`.
 *
 * @module
 */

/** The backing `Map` is replaced when insertions exceed its size by this number. */
const ADDITIONS_MAX = 256;

/** An insertion-ordered map that periodically replaces its backing `Map`. */
export class ChurnMap<Key, Value> {
  #map = new Map<Key, Value>();
  #additions = 0;

  /** Number of entries. */
  get size(): number {
    return this.#map.size;
  }

  /** Returns the value for `key`, if present. */
  get(key: Key): Value | undefined {
    return this.#map.get(key);
  }

  /** Adds or replaces an entry. An iteration in progress may not see the change. */
  set(key: Key, value: Value): void {
    if (++this.#additions > ADDITIONS_MAX + this.#map.size) {
      this.#map = new Map(this.#map);
      this.#additions = 0;
    }
    this.#map.set(key, value);
  }

  /** Removes an entry and returns whether it existed. */
  delete(key: Key): boolean {
    return this.#map.delete(key);
  }

  /** Removes all entries. */
  clear(): void {
    this.#map.clear();
  }

  /** Iterates over the values. Entries may be deleted during iteration. */
  values(): IterableIterator<Value> {
    return this.#map.values();
  }
}
