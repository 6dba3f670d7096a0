/**
 * Chunked range reads, which keep large requests from blocking the event loop. Each chunk takes at
 * most a few milliseconds, and all chunks observe the same state.
 *
 * @module
 */

import { KvReadError } from "../model/errors.ts";
import type { KeyRange } from "../model/key_range.ts";
import type { Version } from "./version_rows.ts";
import type { VersionTable } from "./version_table.ts";

/** An incremental read. Each `next()` reads one chunk, and the last call returns the result. */
export type IncrementalRead<Result> = Generator<undefined, Result, undefined>;

/** Runs an incremental read to completion synchronously. */
export function readAll<Result>(reading: IncrementalRead<Result>): Result {
  for (;;) {
    const step = reading.next();
    if (step.done === true) return step.value;
  }
}

/** Maximum rows per query. */
export const PAGE_ROWS = 256;

/** Total value size at which a chunk ends. */
const CHUNK_BYTES = 256 * 1024;

/** Pages through a key range as of a given `history` row, skipping deleted keys. */
export class RangeCursor {
  readonly #versions: VersionTable;
  readonly #last: number;
  readonly #withValues: boolean;
  #pageRows: number;
  #rest: KeyRange | undefined;
  #rows: readonly Version[] = [];
  #next = 0;

  /** @param wanted Maximum number of versions that the caller expects to need. */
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

  /** Whether the whole range has been read. */
  get isDone(): boolean {
    return this.#rest === undefined && this.#next === this.#rows.length;
  }

  /** Reads the next chunk. */
  read(): Version[] {
    if (this.#next === this.#rows.length) this.#readPage();
    const found: Version[] = [];
    let bytes = 0;
    const first = this.#next;
    while (this.#next < this.#rows.length && bytes < CHUNK_BYTES) {
      if (this.#next > first && this.#versions.meter.isSpent) break;
      const version = this.#versions.versionAt(this.#rows[this.#next++], this.#last);
      if (version === undefined || version.version === 0) continue;
      // The lease ID and value share a checksum, so verifying the lease requires the value.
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
    const page = this.#versions.newestOf(range, this.#last, this.#pageRows, this.#withValues);
    this.#rows = page.items;
    this.#next = 0;
    this.#rest = page.rest;
    // A caller that needs another page has met deleted keys, and more may follow.
    this.#pageRows = Math.min(2 * this.#pageRows, PAGE_ROWS);
  }
}

/** Counts the keys in a range as of `history` row `last`. */
export function* countKeys(
  versions: VersionTable,
  range: KeyRange,
  last: number,
): IncrementalRead<number> {
  let count = 0;
  for (let rest = range;;) {
    const page = versions.countPage(rest, last);
    count += page.newer === 0 ? page.existing : yield* countOneByOne(versions, page.range, last);
    if (page.rest === undefined) return count;
    rest = page.rest;
    yield;
  }
}

function* countOneByOne(
  versions: VersionTable,
  range: KeyRange,
  last: number,
): IncrementalRead<number> {
  let count = 0;
  const cursor = new RangeCursor(versions, range, last, false);
  while (!cursor.isDone) {
    count += cursor.read().length;
    yield;
  }
  return count;
}

/** Bytes counted per pair beyond its key and value. Bounds the heap use of many small pairs. */
const PAIR_BYTES = 128;

/** Estimates a version's size in a response. Includes the value only if it is loaded. */
export function responseBytes({ key, value }: Version): number {
  return PAIR_BYTES + key.length + (value?.length ?? 0);
}

/** Tracks the size of a response and enforces its limit. */
export class ResponseSize {
  readonly #max: number;
  #bytes = 0;

  /** @param max Maximum response size, in bytes. */
  constructor(max: number = Infinity) {
    this.#max = max;
  }

  /**
   * Adjusts the size by `bytes`, which may be negative.
   *
   * @throws KvReadError if the limit is exceeded.
   */
  add(bytes: number): void {
    this.#bytes += bytes;
    if (this.#bytes > this.#max) {
      throw new KvReadError("KV_RESPONSE_TOO_LARGE", this.#bytes, this.#max);
    }
  }
}
