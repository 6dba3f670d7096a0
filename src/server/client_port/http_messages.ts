/**
 * Request and response types for HTTP handlers, independent of the HTTP version.
 *
 * @module
 */

import type { Call } from "./methods.ts";

/** An HTTP request. Extends `Call`, so that gRPC handlers can also serve HTTP. */
export interface HttpRequest extends Call {
  /** HTTP method, such as `"GET"`. */
  readonly method: string;
  /** Request URL. Only the path and query are meaningful. */
  readonly url: URL;
  /**
   * Receives the complete body. Call it after routing and authentication; otherwise the body is
   * discarded. That of a GET or HEAD request is always empty.
   *
   * @param bytesMax Maximum size in bytes, if below the server's limit.
   * @throws CallRejection if the body is too large or does not arrive.
   */
  readBody(bytesMax?: number): Promise<Uint8Array>;
  /**
   * Waits for the response budget, and charges it `bytes` until the handler has responded. Call it
   * before building a response of more than a few KiB.
   *
   * @throws CallRejection if the request ends first.
   */
  reserve(bytes: number): Promise<void>;
  /** Aborted when the response is complete or the client disconnects. */
  readonly signal: AbortSignal;
  /**
   * Charges `bytes` of working memory to the response budget, until the request ends or the negated
   * amount is passed.
   */
  hold(bytes: number): void;
  /** See `StreamCall.retain`. */
  retain(bytes: number): boolean;
  /** Whether a short response could be built now, without waiting for memory. */
  hasCapacity(): boolean;
}

/** An HTTP response. */
export interface HttpResponse {
  /** HTTP status code. */
  readonly status: number;
  /** Response headers, with lowercase names. */
  readonly headers?: Readonly<Record<string, string>>;
  /** Complete body, or chunks that are pulled as fast as the client reads them. */
  readonly body: string | Uint8Array | AsyncIterable<string | Uint8Array>;
}

/** Handles an HTTP request. A thrown error results in status 500. */
export type HttpHandler = (request: HttpRequest) => Promise<HttpResponse> | HttpResponse;

/** Creates a plain-text response. */
export function textResponse(status: number, text: string): HttpResponse {
  const headers = {
    "content-type": "text/plain; charset=utf-8",
    "x-content-type-options": "nosniff",
  };
  return { status, headers, body: text };
}
