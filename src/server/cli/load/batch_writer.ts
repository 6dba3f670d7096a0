/**
 * Write pipeline of `flaredb load`. Bounds the writes in flight, retries transient failures and
 * preserves the order of writes to each key. Writes with an unknown outcome are also retried, and
 * the session deduplicates them.
 *
 * @module
 */

import { Buffer } from "node:buffer";
import { setTimeout } from "node:timers/promises";
import type { EtcdClient, EtcdSession } from "../../etcd/client/mod.ts";
import { EtcdError, GrpcStatus, isTransient } from "../../etcd/client/mod.ts";
import { describeFailure } from "../common/endpoints.ts";
import { errorMessage } from "../common/errors.ts";
import type { LoadRecord } from "./records.ts";

/** Options for {@linkcode writeRecords}. */
export interface BatchWriterOptions {
  /** Maximum number of concurrent writes; at least 1. */
  readonly inFlight: number;
  /** Aborts the load if no write is acknowledged for this long. */
  readonly stallTimeoutMs: number;
  /** Cancels the load. */
  readonly signal: AbortSignal;
  /** Clients that take turns with writes and their retries. */
  readonly clients: readonly Pick<EtcdClient, "put">[];
  /** The session that all clients share. */
  readonly session: EtcdSession;
  /** Called for each acknowledged write before it is counted. Throwing fails the write. */
  readonly acknowledged: (record: LoadRecord) => void;
  /** Called when a write has failed permanently. */
  readonly failed: (record: LoadRecord, reason: string) => void;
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

const ATTEMPT_MS = 10_000;
const BACKOFF_MS_MIN = 10;
const BACKOFF_MS_MAX = 500;

/**
 * Writes all records. Resolves once each has been acknowledged or has failed.
 *
 * @throws Any error from reading the input, after the writes in flight have finished.
 */
export async function writeRecords(
  records: AsyncGenerator<LoadRecord>,
  state: LoadState,
  options: BatchWriterOptions,
): Promise<void> {
  const { clients, signal, stallTimeoutMs } = options;
  const timeoutMs = Math.min(ATTEMPT_MS, stallTimeoutMs);
  /** Most recent in-flight write for each key. */
  const lastOfKey = new Map<string, Promise<void>>();
  let acknowledgedAtMs = performance.now();
  const isStopped = () => signal.aborted || state.stoppedBecause !== undefined;

  async function writeAfter(previous: Promise<void> | undefined, record: LoadRecord) {
    await previous;
    const write = await options.session.begin();
    for (let attempt = 0;; attempt++) {
      try {
        const client = clients[(record.line + attempt) % clients.length];
        await client.put(record.key, record.value, { timeoutMs, write });
        acknowledgedAtMs = performance.now();
        options.acknowledged(record);
        state.acknowledged += 1;
        state.inputBytes = Math.max(state.inputBytes, record.inputBytes);
        return write.end();
      } catch (error) {
        const reason = error instanceof EtcdError ? describeFailure(error) : errorMessage(error);
        const waitedMs = performance.now() - acknowledgedAtMs;
        if (isRetryable(error) && !isStopped() && waitedMs >= stallTimeoutMs) {
          const seconds = Math.round(waitedMs / 1000);
          state.stoppedBecause = `no write was acknowledged for ${seconds} s: ${reason}`;
        }
        if (!isRetryable(error) || isStopped()) {
          state.failed += 1;
          options.failed(record, reason);
          return write.end();
        }
        state.retried += 1;
        await backoff(attempt, signal);
      }
    }
  }

  /** Worker loop: writes one record at a time until the input ends or the load is aborted. */
  async function work(): Promise<void> {
    for await (const record of records) {
      if (isStopped()) return;
      const key = Buffer.from(record.key).toString("latin1");
      const written = writeAfter(lastOfKey.get(key), record);
      lastOfKey.set(key, written);
      await written;
      if (lastOfKey.get(key) === written) lastOfKey.delete(key);
      // Do not wait for more input.
      if (isStopped()) return;
    }
  }

  const results = await Promise.allSettled(Array.from({ length: options.inFlight }, work));
  // An interrupt may have ended stdin early.
  if (signal.aborted) state.stoppedBecause ??= "interrupted";
  for (const result of results) {
    if (result.status === "rejected") throw result.reason;
  }
}

/** Returns true if a write that failed with this error may succeed on retry. */
function isRetryable(error: unknown): boolean {
  if (!(error instanceof EtcdError)) return false;
  // Backpressure is transient; an exceeded quota or an oversized message is not.
  return isTransient(error) || error.status === GrpcStatus.CANCELLED ||
    error.status === GrpcStatus.RESOURCE_EXHAUSTED && /too many requests/.test(error.reason);
}

/** Waits with exponential backoff and jitter. Returns early if `signal` is aborted. */
async function backoff(attempt: number, signal: AbortSignal): Promise<void> {
  const bound = Math.min(BACKOFF_MS_MAX, BACKOFF_MS_MIN * 2 ** attempt);
  const delayMs = bound * (0.5 + Math.random() / 2);
  await setTimeout(delayMs, undefined, { signal }).catch(() => {});
}
