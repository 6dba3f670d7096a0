/**
 * A watch of a client: one stream after the other, each beginning where the last one ended.
 *
 * @module
 */

import { clearTimeout, setTimeout } from "node:timers";
import { steadyNow } from "../../grpc/client/mod.ts";
import { GrpcStatus } from "../../grpc/status.ts";
import { type Endpoint, toEtcdError } from "./endpoint.ts";
import type { Endpoints } from "./endpoint_pool.ts";
import { EtcdError } from "../api/errors.ts";
import { EtcdStatus } from "../api/statuses.ts";
import { mayPass } from "./exactly_once.ts";
import {
  encodeWatchCreate,
  readWatchResponse,
  type WatchCreateRequest,
  type WatchEvent,
  type WatchResponse,
} from "../api/watch_codec.ts";

/** After how much silence the server is asked whether it is still there, in milliseconds. */
const SILENCE_MS = 10_000;

/** How long to wait before the next attempt, in milliseconds. */
const AGAIN_MS = 100;

/** What is watched. */
export type WatchedKeys = Omit<WatchCreateRequest, "progressNotify" | "watchId" | "fragment">;

/** The events of a watch, in order and each once; see `EtcdClient.watch`. */
export class EtcdWatch implements AsyncIterable<WatchEvent> {
  readonly #endpoints: Endpoints;
  readonly #keys: WatchedKeys;
  readonly #deadlineMs: number;
  readonly #ended = new AbortController();
  readonly #events: AsyncGenerator<WatchEvent>;
  readonly #begun: Promise<number>;
  #tellBegun!: (revision: number) => void;
  /** The next revision of interest; 0 until it is known. */
  #next: number;

  /**
   * Begins to watch.
   *
   * @param deadlineMs how long it may take until the watch has begun.
   */
  constructor(
    endpoints: Endpoints,
    keys: WatchedKeys,
    deadlineMs: number,
    signal: AbortSignal | undefined,
  ) {
    this.#endpoints = endpoints;
    this.#keys = keys;
    this.#deadlineMs = deadlineMs;
    this.#next = keys.startRevision;
    let refuse: (error: unknown) => void = () => {};
    this.#begun = new Promise((resolve, reject) => {
      this.#tellBegun = resolve;
      refuse = reject;
    });
    // Whoever reads the events is told as well.
    this.#begun.catch(() => {});
    if (signal?.aborted) this.end();
    else signal?.addEventListener("abort", () => this.end(), { once: true });
    this.#events = this.#read(refuse);
  }

  /**
   * Resolves once a server watches, with the revision of its store then: what is written from there on is
   * told. @throws EtcdError by rejection when it does not begin
   */
  get begun(): Promise<number> {
    return this.#begun;
  }

  /** Ends the watch: the iteration is over. Idempotent. */
  end(): void {
    this.#ended.abort();
  }

  /** The events. There is one iteration: a second one goes on with it. @throws EtcdError while it is read */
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

  /** The first stream is opened at once, not when somebody reads. */
  #read(refuse: (error: unknown) => void): AsyncGenerator<WatchEvent> {
    const responses = this.#responses();
    const first = responses.next();
    first.catch(refuse);
    return eventsOf(first, responses);
  }

  /** All responses of one stream after the other, until the watch is ended. */
  async *#responses(): AsyncGenerator<WatchResponse> {
    let hasBegun = false;
    const startBy = steadyNow() + this.#deadlineMs;
    while (!this.#ended.signal.aborted) {
      const { login, token } = this.#endpoints;
      try {
        const deadline = hasBegun ? steadyNow() + this.#deadlineMs : startBy;
        const endpoint = await this.#endpoints.connected(undefined, deadline);
        for await (const response of this.#stream(endpoint)) {
          hasBegun = true;
          yield response;
        }
      } catch (error) {
        if (!(error instanceof EtcdError)) throw error;
        if (login?.mayHelp(error.reason)) {
          await login.renew(token, steadyNow() + this.#deadlineMs).catch((failed) => {
            // The next stream shows the void login again, and leads to another attempt.
            if (!(failed instanceof EtcdError && mayPass(failed))) throw failed;
          });
        } else if (!mayPass(error) && error.status !== GrpcStatus.RESOURCE_EXHAUSTED) throw error;
        if (!hasBegun && steadyNow() + AGAIN_MS > startBy) throw error;
        await this.#rest();
      }
    }
  }

  /** One stream, up to its end. */
  async *#stream(endpoint: Endpoint): AsyncGenerator<WatchResponse> {
    const { signal } = this.#ended;
    const failure = yield* this.#noted(
      endpoint.channel.stream(
        "/etcdserverpb.Watch/Watch",
        encodeRequest({ ...this.#keys, startRevision: this.#next }),
        readWatchResponse,
        {
          deadline: Infinity,
          begunBy: steadyNow() + this.#deadlineMs,
          silenceMs: SILENCE_MS,
          mayRest: true,
          // A member that is cut off ends the stream, and the next endpoint goes on.
          metadata: { hasleader: "true" },
          signal,
        },
      ),
      endpoint.name,
    );
    if (signal.aborted) return;
    this.#endpoints.leave(endpoint);
    if (failure !== undefined) throw toEtcdError(failure, endpoint.name, false);
  }

  async *#noted<End>(
    responses: AsyncGenerator<WatchResponse, End>,
    endpoint: string,
  ): AsyncGenerator<WatchResponse, End> {
    try {
      for (;;) {
        const next = await responses.next();
        if (next.done === true) return next.value;
        this.#note(next.value, endpoint);
        yield next.value;
      }
    } finally {
      await responses.return(undefined as End);
    }
  }

  /** Remembers where another stream would have to begin. @throws EtcdError when the watch has ended */
  #note(
    { header, created, canceled, compactRevision, cancelReason, events }: WatchResponse,
    endpoint: string,
  ): void {
    if (canceled) throw endedError(endpoint, compactRevision, cancelReason);
    const revision = header?.revision ?? 0;
    if (created) {
      this.#next ||= revision + 1;
      this.#tellBegun(revision);
    } else if (events.length > 0) this.#next = events[events.length - 1].kv.modRevision + 1;
    else this.#next = Math.max(this.#next, revision + 1);
  }

  #rest(): Promise<void> {
    return new Promise((resolve) => {
      const end = (): void => {
        clearTimeout(timer);
        this.#ended.signal.removeEventListener("abort", end);
        resolve();
      };
      const timer = setTimeout(end, AGAIN_MS);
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

/** The server has ended the watch, which no other would go on with. */
function endedError(endpoint: string, compactRevision: number, cancelReason: string): EtcdError {
  const isCompacted = compactRevision > 0 || cancelReason === EtcdStatus.compacted.details;
  return new EtcdError({
    status: isCompacted ? GrpcStatus.OUT_OF_RANGE : GrpcStatus.CANCELLED,
    reason: isCompacted
      ? `${EtcdStatus.compacted.details}: what is before revision ${compactRevision} is gone`
      : cancelReason || "the server has ended the watch",
    endpoint,
    mayHaveTakenEffect: false,
    retryable: false,
  });
}
