/**
 * Reads in pieces: a large one must not keep others from the event loop. Each piece takes some
 * milliseconds at most, and all of them show the state as of the first.
 *
 * @module
 */

import { KvReadError } from "../model/errors.ts";
import { type KeyRange, successor } from "../model/key_range.ts";
import type { Version } from "./version_rows.ts";
import type { VersionTable } from "./version_table.ts";

/** A read under way: each `next()` reads a piece, the last one returns the result. */
export type Reading<Result> = Generator<undefined, Result, undefined>;

/** Reads all of it at once. */
export function readAll<Result>(reading: Reading<Result>): Result {
  for (;;) {
    const piece = reading.next();
    if (piece.done === true) return piece.value;
  }
}

/** Rows that are read at a time. */
const PAGE_ROWS = 256;

/** Bytes of values after which a piece ends. */
const PIECE_BYTES = 256 * 1024;

/** The versions of a range of keys as of a row of `history`, page by page; deleted keys are left out. */
export class RangeCursor {
  readonly #versions: VersionTable;
  readonly #last: number;
  readonly #withValues: boolean;
  readonly #pageRows: number;
  #rest: KeyRange | undefined;
  #rows: readonly Version[] = [];
  #next = 0;

  /** @param wanted how many versions are needed at most, as far as that is known. */
  constructor(
    versions: VersionTable,
    range: KeyRange,
    last: number,
    withValues: boolean,
    wanted: number = PAGE_ROWS,
  ) {
    this.#versions = versions;
    this.#rest = range;
    this.#last = last;
    this.#withValues = withValues;
    this.#pageRows = Math.min(wanted, PAGE_ROWS);
  }

  /** Whether all of the range was read. */
  get isDone(): boolean {
    return this.#rest === undefined && this.#next === this.#rows.length;
  }

  /** Reads a piece. */
  read(): Version[] {
    if (this.#next === this.#rows.length) this.#readPage();
    const found: Version[] = [];
    let bytes = 0;
    while (this.#next < this.#rows.length && bytes < PIECE_BYTES) {
      const version = this.#versions.versionAt(this.#rows[this.#next++], this.#last);
      if (version === undefined || version.version === 0) continue;
      // A lease is checked with the value.
      if (this.#withValues || version.lease !== null) this.#versions.loadValue(version);
      if (!this.#withValues) version.value = undefined;
      bytes += version.value?.length ?? 0;
      found.push(version);
    }
    return found;
  }

  #readPage(): void {
    const range = this.#rest;
    if (range === undefined) return;
    const rows = this.#versions.newestOf(range, this.#last, this.#pageRows, this.#withValues);
    this.#rows = rows;
    this.#next = 0;
    this.#rest = rows.length < this.#pageRows
      ? undefined
      : { key: successor(rows[rows.length - 1].key), end: range.end };
  }
}

/** How many keys of a range exist as of a row of `history`. */
export function* countKeys(
  versions: VersionTable,
  range: KeyRange,
  last: number,
): Reading<number> {
  let count = 0;
  for (let rest = range;;) {
    const page = versions.countPage(rest, last);
    count += page.newer === 0 ? page.existing : yield* countOneByOne(versions, page.range, last);
    if (page.next === undefined) return count;
    rest = { key: page.next, end: range.end };
    yield;
  }
}

function* countOneByOne(versions: VersionTable, range: KeyRange, last: number): Reading<number> {
  let count = 0;
  const cursor = new RangeCursor(versions, range, last, false);
  while (!cursor.isDone) {
    count += cursor.read().length;
    yield;
  }
  return count;
}

/** What a pair takes in a response beside its key and value, in bytes. */
const PAIR_BYTES = 32;

/** The bytes that a version takes in a response, its value where that was read. */
export function responseBytes({ key, value }: Version): number {
  return PAIR_BYTES + key.length + (value?.length ?? 0);
}

/** Counts the bytes of a response. */
export class ResponseSize {
  readonly #max: number;
  #bytes = 0;

  /** @param max how many there may be. */
  constructor(max: number = Infinity) {
    this.#max = max;
  }

  /** Adds the bytes of pairs, or takes them back. @throws KvReadError when there are too many */
  add(bytes: number): void {
    this.#bytes += bytes;
    if (this.#bytes > this.#max) {
      throw new KvReadError("KV_RESPONSE_TOO_LARGE", this.#bytes, this.#max);
    }
  }
}
