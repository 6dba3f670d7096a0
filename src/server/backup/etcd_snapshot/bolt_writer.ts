/**
 * Writes a new bbolt database from sorted entries. Each tree is built bottom-up, with one page per
 * level in memory. The file has no freelist, like etcd's own.
 *
 * @module
 */

import { Buffer } from "node:buffer";
import { writeSync } from "node:fs";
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

const PAGE_BYTES = 4096;

/** Minimum number of elements in a branch page, which bbolt relies on when it rebalances. */
const CHILDREN_MIN = 2;

const NO_VALUE = new Uint8Array();

/** An entry of a leaf page, or the first key and ID of a branch page's child. */
interface Element {
  readonly key: Uint8Array;
  readonly value: Uint8Array;
  readonly child?: number;
}

/** Writes the elements as a page and returns its ID. */
type WritePage = (type: number, elements: readonly Element[]) => number;

/** A database that is being written. File system errors propagate. */
export class BoltWriter {
  readonly #file: number;
  readonly #buckets = new Map<string, TreeWriter>();
  #pageCount = 2;

  /** @param file Descriptor of an empty file. */
  constructor(file: number) {
    this.#file = file;
  }

  /** Creates a bucket with an ASCII name. */
  bucket(name: string): TreeWriter {
    const tree = new TreeWriter((type, elements) => this.#page(type, elements, 0));
    this.#buckets.set(name, tree);
    return tree;
  }

  /** Completes the database, without syncing it, and returns its size in bytes. */
  finish(): number {
    const root = new TreeWriter((type, elements) => this.#page(type, elements, BUCKET_FLAG));
    for (const name of [...this.#buckets.keys()].sort()) {
      const header = Buffer.alloc(BUCKET_BYTES);
      header.writeBigUInt64LE(BigInt(this.#buckets.get(name)!.finish()));
      root.add(Buffer.from(name), header);
    }
    const rootId = root.finish();
    for (const id of [0, 1]) {
      const page = newPage(id, PageType.meta, 0, META.end);
      page.writeUInt32LE(MAGIC, META.magic);
      page.writeUInt32LE(VERSION, META.version);
      page.writeUInt32LE(PAGE_BYTES, META.pageBytes);
      page.writeBigUInt64LE(BigInt(rootId), META.root);
      page.writeBigInt64LE(-1n, META.freelist);
      page.writeBigUInt64LE(BigInt(this.#pageCount), META.pageCount);
      page.writeBigUInt64LE(BigInt(id), META.transaction);
      page.writeBigUInt64LE(metaChecksum(page), META.checksum);
      this.#write(id, page);
    }
    return this.#pageCount * PAGE_BYTES;
  }

  #page(type: number, elements: readonly Element[], leafFlags: number): number {
    const id = this.#pageCount;
    const page = newPage(id, type, elements.length, sizeOf(elements));
    let data = HEADER_BYTES + elements.length * ELEMENT_BYTES;
    for (const [number, { key, value, child }] of elements.entries()) {
      const at = HEADER_BYTES + number * ELEMENT_BYTES;
      const fields = child === undefined
        ? [leafFlags, data - at, key.length, value.length]
        : [data - at, key.length, child % 2 ** 32, Math.floor(child / 2 ** 32)];
      fields.forEach((field, index) => page.writeUInt32LE(field, at + 4 * index));
      page.set(key, data);
      page.set(value, data + key.length);
      data += key.length + value.length;
    }
    this.#write(id, page);
    this.#pageCount += page.length / PAGE_BYTES;
    return id;
  }

  #write(id: number, page: Buffer): void {
    for (let done = 0; done < page.length;) {
      done += writeSync(this.#file, page, done, page.length - done, id * PAGE_BYTES + done);
    }
  }
}

/** The tree of one bucket. */
export class TreeWriter {
  readonly #writePage: WritePage;
  /** Unwritten elements of each level, leaves first. */
  readonly #levels: Element[][] = [[]];

  constructor(writePage: WritePage) {
    this.#writePage = writePage;
  }

  /** Adds an entry whose key is greater than all previous keys. Takes ownership of the bytes. */
  add(key: Uint8Array, value: Uint8Array): void {
    const [leaf] = this.#levels;
    const bytes = sizeOf(leaf);
    const added = ELEMENT_BYTES + key.length + value.length;
    // Leaves that hold at least two entries and fill their last overflow page waste less space.
    if (leaf.length >= 2 && bytes + added > roundUp(bytes)) this.#flush(0, leaf.length);
    leaf.push({ key, value });
  }

  /** Writes the remaining pages and returns the ID of the root. */
  finish(): number {
    const levels = this.#levels;
    for (let level = 0;; level++) {
      this.#flush(level, levels[level].length);
      if (level + 2 === levels.length && levels[level + 1].length === 1) {
        return levels[level + 1][0].child!;
      }
    }
  }

  /** Writes the first `count` elements of a level as a page, and adds it to the level above. */
  #flush(level: number, count: number): void {
    const elements = this.#levels[level].splice(0, count);
    const child = this.#writePage(level === 0 ? PageType.leaf : PageType.branch, elements);
    const parent = this.#levels[level + 1] ??= [];
    parent.push({ key: elements[0]?.key ?? NO_VALUE, value: NO_VALUE, child });
    // Retain some children, so that the level's last page reaches the minimum element count.
    if (parent.length >= 2 * CHILDREN_MIN && sizeOf(parent) > PAGE_BYTES) {
      this.#flush(level + 1, parent.length - CHILDREN_MIN);
    }
  }
}

function sizeOf(elements: readonly Element[]): number {
  let bytes = HEADER_BYTES;
  for (const { key, value } of elements) bytes += ELEMENT_BYTES + key.length + value.length;
  return bytes;
}

function roundUp(bytes: number): number {
  return Math.ceil(bytes / PAGE_BYTES) * PAGE_BYTES;
}

function newPage(id: number, type: number, count: number, bytes: number): Buffer {
  const page = Buffer.alloc(roundUp(bytes));
  page.writeBigUInt64LE(BigInt(id));
  page.writeUInt16LE(type, 8);
  page.writeUInt16LE(count, 10);
  page.writeUInt32LE(page.length / PAGE_BYTES - 1, 12);
  return page;
}
