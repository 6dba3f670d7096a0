/**
 * Client-side watch that resumes on a new stream after a failure, without gaps or duplicates.
 *
 * @module
 */

import { type CallFailure, steadyNow } from "../../channel/mod.ts";
import { isTransient, toEtcdError } from "./endpoint.ts";
import type { EndpointPool } from "./endpoint_pool.ts";
import { EtcdError } from "../protocol/errors.ts";
import { EtcdStatus } from "../protocol/statuses.ts";
import { pause, unlessCancelled } from "./deadline.ts";
import {
  encodeWatchCreate,
  readWatchResponse,
  type WatchCreateRequest,
  type WatchEvent,
  type WatchResponse,
} from "../protocol/watch_codec.ts";
import { GrpcStatus } from "../../base/grpc_status.ts";

/** Idle time after which the client checks that the server is still alive. */
const IDLE_MS = 10_000;

/** Delay before a failed watch stream is reopened. */
const RETRY_WAIT_MS = 100;

/** A watch stream never completes, so the status `OK` is a transient failure too. */
const STREAM_ENDED: CallFailure = {
  status: GrpcStatus.UNAVAILABLE,
  details: "the server ended the watch stream",
  notProcessed: false,
  isResponse: true,
};

/** Key range, start revision and filters of a watch. */
export type WatchedKeys = Omit<WatchCreateRequest, "progressNotify" | "watchId" | "fragment">;

/** An iterable that yields each watch event once and in order. See `EtcdClient.watch`. */
export class EtcdWatch implements AsyncIterable<WatchEvent> {
  readonly #endpoints: EndpointPool;
  readonly #keys: WatchedKeys;
  readonly #timeoutMs: number;
  readonly #ended = new AbortController();
  readonly #events: AsyncGenerator<WatchEvent>;
  readonly #created = Promise.withResolvers<number>();
  #isCreated = false;
  /** Revision from which a new stream would resume, or 0 if not yet known. */
  #next: number;

