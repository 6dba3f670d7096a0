/**
 * A call with one request and one response. Most calls are of this kind, so it makes no promise and no
 * timer of its own.
 *
 * @module
 */

import { Buffer } from "node:buffer";
import type { IncomingHttpHeaders, ServerHttp2Stream } from "node:http2";
import { setImmediate } from "node:timers/promises";
import { arrivedLate, OpenCall } from "./call.ts";
import type { CallCounts } from "./call_counts.ts";
import type { Connection } from "./connection.ts";
import type { UnaryMethod } from "./methods.ts";
import { frameOf, PREFIX_BYTES } from "./frame.ts";
import { CallRejection, GrpcStatus, type StatusError } from "../status.ts";

function internal(details: string): StatusError {
  return { code: GrpcStatus.INTERNAL, details: `grpc: ${details}` };
}

/** A unary call that runs. */
export class UnaryCall extends OpenCall {
  readonly #method: UnaryMethod<unknown, unknown>;
  #request: Uint8Array | undefined;
  #isServed = false;

  constructor(
    stream: ServerHttp2Stream,
    headers: IncomingHttpHeaders,
    connection: Connection,
    deadline: number,
    method: UnaryMethod<unknown, unknown>,
    counts: CallCounts,
  ) {
    super(stream, headers, connection, deadline, counts);
    this.#method = method;
    stream.on("data", (chunk: Buffer) => this.receive(chunk));
    stream.on("end", () => this.#serve());
  }

  message(bytes: Uint8Array, heldBytes: number): void {
    this.requestBytes += heldBytes;
    if (this.#request === undefined) this.#request = bytes;
    else this.endWith(internal("this method takes one message: found more"));
  }

  #serve(): void {
    if (this.isOver) return;
    if (this.#request === undefined || this.isReceiving) {
      return this.endWith(internal("the request ended before its message"));
    }
    this.#isServed = true;
    let request: unknown;
    try {
      request = this.#method.decode(this.#request);
    } catch (error) {
      if (error instanceof CallRejection) return this.endWith(error.status);
      return this.endWith(internal(`the request cannot be read: ${(error as Error).message}`));
    }
    this.#request = undefined;
    try {
      this.#method.handle(request, this, (error, response) => {
        if (error === null) this.#sendResponse(response);
        else this.endWith(error);
      });
    } catch (error) {
      this.endWith(this.connection.statusOf(error));
    }
  }

  #sendResponse(response: unknown): void {
    if (this.isOver) return;
    let message: Uint8Array | readonly Uint8Array[];
    try {
      message = this.#method.encode(response);
    } catch (error) {
      return this.endWith(internal(`the response cannot be written: ${(error as Error).message}`));
    }
    const parts = message instanceof Uint8Array ? [message] : message;
    const bytes = parts.reduce((sum, { length }) => sum + length, 0);
    this.finish(GrpcStatus.OK);
    this.responseBytes = PREFIX_BYTES + bytes;
    this.connection.takeResponse(this.responseBytes);
    this.respond();
    let next: Uint8Array = frameOf(parts[0], bytes - parts[0].length);
    for (let at = 1; at < parts.length; at++) {
      this.stream.write(next);
      next = parts[at];
    }
    this.stream.end(next);
  }

  sendParts(bytes: number, parts: Iterable<Uint8Array>): void {
    if (this.isOver) return;
    this.finish(GrpcStatus.OK);
    this.connection.paceWrites(this.stream);
    this.respond();
    // A status would come too late: the client has half of a message.
    this.#sendParts(bytes, parts).catch((error) => this.stream.destroy(error));
  }

  async #sendParts(bytes: number, parts: Iterable<Uint8Array>): Promise<void> {
    await this.#send(frameOf(new Uint8Array(), bytes));
    for (const part of parts) {
      if (this.stream.destroyed) return;
      if (part.length > 0) await this.#send(Buffer.from(part));
      // Others have their turn.
      await setImmediate();
    }
    this.stream.end();
  }

  /** Sends a part of the response. Resolves once the client had room for it. */
  #send(part: Buffer): Promise<void> {
    this.responseBytes = part.length;
    this.connection.takeResponse(part.length);
    return new Promise((resolve) => {
      this.stream.write(part, () => {
        resolve();
        this.waitedMs = 0;
        // What was under way when the stream closed is counted no longer.
        if (this.responseBytes === 0) return;
        this.responseBytes = 0;
        this.connection.responseLeft(part.length);
      });
    });
  }

  /** Only a request that arrives and a response that leaves depend on the client. */
  tick(tickMs: number): void {
    if (!this.isOver && (this.#isServed || this.isHeldBack)) return;
    this.waitedMs += tickMs;
    const { arrivalTimeoutMs, takingTimeoutMs } = this.connection.limits;
    if (!this.isOver) {
      if (this.waitedMs >= arrivalTimeoutMs) this.endWith(arrivedLate(arrivalTimeoutMs));
    } else if (this.waitedMs >= takingTimeoutMs) this.stream.destroy();
  }
}
