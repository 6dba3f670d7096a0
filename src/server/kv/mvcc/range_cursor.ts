/**
 * Chunked range reads, which keep large requests from blocking the event loop. Each chunk takes at
 * most a few milliseconds, and all chunks observe the same state.
 *
 * @module
 */

import { KvReadError } from "../model/errors.ts";
import type { Version } from "./version.ts";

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
