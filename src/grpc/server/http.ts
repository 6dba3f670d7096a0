/**
 * Serves non-gRPC requests on the gRPC port, over HTTP/1 or HTTP/2.
 *
 * @module
 */

import { Buffer } from "node:buffer";
import type { IncomingMessage, ServerResponse } from "node:http";
import type { IncomingHttpHeaders, ServerHttp2Stream } from "node:http2";
import type { Readable, Writable } from "node:stream";
import { clearTimeout, setTimeout } from "node:timers";
import { stopReading } from "./call.ts";
import type { Connection } from "./connection.ts";
import {
  type HttpHandler,
  type HttpRequest,
  type HttpResponse,
  textResponse,
} from "./http_messages.ts";
import { rejectCrossSite } from "./http_origin.ts";
import { SMALL_REQUEST_BYTES } from "./request_reader.ts";
import { readTimeoutMs } from "../metadata.ts";

/** A request and its response stream, independent of the HTTP version. */
interface Exchange {
  readonly method: string;
  readonly path: string;
  readonly headers: IncomingHttpHeaders;
  readonly source: Readable;
  readonly sink: Writable;
  /** Sends the status and the headers. */
  readonly begin: (status: number, headers: Readonly<Record<string, string | number>>) => void;
}

/** Adapts HTTP/1 and HTTP/2 requests to an `HttpHandler`. */
export class HttpAdapter {
  readonly #handler: HttpHandler;
  readonly #isSecure: boolean;
  readonly #isKnown: (name: string) => boolean;

  /** @param isKnown Returns whether a lowercase host name belongs to this server. */
  constructor(handler: HttpHandler, isSecure: boolean, isKnown: (name: string) => boolean) {
    this.#handler = handler;
    this.#isSecure = isSecure;
    this.#isKnown = isKnown;
  }

  /** Serves an HTTP/1 request. */
  serve(request: IncomingMessage, response: ServerResponse, connection: Connection): void {
    const { method = "", url = "", headers } = request;
    const begin: Exchange["begin"] = (status, more) => {
      // A connection with an unread request body cannot be reused.
      const close = request.complete ? {} : { connection: "close" };
      response.writeHead(status, { ...more, ...close });
    };
    const exchange = { method, path: url, headers, source: request, sink: response, begin };
    void this.#serve(exchange, connection);
  }

  /** Serves an HTTP/2 request. */
  serveStream(
    stream: ServerHttp2Stream,
    headers: IncomingHttpHeaders,
    connection: Connection,
  ): void {
    const { ":method": method = "", ":path": path = "" } = headers;
    connection.throttleWrites(stream);
    const begin: Exchange["begin"] = (status, more) => {
      stream.respond({ ":status": status, ...more });
      stream.once("finish", () => stopReading(stream));
    };
    void this.#serve({ method, path, headers, source: stream, sink: stream, begin }, connection);
  }

  async #serve(exchange: Exchange, connection: Connection): Promise<void> {
    const { method, sink, begin } = exchange;
    const ended = new AbortController();
    sink.on("error", () => {});
    sink.once("close", () => ended.abort());
    const { status, headers, body } = await this.#respond(exchange, connection, ended.signal);
    // Discard an unread body, which would otherwise be buffered outside the request budget.
    exchange.source.resume();
    if (ended.signal.aborted) return;
    if (typeof body === "string" || body instanceof Uint8Array) {
      begin(status, { ...headers, "content-length": Buffer.byteLength(body) });
      if (method === "HEAD") sink.end();
      else sendWhole(sink, body, connection);
    } else {
      begin(status, { ...headers });
      await sendChunks(sink, body, connection);
    }
  }

  async #respond(
    { method, path, headers, source }: Exchange,
    connection: Connection,
    signal: AbortSignal,
  ): Promise<HttpResponse> {
    const rejection = rejectCrossSite(method, headers, this.#isSecure, this.#isKnown);
    if (rejection !== undefined) return rejection;
    // HTTP/1 also allows an absolute URL as the request target.
    const url = path.startsWith("/") ? `http://localhost${path}` : path;
    const timeoutMs = readTimeoutMs(headers["grpc-timeout"] as string | undefined);
    if (!URL.canParse(url) || timeoutMs === undefined) return textResponse(400, "Bad Request\n");
    const body = await readBody(source, connection, signal);
    if (!(body instanceof Uint8Array)) return body;
    let heldBytes = 0;
    signal.addEventListener("abort", () => connection.responses.release(heldBytes));
    const request: HttpRequest = {
      method,
      url: new URL(url),
      body,
      signal,
      deadline: Date.now() + timeoutMs,
      peer: connection.peer,
      metadata: metadataOf(headers),
      get certificate() {
        return connection.certificate;
      },
      get isOver() {
        return signal.aborted;
      },
      hold: (bytes) => {
        if (signal.aborted) return;
        heldBytes += bytes;
        if (bytes > 0) connection.responses.take(bytes);
        else connection.responses.release(-bytes);
      },
      whenCapacity: (read, isShort) =>
        connection.responses.whenCapacity(read, () => signal.aborted, isShort),
      hasCapacity: () => connection.responses.hasCapacity(true),
      retain: (bytes) => connection.retain(bytes),
    };
    // The end of the exchange releases the body, which a running handler still holds.
    let release: (() => void) | undefined;
    const keepCharged = (): void => {
      connection.holdRequest(body.length);
      release = connection.deferRelease(body.length);
    };
    if (body.length > SMALL_REQUEST_BYTES) signal.addEventListener("abort", keepCharged);
    try {
      return await this.#handler(request);
    } catch (error) {
      return textResponse(500, `${connection.statusOf(error).details}\n`);
    } finally {
      signal.removeEventListener("abort", keepCharged);
      release?.();
    }
  }
}

