/**
 * Calls to one endpoint. A call starts only on an established connection and is never retried
 * here, so a call that found no connection was certainly not sent.
 *
 * @module
 */

import type { Buffer } from "node:buffer";
import { clearTimeout, setImmediate, setTimeout } from "node:timers";
import type { ConnectionOptions } from "node:tls";
import { type ClientUnaryCall, Metadata, type StatusObject } from "@grpc/grpc-js";
import { writeTimeoutMs } from "../client_port/metadata.ts";
import { asBuffer, ClientConnection } from "./connection.ts";
import {
  type CallFailure,
  callFailure,
  CANCELLED,
  type ConnectionProblem,
  NOT_SENT,
  pendingProblem,
  TIMED_OUT,
} from "./failures.ts";
import { atDeadline, steadyNow } from "./steady_now.ts";

/** Deadlines of a call, on the clock of `steadyNow()`. */
export interface CallLimits {
  /** Deadline for the whole response; may be `Infinity`. */
  readonly deadline: number;
  /**
   * Deadline for the response headers.
   *
   * @default deadline
   */
  readonly headersDeadline?: number;
  /** Cancels the call. */
  readonly signal?: AbortSignal | undefined;
}

/** Options of a server-streaming call. */
export interface StreamLimits extends CallLimits {
  /** Maximum wait for the next message, in milliseconds. */
  readonly silenceMs: number;
  /**
   * Whether the stream may stay idle for longer while the server responds to health checks.
   *
   * @default false
   */
  readonly mayIdle?: boolean;
  /** Additional request metadata. */
  readonly metadata?: Readonly<Record<string, string>>;
}

/** A channel to one endpoint, with one active connection at a time. */
export class Channel {
  /** Metadata sent with every request. */
  metadata: Readonly<Record<string, string>> = {};
  readonly #address: string;
  readonly #tls: ConnectionOptions | undefined;
  #connection: ClientConnection | undefined;
  /** The active connection, and replaced ones that may still have calls in flight. */
  #connections: ClientConnection[] = [];
  #problem: ConnectionProblem | undefined;
  #isClosed = false;

  /**
   * @param address `host:port` or `unix://path`.
   * @param tls TLS options; undefined for plaintext.
   */
  constructor(address: string, tls?: ConnectionOptions) {
    this.#address = address;
    this.#tls = tls;
  }

  /** Whether a connection is established. */
  get isReady(): boolean {
    return this.#connection?.state === "ready";
  }

  /** Best known reason for the lack of a connection. */
  get problem(): ConnectionProblem {
    return this.#problem ?? pendingProblem(this.#connection?.isAccepted ?? false);
  }

