/**
 * Reads the buckets of a bbolt database, holding one page per tree level in memory. It walks the
 * trees and never scans the file, because free pages keep their old contents.
 *
 * @module
 */

import { Buffer } from "node:buffer";
import { fstatSync } from "node:fs";
import { BackupError } from "../../../api/backup.ts";
import { readInto } from "../../../api/internal.ts";
import {
  BUCKET_BYTES,
  BUCKET_FLAG,
  ELEMENT_BYTES,
  HEADER_BYTES,
  MAGIC,
  META,
  metaChecksum,
  PageType,
  VERSION,
} from "./bolt_format.ts";

/** Maximum tree depth. A deeper tree indicates corruption. */
const DEPTH_MAX = 64;

/** A key and its value. Both are valid only until the next entry is requested. */
export interface BoltEntry {
  readonly key: Buffer;
  readonly value: Buffer;
  readonly isBucket: boolean;
}

/** State of one iteration over a tree. */
interface Walk {
  readonly isReverse: boolean;
  /** A reusable page buffer for each level. */
  readonly buffers: Buffer[];
  /** Number of pages that the tree may still visit. Exceeding it reveals a cycle. */
  pagesLeft: number;
}

/** Returns whether the first bytes of a file are those of a bbolt database. */
export function isBolt(head: Buffer): boolean {
  return head.length >= META.version && head.readUInt32LE(META.magic) === MAGIC;
}

/** An open database. Every method throws `BackupError` if it finds corruption. */
export class BoltReader {
  /** Bytes read so far. */
  bytesRead = 0;
  readonly #file: number;
  readonly path: string;
  readonly #pageBytes: number;
  readonly #pageCount: number;
  readonly #buckets = new Map<string, Buffer>();

  /** @param file Descriptor of the file at `path`, which has `size` bytes. */
  constructor(file: number, path: string, size: number) {
    this.#file = file;
    this.path = path;
    const first = this.#meta(0);
    this.#pageBytes = first.readUInt32LE(META.pageBytes);
    if (this.#pageBytes < 512) throw this.corrupt(`its page size is ${this.#pageBytes}`);
    // bbolt falls back to the older meta page, but that would silently drop a transaction.
    const second = this.#meta(this.#pageBytes);
    const isNewer = numberAt(second, META.transaction) > numberAt(first, META.transaction);
    const meta = isNewer ? second : first;
    this.#pageCount = numberAt(meta, META.pageCount);
    if (this.#pageCount * this.#pageBytes > size) throw this.#truncated(size);
    for (const { key, value, isBucket } of this.#tree(meta.subarray(META.root), false)) {
      if (!isBucket || value.length < BUCKET_BYTES) throw this.corrupt("a bucket is malformed");
      this.#buckets.set(key.toString(), Buffer.from(value));
    }
  }

  /** Returns whether the bucket exists. */
  has(bucket: string): boolean {
    return this.#buckets.has(bucket);
  }

  /** Iterates over a bucket in key order. A missing bucket is empty. */
  *entries(bucket: string, isReverse = false): Generator<BoltEntry> {
    const header = this.#buckets.get(bucket);
    if (header === undefined) return;
    let previous: Buffer | undefined;
    for (const entry of this.#tree(header, isReverse)) {
      if (
        entry.isBucket || previous?.compare(entry.key) === (isReverse ? -1 : 1) ||
        previous?.equals(entry.key)
      ) {
        throw this.corrupt(`bucket "${bucket}" has a nested bucket or unsorted keys`);
      }
      if (previous?.length === entry.key.length) previous.set(entry.key);
      else previous = Buffer.from(entry.key);
      yield entry;
    }
  }

  /** Creates the error for corruption in this file. */
  corrupt(problem: string, cause?: unknown): BackupError {
    const message =
      `cannot read ${this.path}: the file is corrupt (${problem}); use another snapshot`;
    return new BackupError("BACKUP", message, { cause });
  }

  #truncated(size: number): BackupError {
    const message =
      `cannot read ${this.path}: the file is truncated at ${size} bytes; copy it again`;
    return new BackupError("BACKUP", message);
  }

  #meta(position: number): Buffer {
    const page = this.#read(Buffer.alloc(META.end), position);
    const isValid = isBolt(page) && page.readUInt32LE(META.version) === VERSION &&
      page.readBigUInt64LE(META.checksum) === metaChecksum(page);
    if (!isValid) throw this.corrupt("a meta page is invalid");
    return page;
  }

