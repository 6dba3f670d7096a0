/**
 * Write pipeline of `flaredb load`. Bounds the writes in flight, retries transient failures and
 * preserves the order of writes to each key. Writes with an unknown outcome are also retried, so
 * the `put` callback must deduplicate them.
 *
 * @module
 */

import { Buffer } from "node:buffer";
import { setTimeout } from "node:timers/promises";
import type { LoadRecord } from "./records.ts";

/** Options for {@linkcode writeRecords}. */
export interface BatchWriterOptions {
  /** Maximum number of concurrent writes; at least 1. */
  readonly inFlight: number;
  /** Aborts the load if no write is acknowledged for this long. */
  readonly stallTimeoutMs: number;
  /** Cancels the load. */
  readonly signal: AbortSignal;
  /** Attempts one write. `attempt` starts at 0 and can be used to rotate endpoints. */
  readonly put: (record: LoadRecord, attempt: number) => Promise<void>;
  /** Called after the final attempt of a write, successful or not. */
  readonly ended?: (record: LoadRecord) => void;
  /** Returns true if a failed write should be retried. */
  readonly isTransient: (error: unknown) => boolean;
  /** Formats a write error for display. */
  readonly describe: (error: unknown) => string;
  /** Called for each acknowledged write before it is counted. Throwing fails the write. */
  readonly acknowledged: (record: LoadRecord) => void;
  /** Called when a write has failed permanently. */
  readonly failed: (record: LoadRecord, error: unknown) => void;
  /** A monotonic clock, in milliseconds. */
  readonly now: () => number;
}

/** Progress of a bulk load, updated in place. */
export interface LoadState {
  acknowledged: number;
  failed: number;
  /** Number of retries. */
  retried: number;
  /** Input offset of the end of the furthest acknowledged record. */
  inputBytes: number;
  /** Reason for aborting before the end of the input, if any. */
  stoppedBecause: string | undefined;
}

/** Returns the state of a load that has not started. */
export function initialLoadState(): LoadState {
  return { acknowledged: 0, failed: 0, retried: 0, inputBytes: 0, stoppedBecause: undefined };
}

const BACKOFF_MS_MIN = 10;
const BACKOFF_MS_MAX = 500;

/**
 * Writes all records. Resolves once each has been acknowledged or has failed.
 *
 * @throws Any error from reading the input, after the writes in flight have finished.
 */
export async function writeRecords(
  records: AsyncIterable<LoadRecord>,
  state: LoadState,
  options: BatchWriterOptions,
): Promise<void> {
  const writer = new BatchWriter(records[Symbol.asyncIterator](), state, options);
  await Promise.all(Array.from({ length: options.inFlight }, () => writer.work()));
  if (writer.inputError !== undefined) throw writer.inputError;
}

class BatchWriter {
  inputError: unknown;
  readonly #records: AsyncIterator<LoadRecord>;
  readonly #state: LoadState;
  readonly #options: BatchWriterOptions;
  /** Most recent in-flight write for each key. */
  readonly #lastOfKey = new Map<string, Promise<void>>();
  #lastAcknowledgedMs: number;
  #ended = false;

  constructor(records: AsyncIterator<LoadRecord>, state: LoadState, options: BatchWriterOptions) {
    this.#records = records;
    this.#state = state;
    this.#options = options;
    this.#lastAcknowledgedMs = options.now();
  }

  /** Worker loop: writes one record at a time until the input ends or the load is aborted. */
  async work(): Promise<void> {
    while (!this.#ended) {
      if (this.#options.signal.aborted) return this.#stop("interrupted");
      const record = await this.#next();
      if (record === undefined) return;
      const { buffer, byteOffset, length } = record.key;
      const key = Buffer.from(buffer, byteOffset, length).toString("latin1");
      const write = this.#writeAfter(this.#lastOfKey.get(key), record);
      this.#lastOfKey.set(key, write);
      await write;
      if (this.#lastOfKey.get(key) === write) this.#lastOfKey.delete(key);
    }
  }

  async #next(): Promise<LoadRecord | undefined> {
    try {
      const result = await this.#records.next();
      if (result.done !== true) return result.value;
      if (this.#options.signal.aborted) this.#stop("interrupted");
    } catch (error) {
      this.inputError ??= error;
    }
    this.#ended = true;
    return undefined;
  }

  async #writeAfter(previous: Promise<void> | undefined, record: LoadRecord): Promise<void> {
    if (previous !== undefined) await previous;
    try {
      await this.#write(record);
    } finally {
      this.#options.ended?.(record);
    }
  }

  async #write(record: LoadRecord): Promise<void> {
    for (let attempt = 0;; attempt++) {
      try {
        await this.#options.put(record, attempt);
        this.#lastAcknowledgedMs = this.#options.now();
        this.#options.acknowledged(record);
        this.#state.acknowledged += 1;
        this.#state.inputBytes = Math.max(this.#state.inputBytes, record.inputBytes);
        return;
      } catch (error) {
        if (!this.#options.isTransient(error) || this.#shouldAbort(error)) {
          this.#state.failed += 1;
          this.#options.failed(record, error);
          return;
        }
        this.#state.retried += 1;
        await backoff(attempt, this.#options.signal);
      }
    }
  }

  /** Aborts the load if it was interrupted or has stalled. Returns true if retries must stop. */
  #shouldAbort(error: unknown): boolean {
    if (this.#state.stoppedBecause !== undefined) return true;
    if (this.#options.signal.aborted) {
      this.#stop("interrupted");
      return true;
    }
    const waitedMs = this.#options.now() - this.#lastAcknowledgedMs;
    if (waitedMs < this.#options.stallTimeoutMs) return false;
    this.#stop(
      `no write was acknowledged for ${Math.round(waitedMs / 1000)} s: ` +
        `${this.#options.describe(error)}`,
    );
    return true;
  }

  #stop(reason: string): void {
    this.#ended = true;
    this.#state.stoppedBecause ??= reason;
  }
}

/** Waits with exponential backoff and jitter. Returns early if `signal` is aborted. */
async function backoff(attempt: number, signal: AbortSignal): Promise<void> {
  const bound = Math.min(BACKOFF_MS_MAX, BACKOFF_MS_MIN * 2 ** attempt);
  const delayMs = bound * (0.5 + Math.random() / 2);
  await setTimeout(delayMs, undefined, { signal }).catch(() => {});
}
