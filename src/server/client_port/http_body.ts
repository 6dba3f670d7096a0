/**
 * Receives the body of an HTTP request.
 *
 * As for gRPC, data that arrives before the handler has admitted the request is charged to the
 * backlog budget, and afterwards to the request budget. It is never left to the runtime, whose
 * buffers count bytes but not chunks.
 *
 * @module
 */

import { Buffer } from "node:buffer";
import type { Readable } from "node:stream";
import type { Connection } from "./connection.ts";
import { type HttpResponse, textResponse } from "./http_messages.ts";
import { SMALL_REQUEST_BYTES, tooLargeStatus } from "./request_reader.ts";
import { CallRejection, GrpcStatus } from "../base/grpc_status.ts";

/** Size overhead of base64 in JSON bodies. */
const BODY_BYTES_PER_MESSAGE_BYTE = 4 / 3;

const EMPTY = Buffer.alloc(0);

/** The body of one request. */
export class HttpBody {
  /** The response to a body that exceeded a limit of the server. It replaces the handler's. */
  failure: HttpResponse | undefined;
  readonly #connection: Connection;
  /** A single buffer, so that memory does not depend on the number of chunks. */
  #buffer: Buffer = EMPTY;
  #length = 0;
  #backlogBytes = 0;
  #requestBytes = 0;
  #bytesMax = Infinity;
  #reader: PromiseWithResolvers<Uint8Array> | undefined;
  #isDiscarding: boolean;
  #isComplete = false;

  /** @param isIgnored Whether the body is discarded and reads as empty. */
  constructor(source: Readable, connection: Connection, isIgnored: boolean) {
    this.#connection = connection;
    this.#isDiscarding = this.#isComplete = isIgnored;
    if (isIgnored) {
      source.resume();
      return;
    }
    source.on("data", (chunk: Buffer) => this.#receive(chunk));
    source.once("end", () => {
      this.#isComplete = true;
      this.#deliver();
    });
  }

  /** Whether the handler has asked for the body. */
  get isAdmitted(): boolean {
    return this.#reader !== undefined;
  }

  /** Whether the handler is waiting for the client. */
  get isAwaited(): boolean {
    return this.isAdmitted && !this.#isComplete && !this.#isDiscarding;
  }

  /** See `HttpRequest.readBody`. */
  read(bytesMax: number): Promise<Uint8Array> {
    if (this.#reader !== undefined) return this.#reader.promise;
    this.#reader = Promise.withResolvers();
    this.#bytesMax = bytesMax;
    if (this.failure !== undefined) this.#reader.reject(NOT_RECEIVED);
    else if (this.#charge(this.#length)) this.#deliver();
    return this.#reader.promise;
  }

  /** Discards the body and makes the request fail with an HTTP status. */
  fail(status: number, text: string): void {
    this.failure ??= textResponse(status, `${text}\n`);
    this.#abandon(NOT_RECEIVED);
  }

  /** Discards the rest of the body, unless the handler has received it. */
  discard(): void {
    if (!this.isAdmitted || !this.#isComplete) this.#abandon(NOT_RECEIVED);
  }

  /** Ends the body and returns the bytes that the caller must release to the request budget. */
  close(): number {
    const heldBytes = this.#isComplete ? this.#requestBytes : 0;
    this.#requestBytes -= heldBytes;
    this.fail(400, "Bad Request");
    return heldBytes;
  }

  #receive(chunk: Buffer): void {
    const length = this.#length + chunk.length;
    if (this.#isDiscarding || !this.#charge(length)) return;
    if (length > this.#buffer.length) {
      const grown = Buffer.allocUnsafeSlow(Math.max(length, Math.ceil(1.5 * this.#length)));
      this.#buffer.copy(grown, 0, 0, this.#length);
      this.#buffer = grown;
    }
    chunk.copy(this.#buffer, this.#length);
    this.#length = length;
  }

  /** Charges a body of `length` bytes. Fails the request and returns false if it is too large. */
  #charge(length: number): boolean {
    const connection = this.#connection;
    if (length > connection.limits.messageBytesMax * BODY_BYTES_PER_MESSAGE_BYTE) {
      this.fail(413, "Payload Too Large");
    } else if (length > this.#bytesMax) {
      this.#abandon(new CallRejection(tooLargeStatus(length, this.#bytesMax)));
    } else if (this.isAdmitted ? this.#chargeRequest(length) : this.#chargeBacklog(length)) {
      return true;
    } else this.fail(503, "Service Unavailable");
    return false;
  }

  #chargeRequest(length: number): boolean {
    const more = length - this.#requestBytes;
    if (length > SMALL_REQUEST_BYTES && !this.#connection.requestFits(more)) return false;
    this.#connection.takeRequest(more);
    this.#requestBytes = length;
    return this.#chargeBacklog(0);
  }

  #chargeBacklog(length: number): boolean {
    const bytes = Math.max(0, length - SMALL_REQUEST_BYTES);
    if (!this.#connection.resizeBacklog(bytes - this.#backlogBytes)) return false;
    this.#backlogBytes = bytes;
    return true;
  }

  #deliver(): void {
    if (this.#isComplete) this.#reader?.resolve(this.#buffer.subarray(0, this.#length));
  }

  #abandon(error: CallRejection): void {
    const bytes = this.#requestBytes;
    this.#isDiscarding = true;
    this.#buffer = EMPTY;
    this.#length = this.#requestBytes = 0;
    this.#chargeBacklog(0);
    this.#connection.releaseRequest(bytes);
    this.#reader?.reject(error);
  }
}

const NOT_RECEIVED = new CallRejection({
  code: GrpcStatus.CANCELLED,
  details: "the request body was not received",
});
