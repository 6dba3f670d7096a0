/**
 * Requests and responses of HTTP, as handlers see them, whichever version carries them.
 *
 * @module
 */

import type { Call } from "./methods.ts";

/** A request: a call like those of gRPC, so that the same handlers can serve both. */
export interface HttpRequest extends Call {
  /** Such as `"GET"`. */
  readonly method: string;
  /** The path and what follows it; the host says nothing. */
  readonly url: URL;
  /** The whole body. */
  readonly body: Uint8Array;
  /** Aborted when the client has its response, or is gone. */
  readonly signal: AbortSignal;
  /** Counts bytes that the response is made from, until then: others wait while there is too much. */
  hold(bytes: number): void;
}

/** A response. */
export interface HttpResponse {
  /** Such as 200. */
  readonly status: number;
  /** The headers, by their names in lower case. */
  readonly headers?: Readonly<Record<string, string>>;
  /** The whole body, or its parts as they come about; these are asked for as the client takes them. */
  readonly body: string | Uint8Array | AsyncIterable<string | Uint8Array>;
}

/** Answers requests. What it throws is answered with 500. */
export type HttpHandler = (request: HttpRequest) => Promise<HttpResponse> | HttpResponse;

/** Text as the response to a request. */
export function textResponse(status: number, text: string): HttpResponse {
  const headers = {
    "content-type": "text/plain; charset=utf-8",
    "x-content-type-options": "nosniff",
  };
  return { status, headers, body: text };
}