  /**
   * Resolves once calls can start; rejects if the attempt fails. The caller needs a timer to keep
   * the process alive meanwhile.
   */
  connect(): Promise<void> {
    if (this.#isClosed) return Promise.reject(new Error("the channel is closed"));
    if (this.#connection === undefined || this.#connection.state === "closed") {
      this.#connection = new ClientConnection(this.#address, this.#tls);
      this.#connections = [...this.#connections.filter((old) => !old.isDrained), this.#connection];
    }
    return this.#connection.settled.then((problem) => {
      this.#problem = problem;
      if (problem !== undefined) throw new Error(problem.text);
    });
  }

  /** Closes the channel permanently. Calls in flight fail. */
  close(): void {
    this.#isClosed = true;
    for (const connection of this.#connections) connection.destroy();
  }

  /** Makes a unary call. `done` receives either a failure or the response. */
  unary(
    path: string,
    request: Uint8Array,
    limits: CallLimits,
    done: (failure: CallFailure | undefined, response?: Buffer) => void,
  ): void {
    if (limits.signal?.aborted) return done({ ...CANCELLED, notProcessed: true });
    if (!this.isReady) return done(NOT_SENT);
    const call = this.#connection!.client.makeUnaryRequest(
      path,
      asBuffer,
      asBuffer,
      request,
      requestMetadata(this.metadata, limits),
      (error, response) => done(error ? failureOf(error) : undefined, response),
    );
    const { failureOf } = this.#enforce(call, limits);
  }

  /** Makes a server-streaming call. Returns the failure, if the stream ended with one. */
  async *stream<Message>(
    path: string,
    request: Uint8Array,
    decode: (bytes: Buffer) => Message,
    limits: StreamLimits,
  ): AsyncGenerator<Message, CallFailure | undefined> {
    if (!this.isReady || limits.signal?.aborted) return NOT_SENT;
    const connection = this.#connection!;
    const metadata = requestMetadata({ ...this.metadata, ...limits.metadata }, limits);
    const call = connection.client.makeServerStreamRequest(
      path,
      asBuffer,
      asBuffer,
      request,
      metadata,
    );
    const { expire, failureOf } = this.#enforce(call, limits);
    const ended = new Promise<CallFailure | undefined>((resolve) => {
      call.on("error", () => {}).on("status", (status) => resolve(failureOf(status)));
    });
    try {
      const messages = call[Symbol.asyncIterator]();
      for (;;) {
        const stop = onSilence(connection, limits, expire);
        const next = await messages.next().catch(() => undefined).finally(stop);
        if (next === undefined || next.done) return await ended;
        yield decode(next.value);
        if (limits.signal?.aborted) return CANCELLED;
      }
    } finally {
      call.cancel();
    }
  }

  /**
   * Ends a call when its signal aborts or a deadline passes. Deadlines use a monotonic clock; those
   * of grpc-js use the wall clock.
   */
  #enforce(call: ClientUnaryCall, { deadline, headersDeadline = deadline, signal }: CallLimits) {
    const connection = this.#connection!;
    let hasHeaders = false;
    let timeout: CallFailure | undefined;
    const expire = (): void => {
      timeout = TIMED_OUT;
      call.cancel();
    };
    // grpc-js opens the stream asynchronously and cannot reset it before that.
    const cancel = () => setImmediate(() => call.cancel());
    const due = () => hasHeaders ? deadline : Math.min(headersDeadline, deadline);
    const check = (): void => {
      if (steadyNow() < due()) return void (timer = atDeadline(due(), check));
      expire();
      // The server may hang, so later calls must complete a new handshake first.
      if (!hasHeaders) connection.drain();
    };
    let timer = atDeadline(due(), check);
    signal?.addEventListener("abort", cancel);
    connection.track(call);
    call.on("metadata", () => hasHeaders = true).on("status", () => {
      clearTimeout(timer);
      signal?.removeEventListener("abort", cancel);
    });
    const failureOf = (status: StatusObject) =>
      signal?.aborted ? CANCELLED : timeout ?? callFailure(status);
    return { expire, failureOf };
  }
}

/**
 * Calls `expire` when a stream has been silent for too long. Returns a function that stops it.
 * The keepalive of grpc-js is not used: it would also abort slow calls such as defragmentation.
 */
function onSilence(
  connection: ClientConnection,
  { silenceMs, mayIdle }: StreamLimits,
  expire: () => void,
): () => void {
  let probe: ClientUnaryCall | undefined;
  const check = (): void => {
    if (!mayIdle || probe !== undefined || connection.state !== "ready") return expire();
    // Any status is acceptable: a lost connection also ends the stream.
    probe = connection.probe(() => probe = undefined);
    timer = setTimeout(check, silenceMs);
  };
  let timer = setTimeout(check, silenceMs);
  return () => {
    clearTimeout(timer);
    probe?.cancel();
  };
}

function requestMetadata(
  entries: Readonly<Record<string, string>>,
  { deadline }: CallLimits,
): Metadata {
  const metadata = new Metadata();
  for (const [key, value] of Object.entries(entries)) metadata.set(key, value);
  if (deadline < Infinity) {
    // The server gets slightly less time, so that its more specific error arrives first.
    const leftMs = deadline - steadyNow();
    metadata.set("grpc-timeout", writeTimeoutMs(leftMs - Math.min(leftMs / 10, 200)));
  }
  return metadata;
}
