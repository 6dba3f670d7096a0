/**
 * Collects the keys of a store at startup, and sorts them once. Inserting each key in order would
 * take a binary search, whose cache misses cost more than reading and verifying the row.
 *
 * @module
 */

import { randomInt } from "node:crypto";
import { endianness } from "node:os";
import type { KeyId, KeySlots } from "./key_slots.ts";

/** The radix sort leaves a group to a comparison sort below this size, or beyond this key offset. */
const RADIX_KEYS_MIN = 4;
const RADIX_BYTES_MAX = 256;

/** Offsets of the 32-bit halves of a 64-bit integer. */
const [LOW, HIGH] = endianness() === "LE" ? [0, 1] : [1, 0];

/** A hash set of the keys in a `KeySlots`. */
export class KeyLoader {
  readonly #keys: KeySlots;
  /** Random, so that clients cannot choose colliding keys. No result depends on it. */
  readonly #seed = randomInt(2 ** 31);
  /** Pairs of a key's ID and its hash, with linear probing. At most three quarters are in use. */
  #table = new Uint32Array(2 * 64);

  /** @param keys Must be empty. */
  constructor(keys: KeySlots) {
    this.#keys = keys;
  }

  /** Returns the ID of a key, which is stored if it is new. */
  intern(key: Uint8Array): KeyId {
    if (8 * this.#keys.count >= 3 * this.#table.length) this.#grow();
    let hash = this.#seed;
    for (let i = 0; i < key.length; i++) {
      hash = Math.imul(hash ^ key[i], 0x9e3779b1);
      hash ^= hash >>> 15;
    }
    hash >>>= 0;
    const table = this.#table;
    let at = (2 * hash) & (table.length - 1);
    for (; table[at] !== 0; at = (at + 2) & (table.length - 1)) {
      if (table[at + 1] === hash && this.#keys.compare(table[at], key) === 0) return table[at];
    }
    table[at + 1] = hash;
    return table[at] = this.#keys.add(key);
  }

  #grow(): void {
    const old = this.#table;
    const table = this.#table = new Uint32Array(2 * old.length);
    for (let from = 0; from < old.length; from += 2) {
      if (old[from] === 0) continue;
      let at = (2 * old[from + 1]) & (table.length - 1);
      while (table[at] !== 0) at = (at + 2) & (table.length - 1);
      table[at] = old[from];
      table[at + 1] = old[from + 1];
    }
  }

  /** Returns all IDs in key order. */
  sorted(): Uint32Array {
    const ids = new Uint32Array(this.#keys.count).map((_, at) => at + 1);
    const pairs = new BigUint64Array(ids.length);
    const halves = new Uint32Array(pairs.buffer);
    const keys = this.#keys;
    // An MSD radix sort. Each pass sorts a group by four bytes, paired with the ID in one integer.
    const sort = (first: number, end: number, offset: number): void => {
      if (end - first < RADIX_KEYS_MIN || offset === RADIX_BYTES_MAX) {
        return void ids.subarray(first, end).sort((a, b) => keys.compare(a, keys.view(b)));
      }
      for (let at = first; at < end; at++) {
        halves[2 * at + HIGH] = keys.word(ids[at], offset);
        halves[2 * at + LOW] = ids[at];
      }
      pairs.subarray(first, end).sort();
      for (let at = first, group = first; at < end; at++) {
        ids[at] = halves[2 * at + LOW];
        if (at + 1 < end && halves[2 * (at + 1) + HIGH] === halves[2 * at + HIGH]) continue;
        if (at > group) sort(group, at + 1, offset + 4);
        group = at + 1;
      }
    };
    sort(0, ids.length, 0);
    return ids;
  }
}
