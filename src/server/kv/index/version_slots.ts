/**
 * Storage for the metadata of key versions, outside the JavaScript heap.
 *
 * Each version links to the preceding version of its key and to an earlier one. These jump pointers
 * follow Myers, "An applicative random-access stack" (1983), and reach any version in O(log n)
 * steps. Removing a version leaves the links to it in place. They are recognized as dangling
 * because a free or reused slot has a higher sequence number than the version that links to it.
 *
 * @module
 */

import { type KeyValue, NO_LEASE } from "../model/types.ts";
import type { KeyId } from "./key_slots.ts";

/** Identifies a stored version until it is removed. 0 stands for no version. */
export type VersionId = number;

/** Reference to a `history` row, with the fields needed to read and verify it. */
export interface RowRef {
  readonly sequence: number;
  /** Length of the row's record. */
  readonly recordBytes: number;
  readonly checksum: number;
}

/** The 64-bit fields of a slot. */
const [SEQUENCE, REVISION, CREATE_REVISION, VERSION, LEASE] = [0, 1, 2, 3, 4];
/** The 32-bit fields that follow. `RANK` k means that the jump spans 2^k - 1 versions. */
const [KEY, PREVIOUS, NEXT, JUMP, RANK] = [10, 11, 12, 13, 14];
const [RECORD_BYTES, VALUE_BYTES, CHECKSUM] = [15, 16, 17];
const LONGS = 9;
const WORDS = 2 * LONGS;
const PAGE_SHIFT = 10;
const PAGE_MASK = (1 << PAGE_SHIFT) - 1;

/**
 * Memory per key version in bytes: its slot, and its entries in the write-order and lease lists.
 */
export const VERSION_BYTES: number = 8 * LONGS + 8;

/** Fixed-size slots for versions, linked into one chain per key. */
export class VersionSlots {
  /** Number of stored versions. */
  count = 0;
  /** Typed array views of the same memory pages. */
  readonly #numbers: Float64Array[] = [];
  readonly #longs: BigInt64Array[] = [];
  readonly #words: Uint32Array[] = [];
  #lastId = 0;
  /** First free slot. `NEXT` links to the others. */
  #free = 0;

  /**
   * Stores a version that supersedes its key's latest version, `head`. Its sequence number must be
   * the highest so far.
   */
  add(row: RowRef, pair: KeyValue, key: KeyId, head: VersionId): VersionId {
    const first = head === 0 ? 0 : this.#link(head, JUMP);
    const isPaired = first !== 0 && this.#word(first, RANK) === this.#word(head, RANK);
    const second = isPaired ? this.#link(first, JUMP) : 0;
    const id = this.#take();
    const page = id >>> PAGE_SHIFT;
    const numbers = this.#numbers[page];
    const at = (id & PAGE_MASK) * LONGS;
    numbers[at + SEQUENCE] = row.sequence;
    numbers[at + REVISION] = pair.modRevision;
    numbers[at + CREATE_REVISION] = pair.createRevision;
    numbers[at + VERSION] = pair.version;
    this.#longs[page][at + LEASE] = pair.lease;
    const words = this.#words[page];
    words[2 * at + KEY] = key;
    words[2 * at + PREVIOUS] = head;
    words[2 * at + NEXT] = 0;
    words[2 * at + JUMP] = second === 0 ? head : second;
    words[2 * at + RANK] = second === 0 ? 1 : this.#word(head, RANK) + 1;
    words[2 * at + RECORD_BYTES] = row.recordBytes;
    words[2 * at + VALUE_BYTES] = pair.value.length;
    words[2 * at + CHECKSUM] = row.checksum;
    if (head !== 0) this.#setNext(head, id);
    this.count++;
    return id;
  }

  /** Frees a version, which must be the oldest of its key. */
  remove(id: VersionId): void {
    this.#numbers[id >>> PAGE_SHIFT][(id & PAGE_MASK) * LONGS + SEQUENCE] = Infinity;
    this.#setNext(id, this.#free);
    this.#free = id;
    this.count--;
  }

  /** Walks back from a version to its key's latest version at or before row `last`, if any. */
  asOf(id: VersionId, last: number): VersionId {
    while (id !== 0 && this.sequence(id) > last) {
      const jump = this.#link(id, JUMP);
      id = jump !== 0 && this.sequence(jump) > last ? jump : this.previous(id);
    }
    return id;
  }

  /** Returns the preceding version of the same key, unless there is none or it was removed. */
  previous(id: VersionId): VersionId {
    return this.#link(id, PREVIOUS);
  }

  /** Returns the version that superseded this one, if any. */
  next(id: VersionId): VersionId {
    return this.#word(id, NEXT);
  }

  /** Whether `id` is a version and not a tombstone. */
  isLive(id: VersionId): boolean {
    return id !== 0 && this.version(id) > 0;
  }

  sequence(id: VersionId): number {
    return this.#number(id, SEQUENCE);
  }

  revision(id: VersionId): number {
    return this.#number(id, REVISION);
  }

  createRevision(id: VersionId): number {
    return this.#number(id, CREATE_REVISION);
  }

  version(id: VersionId): number {
    return this.#number(id, VERSION);
  }

  lease(id: VersionId): bigint {
    return this.hasLease(id)
      ? this.#longs[id >>> PAGE_SHIFT][(id & PAGE_MASK) * LONGS + LEASE]
      : NO_LEASE;
  }

  /** Whether the version has a lease. Unlike {@linkcode lease}, never allocates. */
  hasLease(id: VersionId): boolean {
    return (this.#word(id, 2 * LEASE) | this.#word(id, 2 * LEASE + 1)) !== 0;
  }

  key(id: VersionId): KeyId {
    return this.#word(id, KEY);
  }

  recordBytes(id: VersionId): number {
    return this.#word(id, RECORD_BYTES);
  }

  valueBytes(id: VersionId): number {
    return this.#word(id, VALUE_BYTES);
  }

  checksum(id: VersionId): number {
    return this.#word(id, CHECKSUM);
  }

  row(id: VersionId): RowRef {
    return {
      sequence: this.sequence(id),
      recordBytes: this.recordBytes(id),
      checksum: this.checksum(id),
    };
  }

  #link(id: VersionId, field: number): VersionId {
    const target = this.#word(id, field);
    return target !== 0 && this.sequence(target) < this.sequence(id) ? target : 0;
  }

  #take(): VersionId {
    const free = this.#free;
    if (free !== 0) {
      this.#free = this.next(free);
      return free;
    }
    if ((this.#lastId + 1) >>> PAGE_SHIFT === this.#words.length) {
      const page = new ArrayBuffer(8 * LONGS << PAGE_SHIFT);
      this.#numbers.push(new Float64Array(page));
      this.#longs.push(new BigInt64Array(page));
      this.#words.push(new Uint32Array(page));
    }
    return ++this.#lastId;
  }

  #number(id: VersionId, field: number): number {
    return this.#numbers[id >>> PAGE_SHIFT][(id & PAGE_MASK) * LONGS + field];
  }

  #word(id: VersionId, field: number): number {
    return this.#words[id >>> PAGE_SHIFT][(id & PAGE_MASK) * WORDS + field];
  }

  #setNext(id: VersionId, next: VersionId): void {
    this.#words[id >>> PAGE_SHIFT][(id & PAGE_MASK) * WORDS + NEXT] = next;
  }
}
