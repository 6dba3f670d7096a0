/**
 * Splits a request stream into length-prefixed gRPC messages and decompresses them.
 *
 * A message is charged to the request budget at its decompressed size. Data that must wait, for
 * that budget or for the call, is charged to the backlog budget, and fails the call if it does not
 * fit there. With a single budget, waiting data could fill it and nothing would make progress.
 *
 * @module
 */

import { Buffer } from "node:buffer";
import type { ServerHttp2Stream } from "node:http2";
import { gunzipSync } from "node:zlib";
import type { Connection } from "./connection.ts";
import { PREFIX_BYTES, unpinned } from "./frame.ts";
import { PAUSED_STREAM_BYTES } from "./receive_window.ts";
import { GrpcStatus, type StatusError } from "../base/grpc_status.ts";

/** Bytes that a call may hold even if a budget is exhausted, so that small requests never wait. */
export const SMALL_REQUEST_BYTES = 4096;

const BACKLOG_FULL: StatusError = {
  code: GrpcStatus.RESOURCE_EXHAUSTED,
  details: "grpc: too much request data is waiting: send fewer large requests at a time",
};

/** Receives the messages of a `MessageReader`. */
export interface MessageSink {
  /** Whether the call has ended, so that reading can stop. */
  readonly isOver: boolean;
  /** Whether the call accepts a message now. It must call `read` when this becomes true. */
  readonly isReady: boolean;
  /** Maximum size of a message, both before and after decompression. */
  readonly messageBytesMax: number;
  /** Receives a complete message. The sink must later release its bytes to the request budget. */
  message(bytes: Uint8Array): void;
  /** Called after the last message, once the client has finished sending. */
  halfClosed(): void;
  /** Fails the call because the request stream is invalid or exceeds a limit. */
  reject(status: StatusError): void;
}

