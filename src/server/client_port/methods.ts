/**
 * Types for defining unary and streaming gRPC methods: codecs, handlers and call context.
 *
 * @module
 */

import type { IncomingHttpHeaders } from "node:http2";
import type { StatusError } from "../base/grpc_status.ts";

/** Per-call context passed to a handler. */
export interface Call {
  /** The client's deadline in Unix milliseconds; `Infinity` if it set none. */
  readonly deadline: number;
  /** Client address and port. */
  readonly peer: string;
  /** gRPC metadata and HTTP/2 headers of the request. */
  readonly metadata: IncomingHttpHeaders;
  /** DER-encoded client certificate; undefined if the server did not request one. */
  readonly certificate: Uint8Array | undefined;
  /** Whether the call was cancelled or already has its final response. */
  readonly isOver: boolean;
  /**
   * Defers `read`, which builds a potentially large response, while too many response bytes are
   * undelivered. Usually calls it synchronously, and never if the call ends while waiting.
   *
   * @param isShort Whether `read` builds at most one chunk. Such reads may use the memory reserved
   * for short responses.
   */
  whenCapacity(read: () => void, isShort?: boolean): void;
  /**
   * Responds with a single message that is generated incrementally, so it need not fit in memory.
   * This completes a unary call. Undefined if the caller needs the whole response in memory.
   *
   * @param bytes Total message length, less than 4 GiB.
   * @param parts Chunks of the message, each consisting of whole fields, pulled as the client
   * reads. Each may be detached once it is written. A thrown error aborts the call.
   */
  sendChunks?(bytes: number, parts: AsyncIterable<Uint8Array>): void;
}

/** Completes a unary call with an error status or a response. */
export type Respond<Response> = (error: StatusError | null, response?: Response) => void;

/** Admission control of a method. */
export interface Admission {
  /**
   * Admits a call by its metadata, before any request is decompressed or decoded. Returns the
   * call's maximum message size in bytes, or `Infinity` for the server's limit. To fail the call,
   * returns a rejected promise; must not throw.
   */
  readonly admit?: (call: Call) => number | Promise<number>;
}

/** Request decoder and response encoder of a method. */
export interface Codec<Request, Response, Bytes = Uint8Array> {
  /** Decodes a request. An error fails the call with `INTERNAL`, except a unary `CallRejection`. */
  readonly decode: (bytes: Uint8Array) => Request;
  /**
   * Encodes a response. May reuse its buffer: the result is copied before the next call. A
   * list of chunks is not copied but handed over, and each may be detached once it is written.
   */
  readonly encode: (response: Response) => Bytes;
}

/**
 * A unary method. `encode` may return several chunks; all but the first are sent without copying
 * and must not be modified.
 */
export interface UnaryMethod<Request, Response>
  extends Admission, Codec<Request, Response, Uint8Array | readonly Uint8Array[]> {
  readonly kind: "unary";
  /** Handles a call and invokes `respond` once. Uses a callback to avoid a promise per call. */
  readonly handle: (request: Request, call: Call, respond: Respond<Response>) => void;
}

/** A client-streaming, server-streaming or bidirectional call. */
export interface StreamCall<Request, Response> extends Call {
  /**
   * Incoming requests, until the client half-closes or the call ends. Unconsumed requests apply
   * backpressure to the client.
   */
  readonly requests: AsyncIterable<Request>;
  /**
   * Aborted when the call ends, for example on cancellation or disconnect. The reason is a
   * `CallRejection` if the server ended the call, as on shutdown.
   */
  readonly signal: AbortSignal;
  /**
   * Sends a response. Under backpressure, returns a promise that resolves when sending may continue
   * or the call ends. Await it to keep memory bounded.
   */
  send(response: Response): Promise<void> | undefined;
  /**
   * Sends one message in chunks, each of which may be detached once it is written. Nothing else may
   * be sent until the promise resolves.
   */
  sendChunks(bytes: number, parts: AsyncIterable<Uint8Array>): Promise<void>;
  /**
   * Charges `bytes` of working memory to the response budget, until the call ends or the negated
   * amount is passed.
   */
  hold(bytes: number): void;
  /**
   * Charges long-lived state to `watchesBytesMax`, or returns false if it does not fit. The handler
   * must release the charge by passing the negated amount.
   */
  retain(bytes: number): boolean;
}

/** A method that streams requests, responses or both. */
export interface StreamMethod<Request, Response> extends Admission, Codec<Request, Response> {
  readonly kind: "stream";
  /**
   * Handles a call. Resolving ends the call with OK; rejecting with a `CallRejection` ends it with
   * that error's status.
   */
  readonly handle: (call: StreamCall<Request, Response>) => Promise<void>;
}

// deno-lint-ignore no-explicit-any
type AnyMessage = any;

/** A unary or streaming method. */
export type Method = UnaryMethod<AnyMessage, AnyMessage> | StreamMethod<AnyMessage, AnyMessage>;

/** Methods by path, in the form `/package.Service/Method`. */
export type Methods = ReadonlyMap<string, Method>;
