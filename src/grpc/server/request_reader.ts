/**
 * Splits a request stream into length-prefixed gRPC messages and decompresses them.
 *
 * @module
 */

import { Buffer } from "node:buffer";
import type { ServerHttp2Stream } from "node:http2";
import { gunzipSync } from "node:zlib";
import type { Connection } from "./connection.ts";
import { PREFIX_BYTES } from "./frame.ts";
import { GrpcStatus, type StatusError } from "../status.ts";

/** Receives the messages of a `MessageReader`. */
export interface MessageSink {
  /** Whether the call has ended, so that reading can stop. */
  readonly isOver: boolean;
  /** Receives a complete message. The sink must later release `heldBytes` of request budget. */
  message(bytes: Uint8Array, heldBytes: number): void;
  /** Fails the call because the request stream is invalid. */
  reject(status: StatusError): void;
}

/** Reads the messages of one call. */
export class MessageReader {
  readonly #stream: ServerHttp2Stream;
  readonly #connection: Connection;
  readonly #isGzip: boolean;
  readonly #sink: MessageSink;
  /** Partially received length prefix. */
  #prefix: Buffer | undefined;
  /** Partially received message. */
  #message: Buffer | undefined;
  #messageBytes = 0;
  #isCompressed = false;
  /** Chunks received while waiting for request budget. */
  #stalled: Buffer[] | undefined;

  constructor(
    stream: ServerHttp2Stream,
    connection: Connection,
    encoding: string | undefined,
    sink: MessageSink,
  ) {
    this.#stream = stream;
    this.#connection = connection;
    this.#isGzip = encoding === "gzip";
    this.#sink = sink;
  }

  /** Whether the reader is at a message boundary. */
  get isAtBoundary(): boolean {
    return this.#message === undefined && this.#prefix === undefined &&
      this.#stalled === undefined;
  }

  /** Processes a chunk of request data. */
  push(chunk: Buffer): void {
    if (this.#stalled !== undefined) {
      this.#stalled.push(chunk);
      return;
    }
    let rest: Buffer | undefined = chunk;
    while (rest !== undefined && rest.length > 0 && !this.#sink.isOver) {
      rest = this.#message === undefined ? this.#begin(rest) : this.#continue(rest);
    }
  }

  /** Starts reading a message. Returns the unconsumed bytes. */
  #begin(chunk: Buffer): Buffer | undefined {
    const bytes = this.#prefix === undefined ? chunk : Buffer.concat([this.#prefix, chunk]);
    if (bytes.length < PREFIX_BYTES) {
      this.#prefix = bytes;
      return undefined;
    }
    this.#prefix = undefined;
    const length = bytes.readUInt32BE(1);
    const { messageBytesMax } = this.#connection.limits;
    if (length > messageBytesMax) {
      // Same wording as grpc-go, so that users can search for the error.
      const details = `grpc: received message larger than max (${length} vs. ${messageBytesMax})`;
      this.#sink.reject({ code: GrpcStatus.RESOURCE_EXHAUSTED, details });
      return undefined;
    }
    this.#isCompressed = bytes[0] !== 0;
    const end = PREFIX_BYTES + length;
    if (bytes.length >= end) {
      this.#connection.takeRequest(length);
      this.#deliver(bytes.subarray(PREFIX_BYTES, end));
      return bytes.subarray(end);
    }
    return this.#allocate(length, bytes.subarray(PREFIX_BYTES));
  }

  /** Allocates the message buffer and returns `rest`, or pauses the stream until memory is free. */
  #allocate(length: number, rest: Buffer): Buffer | undefined {
    let isWaiting = false;
    this.#connection.whenRequestFits(length, () => {
      this.#connection.takeRequest(length);
      this.#message = Buffer.allocUnsafeSlow(length);
      this.#messageBytes = 0;
      if (!isWaiting) return;
      const stalled = this.#stalled!;
      this.#stalled = undefined;
      for (const chunk of stalled) this.push(chunk);
      this.#stream.resume();
    }, () => this.#sink.isOver);
    if (this.#message !== undefined) return rest;
    isWaiting = true;
    this.#stalled = [rest];
    this.#stream.pause();
    return undefined;
  }

  #continue(chunk: Buffer): Buffer {
    const message = this.#message!;
    const copied = chunk.copy(message, this.#messageBytes);
    this.#messageBytes += copied;
    if (this.#messageBytes === message.length) {
      this.#message = undefined;
      this.#deliver(message);
    }
    return chunk.subarray(copied);
  }

  /** Whether reading is paused because the request memory budget is exhausted. */
  get isStalled(): boolean {
    return this.#stalled !== undefined;
  }

  /** Discards a partial message and returns the bytes that it had charged to the budget. */
  drop(): number {
    const heldBytes = this.#message?.length ?? 0;
    this.#message = undefined;
    return heldBytes;
  }

  #deliver(bytes: Buffer): void {
    if (!this.#isCompressed) return this.#sink.message(bytes, bytes.length);
    const plain = this.#decompress(bytes);
    if (plain instanceof Uint8Array) this.#sink.message(plain, bytes.length);
    else {
      this.#connection.releaseRequest(bytes.length);
      this.#sink.reject(plain);
    }
  }

  #decompress(bytes: Buffer): Uint8Array | StatusError {
    if (!this.#isGzip) {
      const details = "grpc: received a compressed message, but grpc-encoding names no compression";
      return { code: GrpcStatus.INTERNAL, details };
    }
    const { messageBytesMax } = this.#connection.limits;
    try {
      return gunzipSync(bytes, { maxOutputLength: messageBytesMax });
    } catch (error) {
      if ((error as { code?: string }).code === "ERR_BUFFER_TOO_LARGE") {
        const details = `grpc: decompressed message exceeds ${messageBytesMax} bytes`;
        return { code: GrpcStatus.RESOURCE_EXHAUSTED, details };
      }
      return { code: GrpcStatus.INTERNAL, details: "grpc: cannot decompress the message" };
    }
  }
}