/** Reads the messages of one call. */
export class MessageReader {
  readonly #stream: ServerHttp2Stream;
  readonly #connection: Connection;
  readonly #isGzip: boolean;
  readonly #sink: MessageSink;
  /** Received data that is not part of `#message` yet. */
  #backlog: Buffer[] = [];
  #backlogBytes = 0;
  /** Bytes charged to the backlog budget. */
  #chargedBytes = 0;
  /** Partially received message, charged to the request budget. */
  #message: Buffer | undefined;
  #messageBytes = 0;
  #isCompressed = false;
  /** Complete message that awaits decompression, charged to the backlog budget. */
  #compressed: Buffer | undefined;
  /** Request budget that the reader is waiting for, or 0. */
  #awaitedBytes = 0;
  #isReading = false;
  #isPaused = false;
  #isEndPending = false;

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
    return this.#backlogBytes === 0 && (this.#message ?? this.#compressed) === undefined;
  }

  /** Whether the reader is waiting for the server rather than for the client. */
  get isStalled(): boolean {
    return this.#awaitedBytes > 0 || !this.#sink.isReady;
  }

  /** Processes a chunk of request data. */
  push(chunk: Buffer): void {
    const backlog = this.#backlog;
    // Merge small chunks, whose overhead would otherwise exceed the bytes that they are charged.
    if (backlog.length > 0 && backlog.at(-1)!.length < SMALL_REQUEST_BYTES) {
      backlog.push(Buffer.concat([backlog.pop()!, chunk]));
    } else backlog.push(this.isStalled ? Buffer.from(chunk) : chunk);
    this.#backlogBytes += chunk.length;
    this.read();
  }

  /** Processes the end of the request stream. */
  end(): void {
    this.#isEndPending = true;
    this.read();
  }

  /** Delivers as many messages as the sink and the request budget accept. */
  read(): void {
    if (this.#isReading) return;
    this.#isReading = true;
    while (!this.#sink.isOver && !this.isStalled && this.#step());
    this.#isReading = false;
    if (this.#sink.isOver) return;
    if (this.#backlog.length > 0) this.#backlog[0] = unpinned(this.#backlog[0]);
    this.#chargeBacklog();
    if (!this.#isEndPending || this.isStalled) return;
    this.#isEndPending = false;
    // Another call may be releasing budget further up the stack. Do not run a handler inside it.
    queueMicrotask(() => this.#sink.halfClosed());
  }

  /** Discards all data and returns the bytes that the caller must release to the request budget. */
  drop(): number {
    const heldBytes = this.#message?.length ?? 0;
    this.#message = this.#compressed = undefined;
    this.#backlog = [];
    this.#backlogBytes = this.#awaitedBytes = 0;
    this.#chargeBacklog();
    return heldBytes;
  }

  /** Advances the current message. Returns false if that needs more data. */
  #step(): boolean {
    if (this.#compressed !== undefined) this.#decompress(this.#compressed);
    else if (this.#backlogBytes < (this.#message === undefined ? PREFIX_BYTES : 1)) return false;
    else if (this.#message === undefined) this.#begin();
    else this.#continue(this.#message);
    return true;
  }

  #begin(): void {
    const backlog = this.#backlog;
    while (backlog[0].length < PREFIX_BYTES) backlog.unshift(Buffer.concat(backlog.splice(0, 2)));
    const [first] = backlog;
    const length = first.readUInt32BE(1);
    const { messageBytesMax } = this.#sink;
    if (length > messageBytesMax) return this.#sink.reject(tooLargeStatus(length, messageBytesMax));
    if (length > SMALL_REQUEST_BYTES && !this.#fitsOrWait(length)) return;
    this.#connection.takeRequest(length);
    this.#isCompressed = first[0] !== 0;
    const body = this.#consume(PREFIX_BYTES + length).subarray(PREFIX_BYTES);
    if (body.length === length) return this.#complete(unpinned(body));
    this.#message = Buffer.allocUnsafeSlow(length);
    this.#messageBytes = body.copy(this.#message);
  }

  #continue(message: Buffer): void {
    const offset = this.#messageBytes;
    this.#messageBytes += this.#consume(message.length - offset).copy(message, offset);
    if (this.#messageBytes < message.length) return;
    this.#message = undefined;
    this.#complete(message);
  }

  /** Removes up to `bytesMax` from the first chunk of the backlog. */
  #consume(bytesMax: number): Buffer {
    const [first] = this.#backlog;
    this.#backlogBytes -= Math.min(first.length, bytesMax);
    if (first.length <= bytesMax) return this.#backlog.shift()!;
    this.#backlog[0] = first.subarray(bytesMax);
    return first.subarray(0, bytesMax);
  }

  #complete(bytes: Buffer): void {
    if (!this.#isCompressed) return this.#sink.message(bytes);
    // Decompression may have to wait, and a waiter that holds request budget could deadlock.
    this.#compressed = bytes;
    this.#connection.releaseRequest(bytes.length);
  }

  /** The decompressed size is unknown in advance, so one message may exceed the budget. */
  #decompress(bytes: Buffer): void {
    if (!this.#fitsOrWait(1)) return;
    this.#compressed = undefined;
    const plain = this.#isGzip ? gunzip(bytes, this.#sink.messageBytesMax) : NO_ENCODING;
    if (!(plain instanceof Uint8Array)) return this.#sink.reject(plain);
    this.#connection.holdRequest(plain.length);
    this.#sink.message(plain);
  }

  /** Returns whether the request budget has capacity. If not, reading continues once it has. */
  #fitsOrWait(bytes: number): boolean {
    if (this.#connection.requestFits(bytes)) return true;
    this.#awaitedBytes = bytes;
    this.#connection.whenRequestFits(bytes, () => {
      this.#awaitedBytes = 0;
      this.read();
    }, () => this.#sink.isOver);
    return false;
  }

  /**
   * Charges the waiting data, and pauses the stream if that uses less memory than continuing to
   * read.
   */
  #chargeBacklog(): void {
    const connection = this.#connection;
    const mustPause = Math.max(this.#backlogBytes, this.#awaitedBytes) > PAUSED_STREAM_BYTES;
    const bytes = this.#backlogBytes + (this.#compressed?.length ?? 0) +
      (mustPause ? PAUSED_STREAM_BYTES : 0);
    const charge = Math.max(0, bytes - SMALL_REQUEST_BYTES);
    if (!connection.resizeBacklog(charge - this.#chargedBytes)) {
      return this.#sink.reject(BACKLOG_FULL);
    }
    this.#chargedBytes = charge;
    if (mustPause === this.#isPaused) return;
    this.#isPaused = mustPause;
    if (mustPause) connection.window!.pause(this.#stream);
    else connection.window!.resume(this.#stream);
  }
}

/** Returns the status for an oversized message, in grpc-go's words so that users can search it. */
export function tooLargeStatus(bytes: number, bytesMax: number): StatusError {
  const details = `grpc: received message larger than max (${bytes} vs. ${bytesMax})`;
  return { code: GrpcStatus.RESOURCE_EXHAUSTED, details };
}

const NO_ENCODING: StatusError = {
  code: GrpcStatus.INTERNAL,
  details: "grpc: received a compressed message, but grpc-encoding names no compression",
};

function gunzip(bytes: Buffer, bytesMax: number): Uint8Array | StatusError {
  try {
    return gunzipSync(bytes, { maxOutputLength: bytesMax });
  } catch (error) {
    if ((error as { code?: string }).code === "ERR_BUFFER_TOO_LARGE") {
      const details = `grpc: decompressed message exceeds ${bytesMax} bytes`;
      return { code: GrpcStatus.RESOURCE_EXHAUSTED, details };
    }
    return { code: GrpcStatus.INTERNAL, details: "grpc: cannot decompress the message" };
  }
}