  #tree(bucket: Buffer, isReverse: boolean): Generator<BoltEntry> {
    const walk: Walk = { isReverse, buffers: [], pagesLeft: this.#pageCount };
    const root = numberAt(bucket, 0);
    return this.#walk(
      root === 0 ? bucket.subarray(BUCKET_BYTES) : this.#page(root, 0, walk),
      0,
      walk,
    );
  }

  *#walk(page: Buffer, depth: number, walk: Walk): Generator<BoltEntry> {
    const type = page.length < HEADER_BYTES ? 0 : page.readUInt16LE(8);
    const count = type === 0 ? 0 : page.readUInt16LE(10);
    const isKnown = type === PageType.leaf || type === PageType.branch && count > 0;
    if (!isKnown || HEADER_BYTES + count * ELEMENT_BYTES > page.length) {
      throw this.corrupt("a page header is invalid");
    }
    for (let number = 0; number < count; number++) {
      const at = HEADER_BYTES + (walk.isReverse ? count - 1 - number : number) * ELEMENT_BYTES;
      if (type === PageType.leaf) yield this.#leafEntry(page, at);
      else yield* this.#walk(this.#page(numberAt(page, at + 8), depth + 1, walk), depth + 1, walk);
    }
  }

  #leafEntry(page: Buffer, at: number): BoltEntry {
    const keyStart = at + page.readUInt32LE(at + 4);
    const keyEnd = keyStart + page.readUInt32LE(at + 8);
    const end = keyEnd + page.readUInt32LE(at + 12);
    if (end > page.length) throw this.corrupt("an entry extends beyond its page");
    return {
      key: page.subarray(keyStart, keyEnd),
      value: page.subarray(keyEnd, end),
      isBucket: (page.readUInt32LE(at) & BUCKET_FLAG) !== 0,
    };
  }

  /** Reads a page with its overflow pages into the buffer of its level. */
  #page(id: number, depth: number, walk: Walk): Buffer {
    const pageBytes = this.#pageBytes;
    if (id >= this.#pageCount || depth > DEPTH_MAX || walk.pagesLeft <= 0) {
      throw this.corrupt(`the reference to page ${id} is invalid`);
    }
    let buffer = walk.buffers[depth] ??= Buffer.alloc(pageBytes);
    const first = this.#read(buffer.subarray(0, pageBytes), id * pageBytes);
    const pages = 1 + first.readUInt32LE(12);
    if (numberAt(first, 0) !== id || id + pages > this.#pageCount) {
      throw this.corrupt(`the header of page ${id} is invalid`);
    }
    walk.pagesLeft -= pages;
    if (pages === 1) return first;
    const bytes = pages * pageBytes;
    if (buffer.length < bytes) buffer = walk.buffers[depth] = Buffer.concat([first], bytes);
    this.#read(buffer.subarray(pageBytes, bytes), (id + 1) * pageBytes);
    return buffer.subarray(0, bytes);
  }

  #read(buffer: Buffer, position: number): Buffer {
    const { length } = readInto(this.#file, buffer, position);
    if (length < buffer.length) throw this.#truncated(fstatSync(this.#file).size);
    this.bytesRead += buffer.length;
    return buffer;
  }
}

function numberAt(bytes: Buffer, offset: number): number {
  return Number(bytes.readBigUInt64LE(offset));
}
