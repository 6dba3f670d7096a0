/**
 * Unary gRPC calls. This is the hot path, so it avoids per-call promises and timers.
 *
 * @module
 */

import { OpenCall, receiveTimeoutStatus } from "./call.ts";
import type { UnaryMethod } from "./methods.ts";
import { frameOf, PREFIX_BYTES } from "./frame.ts";
import { CallRejection, GrpcStatus, type StatusError } from "../base/grpc_status.ts";

function internal(details: string): StatusError {
  return { code: GrpcStatus.INTERNAL, details: `grpc: ${details}` };
}

/** An in-flight unary call. */
export class UnaryCall extends OpenCall<UnaryMethod<unknown, unknown>> {
  #request: Uint8Array | undefined;
  #isServed = false;

  get isHandling(): boolean {
    return this.#isServed && !this.isOver;
  }

  message(bytes: Uint8Array): void {
    this.requestBytes += bytes.length;
    if (this.#request === undefined) this.#request = bytes;
    else this.endWith(internal("a unary method received more than one request message"));
  }

  halfClosed(): void {
    if (this.isOver) return;
    if (this.#request === undefined || this.isReceiving) {
      return this.endWith(internal("the request ended without a complete message"));
    }
    this.#isServed = true;
    let request: unknown;
    try {
      request = this.method.decode(this.#request);
    } catch (error) {
      if (error instanceof CallRejection) return this.endWith(error.status);
      return this.endWith(internal(`cannot decode the request: ${(error as Error).message}`));
    }
    this.#request = undefined;
    this.handlerStarted();
    try {
      this.method.handle(request, this, (error, response) => {
        this.handlerEnded();
        if (error === null) this.#sendResponse(response);
        else this.endWith(error);
      });
    } catch (error) {
      this.handlerEnded();
      this.endWith(this.connection.statusOf(error));
    }
  }

  #sendResponse(response: unknown): void {
    if (this.isOver) return;
    let message: Uint8Array | readonly Uint8Array[];
    try {
      message = this.method.encode(response);
    } catch (error) {
      return this.endWith(internal(`cannot encode the response: ${(error as Error).message}`));
    }
    const parts = message instanceof Uint8Array ? [message] : message;
    const bytes = parts.reduce((sum, { length }) => sum + length, 0);
    this.finish(GrpcStatus.OK);
    this.charge(PREFIX_BYTES + bytes);
    this.respond();
    const first = frameOf(parts[0], bytes - parts[0].length);
    if (parts.length === 1) this.stream.end(first);
    else void this.#sendParts([first, ...parts.slice(1)]);
  }

  /** Writes one chunk at a time, so that memory is released as the client reads. */
  async #sendParts(parts: Uint8Array[]): Promise<void> {
    this.connection.throttleWrites(this.stream);
    while (parts.length > 0) await this.write(parts.shift()!);
    this.#endResponse();
  }

  sendChunks(bytes: number, parts: AsyncIterable<Uint8Array>): void {
    if (this.isOver) return;
    this.finish(GrpcStatus.OK);
    this.connection.throttleWrites(this.stream);
    this.respond();
    void this.writeChunks(bytes, parts).then(() => this.#endResponse());
  }

  #endResponse(): void {
    if (!this.stream.destroyed) this.stream.end();
  }

  /** Enforces the timeouts for receiving and sending. Time spent in the handler is not counted. */
  tick(tickMs: number): void {
    if (!this.isOver && (this.#isServed || this.isStalled)) return;
    this.waitedMs += tickMs;
    const { receiveTimeoutMs, sendTimeoutMs } = this.connection.limits;
    if (!this.isOver) {
      if (this.waitedMs >= receiveTimeoutMs) this.endWith(receiveTimeoutStatus(receiveTimeoutMs));
    } else if (this.waitedMs >= sendTimeoutMs) this.stream.destroy();
  }
}