  /**
   * Starts the watch.
   *
   * @param timeoutMs timeout for creating the watch on a server.
   * @internal
   */
  constructor(
    endpoints: EndpointPool,
    keys: WatchedKeys,
    timeoutMs: number,
    signal: AbortSignal | undefined,
  ) {
    this.#endpoints = endpoints;
    this.#keys = keys;
    this.#timeoutMs = timeoutMs;
    this.#next = keys.startRevision;
    // Avoid an unhandled rejection: the event iterator reports the same error.
    this.#created.promise.catch(() => {});
    const end = (): void => this.end();
    this.#ended.signal.addEventListener("abort", () => {
      signal?.removeEventListener("abort", end);
      const reason = "the watch was cancelled";
      this.#created.reject(new EtcdError({ status: GrpcStatus.CANCELLED, reason }));
    });
    if (signal?.aborted) end();
    else signal?.addEventListener("abort", end);
    // Open the first stream immediately, without waiting for iteration to start.
    const responses = this.#responses();
    const first = responses.next();
    // Avoid an unhandled rejection if the iteration never starts.
    first.catch(() => {});
    this.#events = eventsOf(first, responses);
  }

  /**
   * Resolves with a revision once a server has created the watch. All changes after that revision
   * are delivered. Rejects with an `EtcdError` if the watch cannot be created or is cancelled
   * first.
   */
  get created(): Promise<number> {
    return this.#created.promise;
  }

  /** Cancels the watch and ends the iteration. Idempotent. */
  end(): void {
    this.#ended.abort();
  }

  /**
   * Returns an iterator over the events. All iterators of a watch share one position.
   *
   * @throws EtcdError during iteration if the watch fails.
   */
  [Symbol.asyncIterator](): AsyncIterator<WatchEvent> {
    return {
      next: () => this.#events.next(),
      return: async () => {
        this.end();
        await this.#events.return(undefined);
        return { done: true, value: undefined };
      },
    };
  }

  /** Yields the responses of successive streams, until the watch fails or is cancelled. */
  async *#responses(): AsyncGenerator<WatchResponse> {
    const { signal } = this.#ended;
    const startBy = steadyNow() + this.#timeoutMs;
    try {
      while (!signal.aborted) {
        const { token } = this.#endpoints;
        try {
          yield* this.#stream(this.#isCreated ? steadyNow() + this.#timeoutMs : startBy);
        } catch (error) {
          await this.#recover(error, token);
          if (!this.#isCreated && steadyNow() + RETRY_WAIT_MS > startBy) throw error;
          await pause(RETRY_WAIT_MS, signal);
        }
      }
    } catch (error) {
      // Errors after a cancellation are ignored.
      if (signal.aborted) return;
      this.#created.reject(error);
      this.end();
      throw error;
    }
  }

  /** Logs in again if `token` was rejected. Rethrows an error that a new stream would repeat. */
  async #recover(error: unknown, token: string | undefined): Promise<void> {
    if (!(error instanceof EtcdError)) throw error;
    if (this.#endpoints.needsLogin(error.reason)) {
      const renewed = this.#endpoints.logIn(token, steadyNow() + this.#timeoutMs);
      await unlessCancelled(renewed, this.#ended.signal).catch((failed) => {
        // After a transient failure, the next stream is rejected too and triggers a new login.
        if (!(failed instanceof EtcdError && isTransient(failed))) throw failed;
      });
    } else if (!isTransient(error) && error.status !== GrpcStatus.RESOURCE_EXHAUSTED) throw error;
  }

  /** Yields the responses of one watch stream until it ends. */
  async *#stream(connectBy: number): AsyncGenerator<WatchResponse> {
    const { signal } = this.#ended;
    const endpoint = await this.#endpoints.connected(undefined, connectBy, signal);
    const failure = yield* endpoint.channel.stream(
      "/etcdserverpb.Watch/Watch",
      encodeRequest({ ...this.#keys, startRevision: this.#next }),
      (bytes) => this.#track(readWatchResponse(bytes), endpoint.name),
      {
        deadline: Infinity,
        headersDeadline: steadyNow() + this.#timeoutMs,
        silenceMs: IDLE_MS,
        mayIdle: true,
        // A partitioned member then ends the stream, and the watch resumes on the next endpoint.
        metadata: { hasleader: "true" },
        signal,
      },
    );
    if (signal.aborted) return;
    this.#endpoints.leave(endpoint);
    throw toEtcdError(failure ?? STREAM_ENDED, endpoint.name, false);
  }

  /**
   * Updates the resume revision from a response, and returns the response.
   *
   * @throws EtcdError if the server cancelled the watch.
   */
  #track(response: WatchResponse, endpoint: string): WatchResponse {
    const { header, created, canceled, compactRevision, cancelReason, events } = response;
    if (canceled) throw endedError(endpoint, compactRevision, cancelReason);
    const revision = header?.revision ?? 0;
    if (created) {
      this.#next ||= revision + 1;
      this.#isCreated = true;
      this.#created.resolve(this.#next - 1);
    } else if (events.length > 0) this.#next = events[events.length - 1].kv.modRevision + 1;
    else this.#next = Math.max(this.#next, revision + 1);
    return response;
  }
}

async function* eventsOf(
  first: Promise<IteratorResult<WatchResponse>>,
  responses: AsyncGenerator<WatchResponse>,
): AsyncGenerator<WatchEvent> {
  try {
    for (let next = await first; next.done !== true; next = await responses.next()) {
      yield* next.value.events;
    }
  } finally {
    await responses.return(undefined);
  }
}

function encodeRequest(keys: WatchedKeys): Uint8Array {
  return encodeWatchCreate({ ...keys, progressNotify: true, watchId: 0n, fragment: false });
}

/** Creates the non-retryable error for a cancelled watch. */
function endedError(endpoint: string, compactRevision: number, cancelReason: string): EtcdError {
  const isCompacted = compactRevision > 0 || cancelReason === EtcdStatus.compacted.details;
  return new EtcdError({
    status: isCompacted ? GrpcStatus.OUT_OF_RANGE : GrpcStatus.CANCELLED,
    reason: isCompacted
      ? `${EtcdStatus.compacted.details}: the oldest available revision is ${compactRevision}`
      : cancelReason || "the server cancelled the watch",
    endpoint,
  });
}
