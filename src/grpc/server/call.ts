/**
 * What a call of either kind has: its headers, its time, its place in the budgets, and an end.
 *
 * @module
 */

import type { Buffer } from "node:buffer";
import type { IncomingHttpHeaders, OutgoingHttpHeaders, ServerHttp2Stream } from "node:http2";
import { constants } from "node:http2";
import { clearTimeout, setTimeout } from "node:timers";
import type { CallCounts } from "./call_counts.ts";
import type { Connection, Timed } from "./connection.ts";
import { wholeMessage } from "./frame.ts";
import { encodeStatusMessage } from "../metadata.ts";
import type { Call } from "./methods.ts";
import { MessageReader, type MessageSink } from "./request_reader.ts";
import { GrpcStatus, type StatusError } from "../status.ts";

/** The headers before a response. */
const RESPONSE_HEADERS: OutgoingHttpHeaders = {
  ":status": 200,
  "content-type": "application/grpc+proto",
};

const WITH_TRAILERS = { waitForTrailers: true, sendDate: false };
const WITHOUT_BODY = { endStream: true, sendDate: false };
/** How requests may be compressed; clients want to know when they were refused. */
const ENCODINGS: OutgoingHttpHeaders = { "grpc-accept-encoding": "identity,gzip" };
const OK_TRAILERS: OutgoingHttpHeaders = { "grpc-status": "0" };

/** The trailers, or headers, that carry a status. */
function statusHeaders({ code, details }: StatusError): OutgoingHttpHeaders {
  return { "grpc-status": String(code), "grpc-message": encodeStatusMessage(details) };
}

/** Answers with a status and nothing else. */
export function rejectStream(stream: ServerHttp2Stream, status: StatusError): void {
  stream.on("error", ignore);
  stream.respond({ ...RESPONSE_HEADERS, ...statusHeaders(status), ...ENCODINGS }, WITHOUT_BODY);
  stopReading(stream);
}

/** How long a client may go on with a request that is answered already, in milliseconds. */
const LEFTOVERS_MS_MAX = 1_000;

/**
 * The response has left: whatever the client still sends is of no use. As a rule it stops when it sees
 * the response. To ask for that at once would be too early, as it overtakes the response on some runtimes.
 */
export function stopReading(stream: ServerHttp2Stream, afterMs: number = LEFTOVERS_MS_MAX): void {
  if (stream.readableEnded) return;
  stream.resume();
  const stop = (): void => stream.close(constants.NGHTTP2_NO_ERROR);
  const timer = setTimeout(stop, afterMs);
  stream.once("close", () => clearTimeout(timer));
}

/** A call that runs. */
export abstract class OpenCall implements Call, MessageSink, Timed {
  readonly deadline: number;
  readonly metadata: IncomingHttpHeaders;
  protected readonly stream: ServerHttp2Stream;
  protected readonly connection: Connection;
  /** Made when a message comes in pieces; most come in one. */
  #reader: MessageReader | undefined;
  #isFinished = false;
  /** For how long it has waited for its client. */
  protected waitedMs = 0;
  /** Bytes of its requests and responses that the budgets count. */
  protected requestBytes = 0;
  protected responseBytes = 0;
  #status: StatusError | undefined;

  readonly #counts: CallCounts;

  constructor(
    stream: ServerHttp2Stream,
    headers: IncomingHttpHeaders,
    connection: Connection,
    deadline: number,
    counts: CallCounts,
  ) {
    this.#counts = counts;
    counts.started++;
    this.stream = stream;
    this.metadata = headers;
    this.connection = connection;
    this.deadline = deadline;
    connection.calls.set(this, this);
    stream.on("error", ignore);
    // A second listener for this event would cost 3 % of a call.
    stream.on("close", () => this.#closed());
  }

  /**
   * Whether it is over: the client has gone, or its response is under way. A stream is destroyed some
   * time before it says that it is closed, and throws when it is answered in between.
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

  whenRoom(read: () => void): void {
    this.connection.whenResponsesFit(read, () => this.isOver);
  }

  /** Takes what the client has sent. */
  protected receive(chunk: Buffer): void {
    if (this.#reader === undefined) {
      const message = wholeMessage(chunk, this.connection.limits.messageBytesMax);
      if (message !== undefined) {
        this.connection.takeRequest(message.length);
        return this.message(message, message.length);
      }
      const encoding = this.metadata["grpc-encoding"] as string | undefined;
      this.#reader = new MessageReader(this.stream, this.connection, encoding, this);
    }
    this.#reader.push(chunk);
  }

  /** Whether a part of a message has arrived. */
  protected get isReceiving(): boolean {
    return this.#reader !== undefined && !this.#reader.isAtBoundary;
  }

  /** Whether the client is held back, as a message of its waits for room. */
  protected get isHeldBack(): boolean {
    return this.#reader !== undefined && this.#reader.isStalled;
  }

  abstract message(bytes: Uint8Array, heldBytes: number): void;
  abstract tick(tickMs: number): void;

  /** Called once when the stream is closed, whoever ended it. */
  protected closed(): void {}

  refuse(status: StatusError): void {
    this.endWith(status);
  }

  /** Begins a response that has a body. */
  protected respond(): void {
    this.stream.respond(RESPONSE_HEADERS, WITH_TRAILERS);
    this.stream.on("wantTrailers", () => {
      this.stream.sendTrailers(
        this.#status === undefined ? OK_TRAILERS : statusHeaders(this.#status),
      );
      const bytes = this.responseBytes;
      this.responseBytes = 0;
      if (bytes > 0) this.connection.responseLeft(bytes);
      const { arrivalTimeoutMs } = this.connection.limits;
      stopReading(this.stream, Math.min(LEFTOVERS_MS_MAX, arrivalTimeoutMs));
    });
  }

  /** Ends the call: with a status that is not OK, or with undefined. */
  protected endWith(status: StatusError | undefined): void {
    if (this.isOver) return;
    this.finish(status?.code ?? GrpcStatus.OK);
    const { stream } = this;
    if (!stream.headersSent) {
      if (status !== undefined) return rejectStream(stream, status);
      this.respond();
    }
    this.#status = status;
    stream.end();
    stream.resume();
  }

  /** Nothing more is wanted of the client but that it takes the response. */
  protected finish(code: number): void {
    this.#counts.ended[code]!++;
    this.#isFinished = true;
    this.waitedMs = 0;
    this.connection.releaseRequest(this.requestBytes + (this.#reader?.drop() ?? 0));
    this.requestBytes = 0;
  }

  #closed(): void {
    const { connection } = this;
    connection.releaseStream(this.stream);
    if (!this.#isFinished) this.finish(GrpcStatus.CANCELLED);
    connection.calls.delete(this);
    connection.releaseResponse(this.responseBytes);
    this.responseBytes = 0;
    this.closed();
  }
}

function ignore(): void {
  // What fails on a stream ends it, and is seen there.
}

/** The status of a call whose request did not arrive in time. */
export function arrivedLate(timeoutMs: number): StatusError {
  const details = `grpc: the request did not arrive within ${timeoutMs} ms`;
  return { code: GrpcStatus.DEADLINE_EXCEEDED, details };
}
