/**
 * Base class of unary and streaming calls: metadata, deadline, resource accounting and status.
 *
 * @module
 */

import type { Buffer } from "node:buffer";
import type { IncomingHttpHeaders, OutgoingHttpHeaders, ServerHttp2Stream } from "node:http2";
import { constants } from "node:http2";
import { clearTimeout, setTimeout } from "node:timers";
import type { CallCounts } from "./call_counts.ts";
import type { Connection, TimedCall } from "./connection.ts";
import { frameOf, wholeMessage } from "./frame.ts";
import { encodeStatusMessage } from "./metadata.ts";
import type { Admission, Call } from "./methods.ts";
import { MessageReader, type MessageSink, SMALL_REQUEST_BYTES } from "./request_reader.ts";
import { GrpcStatus, type StatusError } from "../base/grpc_status.ts";
import { freeWritten } from "./free_written.ts";

const RESPONSE_HEADERS: OutgoingHttpHeaders = {
  ":status": 200,
  "content-type": "application/grpc+proto",
};

const WITH_TRAILERS = { waitForTrailers: true, sendDate: false };
const WITHOUT_BODY = { endStream: true, sendDate: false };
/** Supported request compressions, advertised when a call is rejected. */
const ENCODINGS: OutgoingHttpHeaders = { "grpc-accept-encoding": "identity,gzip" };
const OK_TRAILERS: OutgoingHttpHeaders = { "grpc-status": "0" };

/** Encodes a gRPC status as headers or trailers. */
function statusHeaders({ code, details }: StatusError): OutgoingHttpHeaders {
  return { "grpc-status": String(code), "grpc-message": encodeStatusMessage(details) };
}

/** Sends a trailers-only response with an error status. */
export function rejectStream(stream: ServerHttp2Stream, status: StatusError): void {
  respondWithoutBody(stream, { ...RESPONSE_HEADERS, ...statusHeaders(status), ...ENCODINGS });
}

/** Sends a response that consists of headers only, which flow control cannot hold back. */
export function respondWithoutBody(stream: ServerHttp2Stream, headers: OutgoingHttpHeaders): void {
  stream.on("error", ignore);
  // The client may have cancelled the stream already, and responding would then throw.
  if (stream.destroyed || stream.closed) return;
  stream.respond(headers, WITHOUT_BODY);
  stopReading(stream);
}

/** Time for which a client may keep sending after the response, in milliseconds. */
export const DRAIN_MS_MAX = 1_000;

/**
 * Discards the rest of a request after the response was sent, and resets the stream if it is still
 * open after `afterMs`. An immediate reset would overtake the response on some runtimes.
 */
export function stopReading(stream: ServerHttp2Stream, afterMs: number = DRAIN_MS_MAX): void {
  if (stream.readableEnded) return;
  stream.resume();
  const stop = (): void => stream.close(constants.NGHTTP2_NO_ERROR);
  const timer = setTimeout(stop, afterMs);
  stream.once("close", () => clearTimeout(timer));
}

/** An in-flight gRPC call. */
export abstract class OpenCall<Method extends Admission> implements Call, MessageSink, TimedCall {
  readonly deadline: number;
  readonly metadata: IncomingHttpHeaders;
  protected readonly stream: ServerHttp2Stream;
  protected readonly connection: Connection;
  protected readonly method: Method;
  /** Created lazily, because most messages arrive in a single chunk. */
  #reader: MessageReader | undefined;
  #isAdmitted = false;
  /** Whether a response message is partially written. */
  #isInMessage = false;
  #endWrite: (() => void) | undefined;
  #isFinished = false;
  #isHandling = false;
  #isAdmitting = false;
  /** Call slots held, or 0 once the stream has closed. */
  #slots: number;
  /** Releases the slots of a call that closed before its admission or its handler ended. */
  #releaseSlots: (() => void) | undefined;
  /** Releases the request of a call that ended before its handler did. */
  #releaseRequest: (() => void) | undefined;
  messageBytesMax = 0;
  /** Time that the call has spent waiting for the client. */
  protected waitedMs = 0;
  /** Request and response bytes that this call has charged to the server's budgets. */
  protected requestBytes = 0;
  protected responseBytes = 0;
  #status: StatusError | undefined;