/** Converts HTTP headers to gRPC metadata by stripping any `grpc-metadata-` prefix. */
function metadataOf(headers: IncomingHttpHeaders): IncomingHttpHeaders {
  const entries = Object.entries(headers);
  return Object.fromEntries(
    entries.map(([name, value]) => [name.replace(/^grpc-metadata-/, ""), value]),
  );
}

/** Size overhead of base64 in JSON bodies. */
const BODY_BYTES_PER_MESSAGE_BYTE = 4 / 3;

/** Reads a request body. Returns an error response if it exceeds a size or time limit. */
function readBody(
  source: Readable,
  connection: Connection,
  signal: AbortSignal,
): Promise<Uint8Array | HttpResponse> {
  const { messageBytesMax, receiveTimeoutMs } = connection.limits;
  const bytesMax = messageBytesMax * BODY_BYTES_PER_MESSAGE_BYTE;
  const chunks: Buffer[] = [];
  let bytes = 0;
  signal.addEventListener("abort", () => connection.releaseRequest(bytes));
  return new Promise((resolve) => {
    const end = (outcome: Uint8Array | HttpResponse): void => {
      clearTimeout(timer);
      source.off("data", onData);
      source.resume();
      chunks.length = 0;
      resolve(outcome);
    };
    const onData = (chunk: Buffer): void => {
      if (bytes + chunk.length > bytesMax) {
        return end(textResponse(413, "Payload Too Large\n"));
      }
      if (bytes + chunk.length > SMALL_REQUEST_BYTES && !connection.requestFits(chunk.length)) {
        return end(textResponse(503, "Service Unavailable\n"));
      }
      connection.takeRequest(chunk.length);
      bytes += chunk.length;
      chunks.push(chunk);
    };
    const timer = setTimeout(() => end(textResponse(408, "Request Timeout\n")), receiveTimeoutMs);
    source.on("data", onData);
    source.once("end", () => end(Buffer.concat(chunks)));
    // `close` before `end` means that the body was truncated.
    source.once("close", () => end(textResponse(400, "Bad Request\n")));
  });
}

/** Sends a complete body. Aborts the response if the client does not read it in time. */
function sendWhole(sink: Writable, body: string | Uint8Array, connection: Connection): void {
  const bytes = Buffer.byteLength(body);
  connection.takeResponse(bytes);
  const timer = setTimeout(() => sink.destroy(), connection.limits.sendTimeoutMs);
  sink.once("close", () => {
    clearTimeout(timer);
    connection.responses.release(bytes);
  });
  sink.end(body);
}

/** Streams a response body with backpressure. */
async function sendChunks(
  sink: Writable,
  parts: AsyncIterable<string | Uint8Array>,
  connection: Connection,
): Promise<void> {
  const iterator = parts[Symbol.asyncIterator]();
  // Unlike `for await`, a function per part does not retain it while the stream is idle.
  const sendNext = async (): Promise<boolean> => {
    const { done, value: part } = await iterator.next();
    if (done) return false;
    if (sink.destroyed) {
      await iterator.return?.();
      return false;
    }
    const bytes = Buffer.byteLength(part);
    connection.takeResponse(bytes);
    if (!sink.write(part)) await drained(sink, connection.limits.sendTimeoutMs);
    connection.responses.release(bytes);
    return true;
  };
  try {
    while (await sendNext());
    if (!sink.destroyed) sink.end();
  } catch {
    // The status was already sent, so aborting is the only way to signal the error.
    sink.destroy();
  }
}

/** Resolves when `sink` drains or closes. Destroys `sink` after `timeoutMs`. */
function drained(sink: Writable, timeoutMs: number): Promise<void> {
  return new Promise((resolve) => {
    const end = (): void => {
      clearTimeout(timer);
      sink.off("drain", end);
      sink.off("close", end);
      resolve();
    };
    const timer = setTimeout(() => sink.destroy(), timeoutMs);
    sink.once("drain", end);
    sink.once("close", end);
  });
}
