/**
 * Serves non-gRPC requests on the gRPC port, over HTTP/1 or HTTP/2.
 *
 * @module
 */

import { Buffer } from "node:buffer";
import { once } from "node:events";
import type { IncomingMessage, ServerResponse } from "node:http";
import type { IncomingHttpHeaders, ServerHttp2Stream } from "node:http2";
import type { Readable, Writable } from "node:stream";
import { clearTimeout, setTimeout } from "node:timers";
import { setTimeout as sleep } from "node:timers/promises";
import type { Refusal } from "./admission.ts";
import { DRAIN_MS_MAX, stopReading } from "./call.ts";
import type { Connection, TimedCall } from "./connection.ts";
import { HttpBody } from "./http_body.ts";
import {
  type HttpHandler,
  type HttpRequest,
  type HttpResponse,
  textResponse,
} from "./http_messages.ts";
import { type HostPolicy, rejectCrossSite } from "./http_origin.ts";
import { SMALL_REQUEST_BYTES } from "./request_reader.ts";
import { readTimeoutMs } from "./metadata.ts";
import { CallRejection, GrpcStatus } from "../base/grpc_status.ts";

/** A request and its response stream, independent of the HTTP version. */
interface Exchange {
  readonly method: string;
  readonly path: string;
  readonly headers: IncomingHttpHeaders;
  readonly source: Readable;
  readonly sink: Writable;
  /** Whether the client must finish sending before it can reliably receive a response. */
  readonly mustDrain: () => boolean;
  /** Sends the status and the headers. */
  readonly begin: (status: number, headers: Readonly<Record<string, string | number>>) => void;
}

/** Adapts HTTP/1 and HTTP/2 requests to an `HttpHandler`. */
export class HttpAdapter {
  readonly #handler: HttpHandler;
  readonly #isSecure: boolean;
  readonly #hosts: HostPolicy;

  constructor(handler: HttpHandler, isSecure: boolean, hosts: HostPolicy) {
    this.#handler = handler;
    this.#isSecure = isSecure;
    this.#hosts = hosts;
  }

