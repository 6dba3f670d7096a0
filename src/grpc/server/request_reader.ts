/**
 * Cuts what a client sends on a stream into messages. Before each stand five bytes: whether it is
 * compressed, and its length.
 *
 * @module
 */

import { Buffer } from "node:buffer";
import type { ServerHttp2Stream } from "node:http2";
import { gunzipSync } from "node:zlib";
import type { Connection } from "./connection.ts";
import { PREFIX_BYTES } from "./frame.ts";
import { GrpcStatus, type StatusError } from "../status.ts";

/** Takes what was read. */
export interface MessageSink {
  /** Whether the call is over, so that nothing more is wanted. */
  readonly isOver: boolean;
  /** A whole message; `heldBytes` of the budget are its own, until they are released. */
  message(bytes: Uint8Array, heldBytes: number): void;
  /** What the client sends cannot be read on. */
  refuse(status: StatusError): void;
}

/** Reads the messages of one call. */
export class MessageReader {
  readonly #stream: ServerHttp2Stream;
  readonly #connection: Connection;
  readonly #isGzip: boolean;
  readonly #sink: MessageSink;
  /** What has arrived of a prefix. */
  #prefix: Buffer | undefined;
  /** A message of which a part has arrived. */
  #message: Buffer | undefined;
  #messageBytes = 0;
  #isCompressed = false;
  /** What arrived while a message waits for room. */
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

  /** Whether it stands between two messages. */
  get isAtBoundary(): boolean {
    return this.#message === undefined && this.#prefix === undefined &&
      this.#stalled === undefined;
  }

  /** Takes what has arrived. */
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

  /** Returns what it leaves for later. */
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
      // The words of gRPC for Go, which people search for.
      const details = `grpc: received message larger than max (${length} vs. ${messageBytesMax})`;
      this.#sink.refuse({ code: GrpcStatus.RESOURCE_EXHAUSTED, details });
      return undefined;
    }
    this.#isCompressed = bytes[0] !== 0;
    const end = PREFIX_BYTES + length;
    if (bytes.length >= end) {
      this.#connection.takeRequest(length);
      this.#deliver(bytes.subarray(PREFIX_BYTES, end));
      return bytes.subarray(end);
    }
    return this.#makeRoom(length, bytes.subarray(PREFIX_BYTES));
  }

  /** Goes on with `rest` at once where there is room for the message; else holds the client back. */
  #makeRoom(length: number, rest: Buffer): Buffer | undefined {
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

  /** Whether the client is held back, as a message of its waits for room. */
  get isStalled(): boolean {
    return this.#stalled !== undefined;
  }

  /** Gives up what has not arrived whole, and returns how many bytes it held of the budget. */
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
      this.#sink.refuse(plain);
    }
  }

  #decompress(bytes: Buffer): Uint8Array | StatusError {
    if (!this.#isGzip) {
      const details = "grpc: a message is compressed, and no grpc-encoding says how";
      return { code: GrpcStatus.INTERNAL, details };
    }
    const { messageBytesMax } = this.#connection.limits;
    try {
      return gunzipSync(bytes, { maxOutputLength: messageBytesMax });
    } catch (error) {
      if ((error as { code?: string }).code === "ERR_BUFFER_TOO_LARGE") {
        const details = `grpc: a message unpacks to more than ${messageBytesMax} bytes`;
        return { code: GrpcStatus.RESOURCE_EXHAUSTED, details };
      }
      return { code: GrpcStatus.INTERNAL, details: "grpc: a message cannot be decompressed" };
    }
  }
}
