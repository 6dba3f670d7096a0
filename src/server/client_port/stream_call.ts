/**
 * Streaming gRPC calls, with backpressure in both directions.
 *
 * @module
 */

import { LONGEST_TIMER_MS, PIECE_BYTES } from "../../api/internal.ts";
import { clearTimeout, setTimeout } from "node:timers";
import { OpenCall, receiveTimeoutStatus } from "./call.ts";
import type { StreamCall, StreamMethod } from "./methods.ts";
import { frameOf } from "./frame.ts";
import { CallRejection, GrpcStatus, type StatusError } from "../base/grpc_status.ts";
import { freeWritten } from "./free_written.ts";

/** Buffered bytes per stream above which `send` signals backpressure. */
const UNSENT_BYTES_MAX = 1024 * 1024;

/** A request that the handler has not consumed yet. */
interface Queued {
  readonly request: unknown;
  readonly heldBytes: number;
}

/** An in-flight streaming call. */
export class OpenStreamCall extends OpenCall<StreamMethod<unknown, unknown>>
  implements StreamCall<unknown, unknown> {
  readonly #aborted = new AbortController();
  #timer: ReturnType<typeof setTimeout> | undefined;
  #queued: Queued | undefined;
  #hasAllRequests = false;
  /** Size of the request that the handler is processing. */
  #currentRequestBytes = 0;
  /** Bytes charged by `hold`, or undefined before its first call. */
  #heldBytes: number | undefined;
  /** Wakes the handler that waits for a request. */
  #wake: (() => void) | undefined;
  /** Resolvers of `send` calls that are blocked by backpressure. */
  readonly #waiting: (() => void)[] = [];

  override start(): void {
    this.connection.throttleWrites(this.stream);
    if (this.deadline - Date.now() <= LONGEST_TIMER_MS) {
      this.#timer = setTimeout(() => this.#end(DEADLINE_EXCEEDED), this.deadline - Date.now());
    }
    super.start();
  }

  /** A message is decoded only when the handler asks for it. */
  override get isReady(): boolean {
    return this.#wake !== undefined;
  }

  protected override admitted(): void {
    void this.#serve();
  }

  async #serve(): Promise<void> {
    this.handlerStarted();
    try {
      await this.method.handle(this);
      this.#end(undefined);
    } catch (error) {
      this.#end(this.connection.statusOf(error));
    }
    this.handlerEnded();
  }

  get signal(): AbortSignal {
    return this.#aborted.signal;
  }

  get requests(): AsyncIterable<unknown> {
    return { [Symbol.asyncIterator]: () => ({ next: () => this.#next() }) };
  }

  async #next(): Promise<IteratorResult<unknown, undefined>> {
    this.#releaseCurrentRequest();
    while (this.#queued === undefined) {
      if (this.#hasAllRequests || this.isOver) return { done: true, value: undefined };
      await new Promise<void>((resolve) => {
        this.#wake = resolve;
        this.readBacklog();
      });
    }
    const { request, heldBytes } = this.#queued;
    this.#queued = undefined;
    this.#currentRequestBytes = heldBytes;
    return { done: false, value: request };
  }

  #releaseCurrentRequest(): void {
    if (this.isOver) return;
    this.requestBytes -= this.#currentRequestBytes;
    this.connection.releaseRequest(this.#currentRequestBytes);
    this.#currentRequestBytes = 0;
  }

  message(bytes: Uint8Array): void {
    this.requestBytes += bytes.length;
    this.waitedMs = 0;
    try {
      this.#queued = { request: this.method.decode(bytes), heldBytes: bytes.length };
    } catch (error) {
      const details = `grpc: cannot decode the request: ${(error as Error).message}`;
      return this.#end({ code: GrpcStatus.INTERNAL, details });
    }
    this.#wakeUp();
  }

  halfClosed(): void {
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
    const frame = frameOf(this.method.encode(response));
    if (!this.stream.headersSent) this.respond();
    this.connection.takeResponse(frame.length);
    this.connection.responses.take(PIECE_BYTES);
    this.responseBytes += frame.length + PIECE_BYTES;
    const { length } = frame;
    this.stream.write(frame, (error) => {
      if (!error) freeWritten(frame, this.stream);
      this.#onWritten(length);
    });
    if (this.responseBytes <= this.#highWaterMark()) return undefined;
    return new Promise((resolve) => this.#waiting.push(resolve));
  }

  async sendChunks(bytes: number, parts: AsyncIterable<Uint8Array>): Promise<void> {
    if (this.isOver) return;
    if (!this.stream.headersSent) this.respond();
    await this.writeChunks(bytes, parts);
  }

  hold(bytes: number): void {
    if (this.isOver) return;
    const { responses } = this.connection;
    if (this.#heldBytes === undefined) {
      this.signal.addEventListener("abort", () => responses.release(this.#heldBytes!));
    }
    this.#heldBytes = (this.#heldBytes ?? 0) + bytes;
    if (bytes > 0) responses.take(bytes);
    else responses.release(-bytes);
  }

  retain(bytes: number): boolean {
    return this.connection.retain(bytes);
  }

  #onWritten(bytes: number): void {
    this.waitedMs = 0;
    // If the call has ended, its response bytes were already released.
    if (this.responseBytes === 0) return;
    this.responseBytes -= bytes + PIECE_BYTES;
    this.connection.responses.release(PIECE_BYTES);
    this.connection.responseWritten(bytes);
    if (this.responseBytes <= this.#highWaterMark() / 2) this.#wakeSenders();
  }

  /** Returns the stream's buffer limit in bytes: 0 while response memory is scarce. */
  #highWaterMark(): number {
    return this.connection.responses.mayBuffer ? UNSENT_BYTES_MAX : 0;
  }

  #wakeSenders(): void {
    for (const resolve of this.#waiting.splice(0)) resolve();
  }

  /** Enforces timeouts while a message is in transit. A stream may idle between messages. */
  tick(tickMs: number): void {
    const { receiveTimeoutMs, sendTimeoutMs } = this.connection.limits;
    const isArriving = this.isReceiving && !this.isStalled;
    if (!this.isOver && this.responseBytes === 0 && !isArriving) {
      this.waitedMs = 0;
      return;
    }
    this.waitedMs += tickMs;
    if (this.isOver || this.responseBytes > 0) {
      // An open stream may stay unread for as long as it does not block its connection.
      const mayWait = !this.isOver && this.connection.responses.hasCapacity();
      if (this.waitedMs >= sendTimeoutMs && !mayWait) this.stream.destroy();
    } else if (this.waitedMs >= receiveTimeoutMs) this.#end(receiveTimeoutStatus(receiveTimeoutMs));
  }

  override reject(status: StatusError): void {
    this.#end(status, new CallRejection(status));
  }

  /** Ends the call and aborts the handler's signal with `reason`. */
  #end(status: StatusError | undefined, reason?: CallRejection): void {
    this.endWith(status);
    this.#aborted.abort(reason);
    this.#wakeUp();
    this.#wakeSenders();
  }

  protected override closed(): void {
    clearTimeout(this.#timer);
    this.#aborted.abort();
    this.#wakeUp();
    this.#wakeSenders();
  }
}

const DEADLINE_EXCEEDED: StatusError = {
  code: GrpcStatus.DEADLINE_EXCEEDED,
  details: "grpc: deadline exceeded",
};