  /**
   * Serves an HTTP/1 request once the earlier ones on its connection are answered.
   *
   * @param admission The call slots that the request has taken, or the reason to refuse it.
   */
  serve(
    request: IncomingMessage,
    response: ServerResponse,
    connection: Connection,
    admission: number | Refusal,
  ): void {
    if (typeof admission !== "number") {
      request.resume();
      // The connection closes after this response, so the pipeline does not advance.
      return connection.enqueueHttp1(() => {
        const { status, headers, body } = textResponse(
          admission.httpStatus,
          `${admission.details}\n`,
        );
        response.writeHead(status, { ...headers, connection: "close" }).end(body);
        const timer = setTimeout(() => connection.destroy(), DRAIN_MS_MAX).unref();
        request.socket.once("close", () => clearTimeout(timer));
      });
    }
    const { method = "", url: path = "", headers } = request;
    const hasBody = "transfer-encoding" in headers || Number(headers["content-length"]) > 0;
    const mustDrain = () => hasBody && !request.complete && !request.readableEnded;
    const begin: Exchange["begin"] = (status, more) => {
      // A connection with an unread request body cannot be reused.
      const isLast = mustDrain() || connection.isClosing;
      response.writeHead(status, isLast ? { ...more, connection: "close" } : more);
    };
    const exchange = { method, path, headers, source: request, sink: response, mustDrain, begin };
    const call = new HttpCall(exchange, connection, admission);
    response.once("close", () => connection.dequeueHttp1());
    connection.enqueueHttp1(() => void call.serve(() => this.#respond(exchange, call)));
  }

  /** Serves an HTTP/2 request that has taken `slots` call slots. */
  serveStream(
    stream: ServerHttp2Stream,
    headers: IncomingHttpHeaders,
    connection: Connection,
    slots: number,
  ): void {
    const { ":method": method = "", ":path": path = "" } = headers;
    connection.throttleWrites(stream);
    const begin: Exchange["begin"] = (status, more) => {
      stream.respond({ ":status": status, ...more });
      stream.once("finish", () => stopReading(stream));
    };
    const mustDrain = () => false;
    const exchange = { method, path, headers, source: stream, sink: stream, mustDrain, begin };
    const call = new HttpCall(exchange, connection, slots);
    stream.once("close", () => connection.countReset(stream));
    void call.serve(() => this.#respond(exchange, call));
  }

  #respond({ method, path, headers }: Exchange, call: HttpCall): ReturnType<HttpHandler> {
    const rejection = rejectCrossSite(method, path, headers, this.#isSecure, this.#hosts);
    if (rejection !== undefined) return rejection;
    // HTTP/1 also allows an absolute URL as the request target.
    const url = path.startsWith("/") ? `http://localhost${path}` : path;
    const timeoutMs = readTimeoutMs(headers["grpc-timeout"] as string | undefined);
    if (!URL.canParse(url) || timeoutMs === undefined) return textResponse(400, "Bad Request\n");
    return this.#handler(call.request(new URL(url), Date.now() + timeoutMs));
  }
}

const CANCELLED = new CallRejection({ code: GrpcStatus.CANCELLED, details: "context canceled" });

/** An in-flight HTTP request, from its admission until its response or its connection closes. */
class HttpCall implements TimedCall {
  readonly #exchange: Exchange;
  readonly #connection: Connection;
  readonly #slots: number;
  readonly #body: HttpBody;
  readonly #ended = new AbortController();
  /** Bytes charged to the response budget, including `#reservedBytes`. */
  #heldBytes = 0;
  #reservedBytes = 0;
  #isHandling = false;
  /** Releases the charges of a call that closed before its handler ended. */
  readonly #deferred: (() => void)[] = [];
  /** Whether written data is waiting for the client. */
  #isSending = false;
  #waitedMs = 0;

  constructor(exchange: Exchange, connection: Connection, slots: number) {
    const { method, source, sink } = exchange;
    this.#exchange = exchange;
    this.#connection = connection;
    this.#slots = slots;
    this.#body = new HttpBody(source, connection, method === "GET" || method === "HEAD");
    connection.calls.set(this, this);
    source.on("error", () => {});
    sink.on("error", () => {});
    sink.once("close", () => this.close());
  }

  get isHandling(): boolean {
    return this.#isHandling;
  }

  get #isOver(): boolean {
    return this.#ended.signal.aborted || this.#exchange.sink.destroyed;
  }

  /** Returns the handler's view of the call. */
  request(url: URL, deadline: number): HttpRequest {
    const connection = this.#connection;
    const { signal } = this.#ended;
    return {
      method: this.#exchange.method,
      url,
      signal,
      deadline,
      peer: connection.peer,
      metadata: metadataOf(this.#exchange.headers),
      get certificate() {
        return connection.certificate;
      },
      get isOver() {
        return signal.aborted;
      },
      readBody: (bytesMax = Infinity) => this.#body.read(bytesMax),
      reserve: (bytes) => this.#reserve(bytes),
      hold: (bytes) => this.#hold(bytes),
      whenCapacity: (read, isShort) =>
        connection.responses.whenCapacity(read, () => signal.aborted, isShort),
      hasCapacity: () => connection.responses.hasCapacity(true),
      retain: (bytes) => connection.retain(bytes),
    };
  }

  #hold(bytes: number): void {
    if (this.#ended.signal.aborted) return;
    this.#heldBytes += bytes;
    if (bytes > 0) this.#connection.responses.take(bytes);
    else this.#connection.responses.release(-bytes);
  }

  #reserve(bytes: number): Promise<void> {
    const { signal } = this.#ended;
    return new Promise((resolve, reject) => {
      if (signal.aborted) return reject(CANCELLED);
      signal.addEventListener("abort", () => reject(CANCELLED));
      const take = (): void => {
        this.#reservedBytes += bytes;
        this.#hold(bytes);
        resolve();
      };
      const { responses } = this.#connection;
      // Metrics matter most while the budget is exhausted.
      const release = responses.hasCapacity(true) ? undefined : this.#connection.takeOverdraft();
      if (release === undefined) return responses.whenCapacity(take, () => signal.aborted, true);
      signal.addEventListener("abort", release);
      take();
    });
  }

  /** Runs the handler and sends its response. */
  async serve(respond: () => ReturnType<HttpHandler>): Promise<void> {
    const { method, sink, begin, mustDrain } = this.#exchange;
    const { status, headers, body } = await this.#handle(respond);
    if (mustDrain()) await this.#drainRequest();
    if (this.#isOver) return;
    try {
      if (typeof body === "string" || body instanceof Uint8Array) {
        const bytes = Buffer.byteLength(body);
        begin(status, { ...headers, "content-length": bytes });
        if (method === "HEAD") sink.end();
        else {
          this.#charge(bytes);
          sink.end(body);
        }
      } else {
        begin(status, { ...headers });
        const parts = body[Symbol.asyncIterator]();
        while (await this.#sendNext(parts));
        if (!this.#isOver) sink.end();
      }
      this.#isSending = true;
    } catch {
      // The status was already sent, so aborting is the only way to signal the error.
      sink.destroy();
    }
  }

  async #handle(respond: () => ReturnType<HttpHandler>): Promise<HttpResponse> {
    let response: HttpResponse;
    this.#isHandling = true;
    try {
      response = await respond();
    } catch (error) {
      response = textResponse(500, `${this.#connection.statusOf(error).details}\n`);
    }
    this.#isHandling = false;
    this.#waitedMs = 0;
    for (const release of this.#deferred) release();
    this.#body.discard();
    return this.#body.failure ?? response;
  }

  /** Waits briefly for the end of a discarded body: closing on unread data resets the connection. */
  async #drainRequest(): Promise<void> {
    if (this.#isOver) return;
    const { signal } = this.#ended;
    const timeout = sleep(DRAIN_MS_MAX, undefined, { signal });
    await Promise.race([once(this.#exchange.source, "end", { signal }), timeout]).catch(() => {});
  }

  /** Charges outgoing bytes to the response budget, in place of any reservation. */
  #charge(bytes: number): void {
    this.#connection.takeResponse(bytes);
    this.#heldBytes += bytes;
    this.#hold(-this.#reservedBytes);
    this.#reservedBytes = 0;
  }

  /** Sends one chunk. Unlike `for await`, this does not retain it while the stream is idle. */
  async #sendNext(parts: AsyncIterator<string | Uint8Array>): Promise<boolean> {
    const { done, value: part } = await parts.next();
    if (done) return false;
    if (this.#isOver) {
      await parts.return?.();
      return false;
    }
    const { sink } = this.#exchange;
    const bytes = Buffer.byteLength(part);
    this.#charge(bytes);
    this.#isSending = !sink.write(part);
    if (this.#isSending) await once(sink, "drain", { signal: this.#ended.signal }).catch(() => {});
    this.#isSending = false;
    this.#waitedMs = 0;
    this.#hold(-bytes);
    return true;
  }

  /** Enforces the timeouts for receiving and sending. Time spent in the handler is not counted. */
  tick(tickMs: number): void {
    if (!this.#isSending && !this.#body.isAwaited) return;
    this.#waitedMs += tickMs;
    const { receiveTimeoutMs, sendTimeoutMs } = this.#connection.limits;
    if (!this.#isSending) {
      if (this.#waitedMs >= receiveTimeoutMs) this.#body.fail(408, "Request Timeout");
    } else if (this.#waitedMs >= sendTimeoutMs) this.#exchange.sink.destroy();
  }

  /** HTTP has no status for a response in progress, so the call ends with its connection. */
  reject(): void {}

  close(): void {
    if (this.#ended.signal.aborted) return;
    const connection = this.#connection;
    connection.calls.delete(this);
    // A running handler still holds the call, under the same rules as for gRPC.
    const slots = !this.#isHandling ? 0 : this.#body.isAdmitted ? this.#slots - 1 : this.#slots;
    if (slots > 0) this.#deferred.push(connection.deferRelease("streams", slots));
    connection.releaseSlots(this.#slots - slots);
    const bytes = this.#body.close();
    if (this.#isHandling && bytes > SMALL_REQUEST_BYTES) {
      this.#deferred.push(connection.deferRelease("requests", bytes));
    } else connection.releaseRequest(bytes);
    this.#hold(-this.#heldBytes);
    this.#ended.abort();
  }
}

/** Converts HTTP headers to gRPC metadata by stripping any `grpc-metadata-` prefix. */
function metadataOf(headers: IncomingHttpHeaders): IncomingHttpHeaders {
  const entries = Object.entries(headers);
  return Object.fromEntries(
    entries.map(([name, value]) => [name.replace(/^grpc-metadata-/, ""), value]),
  );
}
