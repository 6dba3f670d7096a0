/**
 * Storage for the keys of the index, outside the JavaScript heap.
 *
 * @module
 */

import { Buffer } from "node:buffer";
import { slabAllocator } from "../../../api/internal.ts";
import { NO_BYTES } from "../model/types.ts";

/** Identifies a stored key. IDs count up from 1, except that those of removed keys are reused. */
export type KeyId = number;

/** The 32-bit fields of a slot. In a free slot, `HEAD` links to the next free slot. */
const [ARENA, OFFSET, LENGTH, HEAD] = [0, 1, 2, 3];
const FIELDS = 4;
const PAGE_SHIFT = 10;
const PAGE_MASK = (1 << PAGE_SHIFT) - 1;

const ARENA_BYTES = 128 * 1024;

/** Key length above which a key gets a dedicated buffer (arena). */
const SHARED_BYTES_MAX = 16 * 1024;

/** Number of equal bytes after which a native comparison is faster than the loop. */
const LOOP_BYTES_MAX = 128;

/** Memory overhead per key in bytes: its slot, and its entry in the sorted key list. */
const KEY_OVERHEAD_BYTES = 4 * FIELDS + 8;

/** Size of the ID that a shared arena stores with each key. */
const ID_BYTES = 4;

/** The contents of a shared arena. Keys fill it from the start, and their IDs from the end. */
interface Usage {
  /** End of the last key. */
  end: number;
  /** Number of IDs, including those of removed keys. */
  ids: number;
  /** Space of the keys that have not been removed, including their IDs. */
  liveBytes: number;
}

/**
 * Stores keys in large buffers (arenas). An arena that falls below half full is released after its
 * keys have been moved, which bounds fragmentation for any key lengths.
 */
export class KeySlots {
  /** Number of stored keys. */
  count = 0;
  /** Memory that the stored keys use, in bytes. */
  bytes = 0;
  readonly #pages: Uint32Array[] = [];
  /** Arena 0 is a placeholder: free slots refer to it, and it holds no keys. */
  readonly #arenas: Uint8Array[] = [NO_BYTES];
  readonly #usages: Usage[] = [{ end: ARENA_BYTES, ids: 0, liveBytes: ARENA_BYTES }];
  readonly #freeArenas: number[] = [];
  readonly #allocate = slabAllocator();
  #lastId = 0;
  /** First free slot. */
  #free = 0;
  /** The shared arena that is being filled, and a 32-bit view of it. */
  #arena = 0;
  #arenaWords = new Uint32Array();

  /** Stores a copy of a key that has no version yet. */
  add(key: Uint8Array): KeyId {
    const id = this.#free || ++this.#lastId;
    this.#pages[id >>> PAGE_SHIFT] ??= new Uint32Array(FIELDS << PAGE_SHIFT);
    this.#free = this.head(id);
    this.setHead(id, 0);
    this.#set(id, LENGTH, key.length);
    if (key.length <= SHARED_BYTES_MAX) this.#place(id, key);
    else {
      this.#set(id, ARENA, this.#addArena(new Uint8Array(key)));
      this.#set(id, OFFSET, 0);
    }
    this.count++;
    this.bytes += KEY_OVERHEAD_BYTES + key.length;
    return id;
  }

  /** Frees a key. Its ID may be reused. */
  remove(id: KeyId): void {
    const [arena, length] = [this.#get(id, ARENA), this.length(id)];
    this.#set(id, ARENA, 0);
    this.setHead(id, this.#free);
    this.#free = id;
    this.count--;
    this.bytes -= KEY_OVERHEAD_BYTES + length;
    if (length > SHARED_BYTES_MAX) return this.#releaseArena(arena);
    this.#usages[arena].liveBytes -= length + ID_BYTES;
    if (arena !== this.#arena) this.#releaseIfSparse(arena);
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

  /** Returns the key's bytes without copying. The view retains the key's whole arena. */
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

  /** Compares a stored key with `key`. The result is negative if the stored key sorts first. */
  compare(id: KeyId, key: Uint8Array): number {
    const page = this.#pages[id >>> PAGE_SHIFT];
    const at = (id & PAGE_MASK) * FIELDS;
    const shared = Math.min(page[at + LENGTH], key.length);
    const arena = this.#arenas[page[at + ARENA]];
    const offset = page[at + OFFSET];
    for (let i = 0; i < shared; i++) {
      if (i === LOOP_BYTES_MAX) return Buffer.compare(this.view(id), key);
      const difference = arena[offset + i] - key[i];
      if (difference !== 0) return difference;
    }
    return page[at + LENGTH] - key.length;
  }

  /** Returns four bytes of a key as a big-endian integer. Bytes beyond its end count as 0. */
  word(id: KeyId, from: number): number {
    const arena = this.#arenas[this.#get(id, ARENA)];
    const offset = this.#get(id, OFFSET);
    const length = this.length(id);
    let word = 0;
    for (let i = from; i < from + 4; i++) word = word << 8 | (i < length ? arena[offset + i] : 0);
    return word >>> 0;
  }

  /** Copies a key into the shared arena that is being filled. */
  #place(id: KeyId, key: Uint8Array): void {
    let usage = this.#usages[this.#arena];
    while (usage.end + key.length + (usage.ids + 1) * ID_BYTES > ARENA_BYTES) {
      const full = this.#arena;
      this.#arenaWords = new Uint32Array(ARENA_BYTES / ID_BYTES);
      this.#arena = this.#addArena(new Uint8Array(this.#arenaWords.buffer));
      this.#usages[this.#arena] = { end: 0, ids: 0, liveBytes: 0 };
      this.#releaseIfSparse(full);
      usage = this.#usages[this.#arena];
    }
    this.#arenas[this.#arena].set(key, usage.end);
    this.#arenaWords[this.#arenaWords.length - ++usage.ids] = id;
    this.#set(id, ARENA, this.#arena);
    this.#set(id, OFFSET, usage.end);
    usage.end += key.length;
    usage.liveBytes += key.length + ID_BYTES;
  }

  /** Moves the keys out of a shared arena that is less than half full, and releases it. */
  #releaseIfSparse(arena: number): void {
    const { ids, liveBytes } = this.#usages[arena];
    if (2 * liveBytes >= ARENA_BYTES) return;
    for (const id of new Uint32Array(this.#arenas[arena].buffer, ARENA_BYTES - ids * ID_BYTES)) {
      if (this.#get(id, ARENA) === arena) this.#place(id, this.view(id));
    }
    this.#releaseArena(arena);
  }

  #addArena(bytes: Uint8Array): number {
    const arena = this.#freeArenas.pop() ?? this.#arenas.length;
    this.#arenas[arena] = bytes;
    return arena;
  }

  #releaseArena(arena: number): void {
    this.#arenas[arena] = NO_BYTES;
    this.#freeArenas.push(arena);
  }

  #get(id: KeyId, field: number): number {
    return this.#pages[id >>> PAGE_SHIFT][(id & PAGE_MASK) * FIELDS + field];
  }

  #set(id: KeyId, field: number, value: number): void {
    this.#pages[id >>> PAGE_SHIFT][(id & PAGE_MASK) * FIELDS + field] = value;
  }
}