  readonly #counts: CallCounts;

  constructor(
    stream: ServerHttp2Stream,
    headers: IncomingHttpHeaders,
    connection: Connection,
    deadline: number,
    method: Method,
    counts: CallCounts,
    slots: number,
  ) {
    this.#slots = slots;
    this.#counts = counts;
    counts.started++;
    this.stream = stream;
    this.metadata = headers;
    this.connection = connection;
    this.deadline = deadline;
    this.method = method;
    connection.calls.set(this, this);
    stream.on("error", ignore);
    // Use a single `close` listener: a second would add 3% to the cost of a call.
    stream.on("close", () => this.close());
  }

  /**
   * Whether the call has finished or the client has disconnected. Also checks `destroyed`, because
   * responding on a destroyed stream throws even before the stream reports `closed`.
   */
  get isOver(): boolean {
    return this.#isFinished || this.stream.destroyed || this.stream.closed;
  }

  get peer(): string {
    return this.connection.peer;
  }

  get certificate(): Uint8Array | undefined {
    return this.connection.certificate;
  }

  whenCapacity(read: () => void, isShort?: boolean): void {
    this.connection.responses.whenCapacity(read, () => !this.#isWritable, isShort);
  }

  get #isWritable(): boolean {
    const { destroyed, closed, writableEnded } = this.stream;
    return !destroyed && !closed && !writableEnded && this.#slots > 0;
  }

  /** Charges outgoing bytes to the response budget until they are written. */
  protected charge(bytes: number): void {
    this.responseBytes += bytes;
    this.connection.takeResponse(bytes);
  }

