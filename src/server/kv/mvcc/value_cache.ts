/**
 * Caches the values of recent single-key reads, which otherwise cost a query each.
 *
 * Two generations of maps approximate LRU. lru-cache 11.6.6 costs about 1.5 times as much per
 * insertion.
 *
 * @module
 */

import type { Version } from "./version.ts";

/** Approximate memory overhead of a cached value, in bytes, excluding its record. */
const ENTRY_BYTES = 512;

/** Size-limited cache of values by sequence number. Rows are immutable, so none becomes stale. */
export class ValueCache {
  readonly #bytesMax: number;
  /** Values used since the cache generations were last rotated. */
  #recent = new Map<number, Uint8Array>();
  #older = new Map<number, Uint8Array>();
  #recentBytes = 0;

  /** @param bytesMax Approximate memory limit. */
  constructor(bytesMax: number) {
    this.#bytesMax = bytesMax;
  }

  /** Returns the cached value of a version, if any. */
  get(version: Version): Uint8Array | undefined {
    const recent = this.#recent.get(version.sequence);
    if (recent !== undefined) return recent;
    const older = this.#older.get(version.sequence);
    if (older !== undefined) this.set(version, older);
    return older;
  }

  /** Caches a value that is a view of the version's record. */
  set({ sequence, recordBytes }: Version, value: Uint8Array): void {
    const size = ENTRY_BYTES + recordBytes;
    // Skip large values, which would evict many other entries.
    if (size * 16 > this.#bytesMax) return;
    this.#recent.set(sequence, value);
    this.#recentBytes += size;
    if (this.#recentBytes * 2 <= this.#bytesMax) return;
    this.#older = this.#recent;
    this.#recent = new Map();
    this.#recentBytes = 0;
  }
}
