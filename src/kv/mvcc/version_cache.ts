/**
 * Caches the latest version of recently used keys. Puts and single-key reads both need that
 * version. Without the cache, a put costs a third more and a read ten times as much.
 *
 * Two generations of maps approximate LRU. lru-cache 11.6.6 costs about 1.5 times as much per put,
 * and its deletes are not always constant time.
 *
 * @module
 */

import { compareBytes } from "../model/key_range.ts";
import type { Version } from "./version_rows.ts";

/** Approximate memory overhead of a cached version, in bytes, excluding its key and value. */
const VERSION_BYTES = 512;

/** Size-limited cache of latest versions, indexed by key hash. Colliding keys evict each other. */
export class VersionCache {
  readonly #bytesMax: number;
  /** Versions used since the cache generations were last rotated. */
  #recent = new Map<number, Version>();
  #older = new Map<number, Version>();
  #recentBytes = 0;

  /** @param bytesMax Approximate memory limit. */
  constructor(bytesMax: number) {
    this.#bytesMax = bytesMax;
  }

  /** Returns the cached version of a key, if any. */
  get(key: Uint8Array): Version | undefined {
    const hash = hashOf(key);
    const recent = this.#recent.get(hash);
    const found = recent ?? this.#older.get(hash);
    if (found === undefined || compareBytes(found.key, key) !== 0) return undefined;
    if (recent === undefined) this.#keep(hash, found);
    return found;
  }

  /** Caches the latest version of a key, unless it is too large. */
  set(version: Version): void {
    this.#keep(hashOf(version.key), version);
  }

  delete(key: Uint8Array): void {
    const hash = hashOf(key);
    const found = this.#recent.get(hash);
    if (found !== undefined) this.#recentBytes -= sizeOf(found);
    this.#recent.delete(hash);
    this.#older.delete(hash);
  }

  #keep(hash: number, version: Version): void {
    const size = sizeOf(version);
    // Skip large values, which would evict many other entries.
    if (size * 16 > this.#bytesMax) return;
    const before = this.#recent.get(hash);
    this.#recentBytes += size - (before === undefined ? 0 : sizeOf(before));
    this.#recent.set(hash, version);
    if (this.#recentBytes * 2 <= this.#bytesMax) return;
    this.#older = this.#recent;
    this.#recent = new Map();
    this.#recentBytes = 0;
  }
}

function sizeOf({ key, value }: Version): number {
  return VERSION_BYTES + key.length + (value?.length ?? 0);
}

/** Returns the 32-bit FNV-1a hash of a key. */
function hashOf(key: Uint8Array): number {
  let hash = 0x811c9dc5 | 0;
  for (let i = 0; i < key.length; i++) hash = Math.imul(hash ^ key[i], 0x01000193);
  return hash;
}
