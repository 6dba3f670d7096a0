/**
 * A call in which requests, responses or both are streams.
 *
 * @module
 */

import type { Buffer } from "node:buffer";
import type { IncomingHttpHeaders, ServerHttp2Stream } from "node:http2";
import { clearTimeout, setTimeout } from "node:timers";
import { arrivedLate, OpenCall } from "./call.ts";
import type { CallCounts } from "./call_counts.ts";
import type { Connection } from "./connection.ts";
import type { StreamCall, StreamMethod } from "./methods.ts";
import { frameOf } from "./frame.ts";
import { CallRejection, GrpcStatus, type StatusError } from "../status.ts";

/** The longest that a timer waits, in milliseconds. */
const TIMER_MS_MAX = 2 ** 31 - 1;

/** Bytes that may be kept for a client on one stream, before whoever sends more should wait. */
const UNSENT_BYTES_MAX = 1024 * 1024;

/** What a runtime keeps beside the bytes of each message that waits, about. */
const WRITE_BYTES = 400;

/** A request that nobody has asked for yet. */
interface Queued {
  readonly request: unknown;
  readonly heldBytes: number;
}

/** A streaming call that runs. */
export class OpenStreamCall extends OpenCall implements StreamCall<unknown, unknown> {
  readonly #method: StreamMethod<unknown, unknown>;
  readonly #aborted = new AbortController();
  readonly #timer: ReturnType<typeof setTimeout> | undefined;
  readonly #queue: Queued[] = [];
  #hasAllRequests = false;
  /** The bytes of the request that the handler has. */
  #handedBytes = 0;
  /** Wakes the handler that waits for a request. */
  #wake: (() => void) | undefined;
  /** Wakes those who wait for room. */
  readonly #waiting: (() => void)[] = [];

  constructor(
    stream: ServerHttp2Stream,
    headers: IncomingHttpHeaders,
    connection: Connection,
    deadline: number,
    method: StreamMethod<unknown, unknown>,
    counts: CallCounts,
  ) {
    super(stream, headers, connection, deadline, counts);
    this.#method = method;
    connection.paceWrites(stream);
    if (this.deadline - Date.now() <= TIMER_MS_MAX) {
      this.#timer = setTimeout(() => this.#end(DEADLINE_EXCEEDED), this.deadline - Date.now());
    }
    stream.on("data", (chunk: Buffer) => this.receive(chunk));
    stream.on("end", () => this.#endRequests());
    void this.#serve();
  }

  async #serve(): Promise<void> {
    try {
      await this.#method.handle(this);
      this.#end(undefined);
    } catch (error) {
      this.#end(this.connection.statusOf(error));
    }
  }

  get signal(): AbortSignal {
    return this.#aborted.signal;
  }

  get requests(): AsyncIterable<unknown> {
    return { [Symbol.asyncIterator]: () => ({ next: () => this.#next() }) };
  }

  async #next(): Promise<IteratorResult<unknown, undefined>> {
    this.#releaseHanded();
    while (this.#queue.length === 0) {
      if (this.#hasAllRequests || this.isOver) return { done: true, value: undefined };
      this.stream.resume();
      await new Promise<void>((resolve) => this.#wake = resolve);
    }
    const { request, heldBytes } = this.#queue.shift()!;
    this.#handedBytes = heldBytes;
    return { done: false, value: request };
  }

  #releaseHanded(): void {
    if (this.isOver) return;
    this.requestBytes -= this.#handedBytes;
    this.connection.releaseRequest(this.#handedBytes);
    this.#handedBytes = 0;
  }

  message(bytes: Uint8Array, heldBytes: number): void {
    this.requestBytes += heldBytes;
    this.waitedMs = 0;
    try {
      this.#queue.push({ request: this.#method.decode(bytes), heldBytes });
    } catch (error) {
      const details = `grpc: the request cannot be read: ${(error as Error).message}`;
      return this.#end({ code: GrpcStatus.INTERNAL, details });
    }
    // Whoever has not asked for this one holds the client back.
    if (this.#wake === undefined) this.stream.pause();
    else this.#wakeUp();
  }

  #endRequests(): void {
    this.#hasAllRequests = true;
    this.#wakeUp();
  }

  #wakeUp(): void {
    const wake = this.#wake;
    this.#wake = undefined;
    wake?.();
  }

  send(response: unknown): Promise<void> | undefined {
    if (this.isOver) return undefined;
    const frame = frameOf(this.#method.encode(response));
    if (!this.stream.headersSent) this.respond();
    this.connection.takeResponse(frame.length);
    this.connection.holdResponse(WRITE_BYTES);
    this.responseBytes += frame.length + WRITE_BYTES;
    this.stream.write(frame, () => this.#left(frame.length));
    if (this.responseBytes <= this.#roomBytes()) return undefined;
    return new Promise((resolve) => this.#waiting.push(resolve));
  }

  #left(bytes: number): void {
    this.waitedMs = 0;
    // What was under way when the call ended is counted no longer.
    if (this.responseBytes === 0) return;
    this.responseBytes -= bytes + WRITE_BYTES;
    this.connection.releaseResponse(WRITE_BYTES);
    this.connection.responseLeft(bytes);
    if (this.responseBytes <= this.#roomBytes() / 2) this.#goOn();
  }

  /** How much may wait for the client; nothing beyond one response while the budget is used up. */
  #roomBytes(): number {
    return this.connection.hasRoomForResponses() ? UNSENT_BYTES_MAX : 0;
  }

  /** Lets those go on who wait for room. */
  #goOn(): void {
    for (const resolve of this.#waiting.splice(0)) resolve();
  }

  /** Only a message that is under way depends on the client: between messages either side may rest. */
  tick(tickMs: number): void {
    const { arrivalTimeoutMs, takingTimeoutMs } = this.connection.limits;
    const isArriving = this.isReceiving && !this.isHeldBack && this.#queue.length === 0;
    if (!this.isOver && this.responseBytes === 0 && !isArriving) {
      this.waitedMs = 0;
      return;
    }
    this.waitedMs += tickMs;
    if (this.isOver || this.responseBytes > 0) {
      if (this.waitedMs >= takingTimeoutMs) this.stream.destroy();
    } else if (this.waitedMs >= arrivalTimeoutMs) this.#end(arrivedLate(arrivalTimeoutMs));
  }

  override refuse(status: StatusError): void {
    this.#end(status, new CallRejection(status));
  }

  /** @param reason why the handler is told to stop, where that matters to it. */
  #end(status: StatusError | undefined, reason?: CallRejection): void {
    this.endWith(status);
    this.#aborted.abort(reason);
    this.#wakeUp();
    this.#goOn();
  }

  protected override closed(): void {
    clearTimeout(this.#timer);
    this.#aborted.abort();
    this.#wakeUp();
    this.#goOn();
  }
}

const DEADLINE_EXCEEDED: StatusError = {
  code: GrpcStatus.DEADLINE_EXCEEDED,
  details: "grpc: the call took longer than its client allows",
};
