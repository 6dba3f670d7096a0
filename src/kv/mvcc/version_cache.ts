/**
 * The newest versions of the keys that were used last, in memory. A put needs to know the version
 * before, and a read of one key is answered with the newest: without this a put costs a third more,
 * and a read ten times as much.
 *
 * Two generations of maps approximate LRU. lru-cache 11.6.6 costs about 1.5 times as much per put,
 * and its deletes are not always constant time.
 *
 * @module
 */

import { compareBytes } from "../model/key_range.ts";
import type { Version } from "./version_rows.ts";

/** What a version takes besides its value, about, in bytes. */
const VERSION_BYTES = 512;

/** Versions of a limited size together. They are found by a hash: of two keys that share one, one is kept. */
export class NewestVersions {
  readonly #bytesMax: number;
  /** Those that were used since `#older` was all there was. */
  #recent = new Map<number, Version>();
  #older = new Map<number, Version>();
  #recentBytes = 0;

  /** @param bytesMax the most that all of them take, about. */
  constructor(bytesMax: number) {
    this.#bytesMax = bytesMax;
  }

  /** The version that was kept of a key, if any. */
  get(key: Uint8Array): Version | undefined {
    const hash = hashOf(key);
    const recent = this.#recent.get(hash);
    const found = recent ?? this.#older.get(hash);
    if (found === undefined || compareBytes(found.key, key) !== 0) return undefined;
    if (recent === undefined) this.#keep(hash, found);
    return found;
  }

  /** Keeps the newest version of a key instead of the one before, unless its value is long. */
  set(version: Version): void {
    this.#keep(hashOf(version.key), version);
  }

  /** Forgets what was kept of a key. */
  delete(key: Uint8Array): void {
    const hash = hashOf(key);
    const found = this.#recent.get(hash);
    if (found !== undefined) this.#recentBytes -= sizeOf(found);
    this.#recent.delete(hash);
    this.#older.delete(hash);
  }

  #keep(hash: number, version: Version): void {
    const size = sizeOf(version);
    // One long value must not drive out all others.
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

/** FNV-1a. */
function hashOf(key: Uint8Array): number {
  let hash = 0x811c9dc5 | 0;
  for (let i = 0; i < key.length; i++) hash = Math.imul(hash ^ key[i], 0x01000193);
  return hash;
}