  /** Writes a charged chunk. Resolves once flow control lets it through or the stream closes. */
  protected write(chunk: Uint8Array): Promise<void> {
    return new Promise((resolve) => {
      if (!this.#isWritable || chunk.length === 0) return resolve();
      this.#endWrite = resolve;
      const { length } = chunk;
      this.stream.write(chunk, (error) => {
        if (!error) freeWritten(chunk, this.stream);
        resolve();
        this.waitedMs = 0;
        // If the stream has closed, its response bytes were already released.
        if (this.responseBytes === 0) return;
        this.responseBytes -= length;
        this.connection.responseWritten(length);
      });
    });
  }

  /** Writes a message of `bytes` bytes, pulling each chunk once the previous one is written. */
  protected async writeChunks(bytes: number, parts: AsyncIterable<Uint8Array>): Promise<void> {
    this.#isInMessage = true;
    try {
      const prefix = frameOf(new Uint8Array(), bytes);
      this.charge(prefix.length);
      await this.write(prefix);
      for await (const part of parts) {
        if (!this.#isWritable) return;
        this.charge(part.length);
        await this.write(part);
      }
      this.#isInMessage = false;
    } catch (error) {
      this.stream.destroy(error as Error);
    }
  }

  get isReady(): boolean {
    return this.#isAdmitted;
  }

  /** Starts receiving. Request data stays in the backlog until the method has admitted the call. */
  start(): void {
    this.stream.on("data", (chunk: Buffer) => this.#receive(chunk));
    this.stream.on("end", () => {
      if (this.#reader === undefined && this.#isAdmitted) this.halfClosed();
      else this.#openReader().end();
    });
    const admission = this.method.admit?.(this) ?? Infinity;
    if (typeof admission === "number") return this.#admit(admission);
    this.#isAdmitting = true;
    admission.finally(() => {
      this.#isAdmitting = false;
      this.#releaseSlots?.();
    }).then((bytesMax) => this.#admit(bytesMax))
      .catch((error) => this.reject(this.connection.statusOf(error)));
  }

  #admit(messageBytesMax: number): void {
    if (this.isOver) return;
    this.messageBytesMax = Math.min(messageBytesMax, this.connection.limits.messageBytesMax);
    this.#isAdmitted = true;
    this.admitted();
    this.readBacklog();
  }

  #receive(chunk: Buffer): void {
    if (this.isOver) return;
    if (this.#reader === undefined && this.isReady) {
      const message = wholeMessage(chunk, this.messageBytesMax);
      if (message !== undefined && this.connection.requestFits(message.length)) {
        this.connection.takeRequest(message.length);
        return this.message(message);
      }
    }
    this.#openReader().push(chunk);
  }

  #openReader(): MessageReader {
    const encoding = this.metadata["grpc-encoding"] as string | undefined;
    return this.#reader ??= new MessageReader(this.stream, this.connection, encoding, this);
  }

  /** Continues reading after `isReady` has become true. */
  protected readBacklog(): void {
    this.#reader?.read();
  }

  /** Whether a request message is partially received. */
  protected get isReceiving(): boolean {
    return this.#reader !== undefined && !this.#reader.isAtBoundary;
  }

  /** Whether request data is waiting for admission, the request budget or the handler. */
  protected get isStalled(): boolean {
    return this.#reader !== undefined && this.#reader.isStalled;
  }

  abstract message(bytes: Uint8Array): void;
  abstract halfClosed(): void;
  abstract tick(tickMs: number): void;

  /** Called once when the call is admitted, before its first message. */
  protected admitted(): void {}

  /** Called once when either side closes the stream. */
  protected closed(): void {}

  reject(status: StatusError): void {
    this.endWith(status);
  }

  /** Sends the response headers and arranges for trailers to follow the body. */
  protected respond(): void {
    this.stream.respond(RESPONSE_HEADERS, WITH_TRAILERS);
    this.stream.on("wantTrailers", () => {
      this.stream.sendTrailers(
        this.#status === undefined ? OK_TRAILERS : statusHeaders(this.#status),
      );
      const bytes = this.responseBytes;
      this.responseBytes = 0;
      if (bytes > 0) this.connection.responseWritten(bytes);
      const { receiveTimeoutMs } = this.connection.limits;
      stopReading(this.stream, Math.min(DRAIN_MS_MAX, receiveTimeoutMs));
    });
  }

  /** Ends the call with an error status, or with OK if `status` is undefined. */
  protected endWith(status: StatusError | undefined): void {
    if (this.isOver) return;
    this.finish(status?.code ?? GrpcStatus.OK);
    const { stream } = this;
    // A status cannot follow a partial message, so reset the stream instead.
    if (this.#isInMessage) return void stream.destroy(new Error(status?.details));
    if (!stream.headersSent) {
      if (status !== undefined) return rejectStream(stream, status);
      this.respond();
    }
    this.#status = status;
    stream.end();
    stream.resume();
  }

  /** Called before the handler starts. From then on it may hold the request. */
  protected handlerStarted(): void {
    this.#isHandling = true;
  }

  /** Called when the handler has responded or failed. */
  protected handlerEnded(): void {
    this.#isHandling = false;
    this.#releaseRequest?.();
    this.#releaseSlots?.();
  }

  /** Marks the call as finished, counts its status and releases its request memory. */
  protected finish(code: number): void {
    this.#counts.ended[code]!++;
    this.#isFinished = true;
    this.waitedMs = 0;
    if (this.#isHandling && this.requestBytes > SMALL_REQUEST_BYTES) {
      this.#releaseRequest = this.connection.deferRelease("requests", this.requestBytes);
      this.requestBytes = 0;
    }
    this.connection.releaseRequest(this.requestBytes + (this.#reader?.drop() ?? 0));
    this.requestBytes = 0;
  }

  close(): void {
    const { connection } = this;
    const slots = this.#slots;
    if (slots === 0) return;
    this.#slots = 0;
    // A pending admission retains the whole call. A handler's own queue bounds all but the headers.
    const held = this.#isAdmitting ? slots : this.#isHandling ? slots - 1 : 0;
    if (held > 0) this.#releaseSlots = connection.deferRelease("streams", held);
    connection.releaseSlots(slots - held);
    connection.countReset(this.stream);
    if (!this.#isFinished) this.finish(GrpcStatus.CANCELLED);
    connection.calls.delete(this);
    connection.responses.release(this.responseBytes);
    this.responseBytes = 0;
    this.#endWrite?.();
    this.closed();
  }
}

function ignore(): void {
  // A stream error also closes the stream, and the `close` handler cleans up.
}

/** Returns the status for a request that was not received in time. */
export function receiveTimeoutStatus(timeoutMs: number): StatusError {
  const details = `grpc: the request did not arrive within ${timeoutMs} ms`;
  return { code: GrpcStatus.DEADLINE_EXCEEDED, details };
}
