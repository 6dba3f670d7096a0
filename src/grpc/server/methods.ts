/**
 * What a method is made of: how its messages are read and written, and the function that serves it.
 * A method either takes one message and answers with one, or is a stream: of requests, of
 * responses, or of both.
 *
 * @module
 */

import type { IncomingHttpHeaders } from "node:http2";
import type { StatusError } from "../status.ts";

/** What a handler knows of a call besides its request. */
export interface Call {
  /** When the client gives it up, as of `Date.now()`; `Infinity` when it does not say. */
  readonly deadline: number;
  /** The client: its address and port. */
  readonly peer: string;
  /** The headers of the call: what gRPC names its metadata, and HTTP/2's own. */
  readonly metadata: IncomingHttpHeaders;
  /** The certificate that the client showed, in DER; undefined when none was asked for. */
  readonly certificate: Uint8Array | undefined;
  /** Whether nobody waits for a response any more, or it is under way. */
  readonly isOver: boolean;
  /**
   * Runs `read`, which makes a response that may be large, once the client has taken enough of those
   * before: at once as a rule. It is never run when the call ends before.
   */
  whenRoom(read: () => void): void;
  /**
   * Answers with one message that is made while it is sent, so that it may be larger than the memory. Whoever
   * made the call is answered then, and no other response is sent. Undefined where all of it is needed at once.
   *
   * @param bytes the length of all parts together, less than 4 GiB.
   * @param parts each is asked for once the client has taken the one before, and copied. An error breaks
   *   off the call.
   */
  sendParts?(bytes: number, parts: Iterable<Uint8Array>): void;
}

/** Takes the outcome of a call: a status that is not OK, or a response. */
export type Respond<Response> = (error: StatusError | null, response?: Response) => void;

/** How messages become bytes and back. */
export interface Codec<Request, Response, Bytes = Uint8Array> {
  /** Decodes a request. An error fails the call with `INTERNAL`, except a unary `CallRejection`. */
  readonly decode: (bytes: Uint8Array) => Request;
  /** Writes a response. The bytes are copied before anything else is encoded. */
  readonly encode: (response: Response) => Bytes;
}

/**
 * A method that takes one message and answers with one. It may encode a response in parts: all but the
 * first are sent without a copy, and must not change.
 */
export interface UnaryMethod<Request, Response>
  extends Codec<Request, Response, Uint8Array | readonly Uint8Array[]> {
  readonly kind: "unary";
  /** Serves a call, and answers once. A callback, as a promise would cost each call more. */
  readonly handle: (request: Request, call: Call, respond: Respond<Response>) => void;
}

/** A call in which at least one side is a stream. */
export interface StreamCall<Request, Response> extends Call {
  /**
   * The requests in their order. It ends when the client has sent its last one and when the call
   * ends. The client is held back while no request is asked for.
   */
  readonly requests: AsyncIterable<Request>;
  /**
   * Aborted when the call ends before its handler does: the client has gone, or gave it up. The reason is a
   * `CallRejection` where the server has ended it, as when it closes.
   */
  readonly signal: AbortSignal;
  /**
   * Sends a response. Where its client has no room for more it returns a promise of when it has, or
   * of the end of the call: whoever waits for it needs memory for one response only.
   */
  send(response: Response): Promise<void> | undefined;
}

/** A method that streams requests, responses or both. */
export interface StreamMethod<Request, Response> extends Codec<Request, Response> {
  readonly kind: "stream";
  /**
   * Serves a call. It ends with OK when the promise resolves, and with the status of the
   * `CallRejection` when it rejects with one.
   */
  readonly handle: (call: StreamCall<Request, Response>) => Promise<void>;
}

// deno-lint-ignore no-explicit-any
type AnyMessage = any;

/** A method of either kind. */
export type Method = UnaryMethod<AnyMessage, AnyMessage> | StreamMethod<AnyMessage, AnyMessage>;

/** The methods that a server serves, by their paths: `/package.Service/Method`. */
export type Methods = ReadonlyMap<string, Method>;
