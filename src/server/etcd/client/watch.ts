/**
 * Client-side watch that resumes on a new stream after a failure, without gaps or duplicates.
 *
 * @module
 */

import { clearTimeout, setTimeout } from "node:timers";
import { type CallFailure, steadyNow } from "../../channel/mod.ts";
import { GrpcStatus } from "../../../api/internal_client.ts";
import { type Endpoint, toEtcdError } from "./endpoint.ts";
import type { EndpointPool } from "./endpoint_pool.ts";
import { EtcdError } from "../protocol/errors.ts";
import { EtcdStatus } from "../protocol/statuses.ts";
import { unlessCancelled } from "./deadline.ts";
import { isTransient } from "./exactly_once.ts";
import {
  encodeWatchCreate,
  readWatchResponse,
  type WatchCreateRequest,
  type WatchEvent,
  type WatchResponse,
} from "../protocol/watch_codec.ts";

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
  readonly #created: Promise<number>;
  #resolveCreated!: (revision: number) => void;
  #rejectCreated!: (error: unknown) => void;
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
    this.#created = new Promise((resolve, reject) => {
      this.#resolveCreated = resolve;
      this.#rejectCreated = reject;
    });
    // Avoid an unhandled rejection: the event iterator reports the same error.
    this.#created.catch(() => {});
    const end = (): void => this.end();
    this.#ended.signal.addEventListener("abort", () => {
      signal?.removeEventListener("abort", end);
      this.#rejectCreated(endedError("the cluster", 0, "the watch was cancelled"));
    });
    if (signal?.aborted) end();
    else signal?.addEventListener("abort", end);
    this.#events = this.#read();
  }

  /**
   * Resolves with a revision once a server has created the watch. All changes after that revision
   * are delivered. Rejects with an `EtcdError` if the watch cannot be created or is cancelled
   * first.
   */
  get created(): Promise<number> {
    return this.#created;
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

  /** Opens the first stream immediately, without waiting for iteration to start. */
  #read(): AsyncGenerator<WatchEvent> {
    const responses = this.#responsesUntilEnd();
    const first = responses.next();
    // Avoid an unhandled rejection if the iteration never starts.
    first.catch(() => {});
    return eventsOf(first, responses);
  }

  /** Ends the watch when it fails. Errors after a cancellation are ignored. */
  async *#responsesUntilEnd(): AsyncGenerator<WatchResponse> {
    try {
      yield* this.#responses();
    } catch (error) {
      if (this.#ended.signal.aborted) return;
      this.#rejectCreated(error);
      this.end();
      throw error;
    }
  }

  /** Yields the responses of successive streams until the watch is cancelled. */
  async *#responses(): AsyncGenerator<WatchResponse> {
    let isCreated = false;
    const startBy = steadyNow() + this.#timeoutMs;
    while (!this.#ended.signal.aborted) {
      const { login, token } = this.#endpoints;
      try {
        const deadline = isCreated ? steadyNow() + this.#timeoutMs : startBy;
        const endpoint = await this.#endpoints.connected(undefined, deadline, this.#ended.signal);
        for await (const response of this.#stream(endpoint)) {
          isCreated = true;
          yield response;
        }
      } catch (error) {
        if (!(error instanceof EtcdError)) throw error;
        if (login?.mayHelp(error.reason)) {
          const renewed = login.renew(token, steadyNow() + this.#timeoutMs);
          await unlessCancelled(renewed, this.#ended.signal).catch((failed) => {
            // After a transient failure, the next stream is rejected too and triggers a new login.
            if (!(failed instanceof EtcdError && isTransient(failed))) throw failed;
          });
        } else if (!isTransient(error) && error.status !== GrpcStatus.RESOURCE_EXHAUSTED) {
          throw error;
        }
        if (!isCreated && steadyNow() + RETRY_WAIT_MS > startBy) throw error;
        await this.#backOff();
      }
    }
  }

  /** Yields the responses of one watch stream until it ends. */
  async *#stream(endpoint: Endpoint): AsyncGenerator<WatchResponse> {
    const { signal } = this.#ended;
    const failure = yield* this.#trackResponses(
      endpoint.channel.stream(
        "/etcdserverpb.Watch/Watch",
        encodeRequest({ ...this.#keys, startRevision: this.#next }),
        readWatchResponse,
        {
          deadline: Infinity,
          headersDeadline: steadyNow() + this.#timeoutMs,
          silenceMs: IDLE_MS,
          mayIdle: true,
          // A partitioned member then ends the stream, and the watch resumes on the next endpoint.
          metadata: { hasleader: "true" },
          signal,
        },
      ),
      endpoint.name,
    );
    if (signal.aborted) return;
    this.#endpoints.leave(endpoint);
    throw toEtcdError(failure ?? STREAM_ENDED, endpoint.name, false);
  }

  async *#trackResponses<End>(
    responses: AsyncGenerator<WatchResponse, End>,
    endpoint: string,
  ): AsyncGenerator<WatchResponse, End> {
    try {
      for (;;) {
        const next = await responses.next();
        if (next.done === true) return next.value;
        this.#trackRevision(next.value, endpoint);
        yield next.value;
      }
    } finally {
      await responses.return(undefined as End);
    }
  }

  /**
   * Updates the resume revision from a response.
   *
   * @throws EtcdError if the server cancelled the watch.
   */
  #trackRevision(
    { header, created, canceled, compactRevision, cancelReason, events }: WatchResponse,
    endpoint: string,
  ): void {
    if (canceled) throw endedError(endpoint, compactRevision, cancelReason);
    const revision = header?.revision ?? 0;
    if (created) {
      this.#next ||= revision + 1;
      this.#resolveCreated(this.#next - 1);
    } else if (events.length > 0) this.#next = events[events.length - 1].kv.modRevision + 1;
    else this.#next = Math.max(this.#next, revision + 1);
  }

  #backOff(): Promise<void> {
    return new Promise((resolve) => {
      const end = (): void => {
        clearTimeout(timer);
        this.#ended.signal.removeEventListener("abort", end);
        resolve();
      };
      const timer = setTimeout(end, RETRY_WAIT_MS);
      this.#ended.signal.addEventListener("abort", end, { once: true });
    });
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
    mayHaveTakenEffect: false,
    retryable: false,
  });
}
