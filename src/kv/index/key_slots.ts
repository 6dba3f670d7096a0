/**
 * Storage for the keys of the index, outside the JavaScript heap.
 *
 * @module
 */

import { Buffer } from "node:buffer";
import { slabAllocator } from "../../base/slab_allocator.ts";
import { NO_BYTES } from "../model/types.ts";

/** Identifies a stored key. Never 0. */
export type KeyId = number;

/** The 32-bit fields of a slot. In a free slot, `HEAD` links to the next free slot. */
const [ARENA, OFFSET, LENGTH, HEAD] = [0, 1, 2, 3];
const FIELDS = 4;
const PAGE_SHIFT = 10;
const PAGE_MASK = (1 << PAGE_SHIFT) - 1;

const ARENA_BYTES = 128 * 1024;

/** Length above which a key has an arena of its own. */
const SHARED_BYTES_MAX = 16 * 1024;

/** Length above which native comparing and copying are faster than a loop. */
const LOOP_BYTES_MAX = 128;

/** Memory of a key apart from its bytes: its slot, and its share of a block of the key order. */
const KEY_OVERHEAD_BYTES = 4 * FIELDS + 8;

/** Rounds a key length up to its size class, wasting at most 15 bytes or an eighth. */
function capacityOf(length: number): number {
  if (length > SHARED_BYTES_MAX) return Infinity;
  const unit = Math.max(16, 1 << Math.max(0, 28 - Math.clz32(length)));
  return Math.ceil(length / unit) * unit;
}

/** Keys in byte arenas. A freed slot keeps its space, for the next key of its size class. */
export class KeySlots {
  /** Number of stored keys. */
  count = 0;
  /** Memory that the stored keys use, in bytes. */
  bytes = 0;
  readonly #pages: Uint32Array[] = [];
  readonly #arenas: Uint8Array[] = [];
  /** First free slot of each size class. */
  readonly #free = new Map<number, KeyId>();
  readonly #allocate = slabAllocator();
  #lastId = 0;
  /** The arena that is being filled, and its used bytes. */
  #arena = 0;
  #arenaBytes = ARENA_BYTES;

  /** Stores a copy of a key, without a head. */
  add(key: Uint8Array): KeyId {
    const capacity = capacityOf(key.length);
    let id = this.#free.get(capacity) ?? 0;
    if (id === 0) id = this.#create(capacity);
    else this.#free.set(capacity, this.head(id));
    const arena = this.#get(id, ARENA);
    if (capacity === Infinity) this.#arenas[arena] = new Uint8Array(key.length);
    this.#arenas[arena].set(key, this.#get(id, OFFSET));
    this.#set(id, LENGTH, key.length);
    this.setHead(id, 0);
    this.count++;
    this.bytes += KEY_OVERHEAD_BYTES + key.length;
    return id;
  }

  /** Frees a key. Its ID may be reused. */
  remove(id: KeyId): void {
    const capacity = capacityOf(this.length(id));
    if (capacity === Infinity) this.#arenas[this.#get(id, ARENA)] = NO_BYTES;
    this.setHead(id, this.#free.get(capacity) ?? 0);
    this.#free.set(capacity, id);
    this.count--;
    this.bytes -= KEY_OVERHEAD_BYTES + this.length(id);
  }

  /** Returns the ID of the key's latest version. */
  head(id: KeyId): number {
    return this.#get(id, HEAD);
  }

  setHead(id: KeyId, version: number): void {
    this.#set(id, HEAD, version);
  }

  length(id: KeyId): number {
    return this.#get(id, LENGTH);
  }

  /** Returns the key's bytes without copying. They are valid only until the key is removed. */
  view(id: KeyId): Uint8Array {
    const offset = this.#get(id, OFFSET);
    return this.#arenas[this.#get(id, ARENA)].subarray(offset, offset + this.length(id));
  }

  /** Returns a copy of the key. */
  copy(id: KeyId): Uint8Array {
    const key = this.#allocate(this.length(id));
    key.set(this.view(id));
    return key;
  }

  /** Returns a negative number, 0 or a positive number as the stored key sorts against `key`. */
  compare(id: KeyId, key: Uint8Array): number {
    const page = this.#pages[id >>> PAGE_SHIFT];
    const at = (id & PAGE_MASK) * FIELDS;
    const shared = Math.min(page[at + LENGTH], key.length);
    if (shared > LOOP_BYTES_MAX) return Buffer.compare(this.view(id), key);
    const arena = this.#arenas[page[at + ARENA]];
    const offset = page[at + OFFSET];
    for (let i = 0; i < shared; i++) {
      const difference = arena[offset + i] - key[i];
      if (difference !== 0) return difference;
    }
    return page[at + LENGTH] - key.length;
  }

  #create(capacity: number): KeyId {
    const id = ++this.#lastId;
    this.#pages[id >>> PAGE_SHIFT] ??= new Uint32Array(FIELDS << PAGE_SHIFT);
    if (capacity === Infinity) {
      this.#set(id, ARENA, this.#arenas.push(NO_BYTES) - 1);
      return id;
    }
    if (this.#arenaBytes + capacity > ARENA_BYTES) {
      this.#arena = this.#arenas.push(new Uint8Array(ARENA_BYTES)) - 1;
      this.#arenaBytes = 0;
    }
    this.#set(id, ARENA, this.#arena);
    this.#set(id, OFFSET, this.#arenaBytes);
    this.#arenaBytes += capacity;
    return id;
  }

  #get(id: KeyId, field: number): number {
    return this.#pages[id >>> PAGE_SHIFT][(id & PAGE_MASK) * FIELDS + field];
  }

  #set(id: KeyId, field: number, value: number): void {
    this.#pages[id >>> PAGE_SHIFT][(id & PAGE_MASK) * FIELDS + field] = value;
  }
}
