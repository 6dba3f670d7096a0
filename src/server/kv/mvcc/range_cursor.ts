/**
 * Chunked range reads, which keep large requests from blocking the event loop. Each chunk takes at
 * most a few milliseconds, and all chunks observe the same state.
 *
 * @module
 */

import { KvReadError } from "../model/errors.ts";
import type { KeyRange } from "../model/key_range.ts";
import type { Version } from "./version.ts";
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

/** Maximum versions per chunk. */
export const PAGE_ROWS = 256;

/** Pages through a key range as of a given `history` row, skipping deleted keys. */
export class RangeCursor {
  readonly #versions: VersionTable;
  readonly #last: number;
  readonly #withValues: boolean;
  #rest: KeyRange | undefined;

  constructor(versions: VersionTable, range: KeyRange, last: number, withValues: boolean) {
    this.#versions = versions;
    this.#rest = range;
    this.#last = last;
    this.#withValues = withValues;
  }

  /** Whether the whole range has been read. */
  get isDone(): boolean {
    return this.#rest === undefined;
  }

  /** Reads the next chunk, of at most `count` versions. It may be empty before the end. */
  read(count: number = PAGE_ROWS): Version[] {
    if (this.#rest === undefined) return [];
    const versions = this.#versions;
    const page = versions.scan(
      this.#rest,
      this.#last,
      Math.min(count, PAGE_ROWS),
      this.#withValues,
    );
    this.#rest = page.rest;
    const found = page.found.map((id) => versions.version(id));
    if (this.#withValues) versions.loadValues(found);
    return found;
  }

  /** Counts the keys that have not been read, and moves to the end of the range. */
  *countRest(): IncrementalRead<number> {
    const { index, meter } = this.#versions;
    let count = 0;
    while (this.#rest !== undefined) {
      const { found, rest } = index.count(this.#rest, this.#last, meter);
      count += found;
      this.#rest = rest;
      if (rest !== undefined) yield;
    }
    return count;
  }
}

/** Overhead in bytes counted for each key-value pair. Bounds the heap use of many small pairs. */
export const PAIR_BYTES = 128;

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
