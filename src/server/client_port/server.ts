/**
 * The gRPC server: connection admission, call dispatch and graceful shutdown.
 *
 * @module
 */

import type { IncomingMessage, Server as Http1Server, ServerResponse } from "node:http";
import {
  createServer as createHttp2Server,
  type Http2Server,
  type IncomingHttpHeaders,
  type ServerHttp2Session,
  type ServerHttp2Stream,
} from "node:http2";
import type { Socket } from "node:net";
import process from "node:process";
import type { Writable } from "node:stream";
import { clearInterval, clearTimeout, setInterval, setTimeout } from "node:timers";
import type { Logger } from "../../api/raft.ts";
import {
  Budget,
  checkServerTls,
  Listener,
  type ServerTls,
  ThrottledLog,
} from "../../api/internal.ts";
import { addressKey, connectionKey } from "./addresses.ts";
import {
  CONNECTION_BYTES,
  HEADER_BYTES_MAX,
  headerBytes,
  HEADERS_TOO_LARGE,
  OVERDRAFTS_MAX,
  type Refusal,
  REFUSAL_BYTES,
  REFUSED_CALLS_MAX,
  SLOT_BYTES,
  slotsFor,
  TOO_MANY_CALLS,
} from "./admission.ts";
import { rejectStream, respondWithoutBody } from "./call.ts";
import type { CallCounts, ServerCounts } from "./call_counts.ts";
import { Connection, newShares, type ServerContext, type Shares } from "./connection.ts";
import { HttpAdapter } from "./http.ts";
import { type HttpHandler, textResponse } from "./http_messages.ts";
import { coalesceWrites } from "./write_coalescing.ts";
import { type CheckedLimits, checkLimits, type GrpcServerLimits } from "./limits.ts";
import { readTimeoutMs } from "./metadata.ts";
import type { Method, Methods } from "./methods.ts";
import { WIDE_WINDOW_BYTES } from "./receive_window.ts";
import { ResponseBudget } from "./response_budget.ts";
import { OpenStreamCall } from "./stream_call.ts";
import { UnaryCall } from "./unary_call.ts";
import {
  CallRejection,
  GRPC_STATUS_NAMES,
  GrpcStatus,
  type StatusError,
} from "../base/grpc_status.ts";

/** Options for `GrpcServer`. */
export interface GrpcServerOptions {
  /** TLS options, or `"insecure"` for plaintext. */
  readonly tls: ServerTls | "insecure";
  /** gRPC methods to serve. */
  readonly methods: Methods;
  /** Handler for non-gRPC requests. */
  readonly http: HttpHandler;
  /** Returns whether a request target is served under a lowercase host name. Prevents DNS rebinding. */
  readonly isKnownAs: (name: string, path: string) => boolean;
  /** Maps a handler error other than `CallRejection` to a gRPC status. */
  readonly statusOf: (error: unknown) => StatusError;
  /** Resource limits that differ from `GRPC_SERVER_LIMITS`. */
  readonly limits: GrpcServerLimits;
  /** Receives warnings about exceeded limits. */
  readonly logger: Logger;
}

/** Options of one listener of a `GrpcServer`. */
export interface ListenOptions {
  /**
   * Serves plaintext even if the server has TLS options.
   *
   * @default false
   */
  readonly isPlaintext?: boolean;
  /**
   * Restricts the listener to gRPC calls, or to the server's HTTP handler. Another handler replaces
   * both. It must be read-only, because any `Host` is then accepted.
   *
   * @default serves both
   */
  readonly only?: "grpc" | "http" | HttpHandler;
}

/** Settings of one listener. */
interface Port {
  readonly tls: ServerTls | "insecure";
  readonly http: HttpAdapter;
  readonly servesGrpc: boolean;
}

/** Time allowed at shutdown for final call statuses to reach clients, in milliseconds. */
const LAST_STATUS_MS = 200;

/** Maximum interval between timeout checks, in milliseconds. */
const TICK_MS_MAX = 1_000;

/** Serves gRPC and HTTP on any number of listeners, which share its limits. */
export class GrpcServer {
  readonly #options: GrpcServerOptions;
  readonly #methods: ReadonlyMap<string, CallCounts & { readonly method: Method }>;
  readonly #context: ServerContext;
  /** Logs exceeded limits, at most once per minute and limit. */
  readonly #rejections: ThrottledLog;
  /** Resource usage of each connected client address. */
  readonly #addresses = new Map<string, Shares>();
  /** Keyed by local and remote address, which a connection's TCP and TLS sockets share. */
  readonly #connections = new Map<string, Connection>();
  readonly #ports = new WeakMap<Connection, Port>();
  readonly #listeners: Listener[] = [];
  readonly #http1: Http1Server;
  readonly #http2: Http2Server;
  readonly #tickMs: number;
  #timer: ReturnType<typeof setInterval> | undefined;
  #closing: Promise<void> | undefined;
  #allClosed: (() => void) | undefined;

  /**
   * Creates a server without listening yet.
   *
   * @throws ConfigError if a limit is invalid.
   * @throws CertificateError if a certificate is invalid.
   */
  constructor(options: GrpcServerOptions) {
    const { tls, methods, logger, statusOf } = options;
    const limits = checkLimits(options.limits);
    this.#options = options;
    this.#methods = new Map(
      [...methods].map((
        [path, method],
      ) => [path, { method, started: 0, ended: GRPC_STATUS_NAMES.map(() => 0) }]),
    );
    this.#rejections = new ThrottledLog(logger, () => performance.now(), { isPeriodic: true });
    this.#context = {
      limits,
      budgets: {
        connections: new Budget(limits.connectionsMax),
        streams: new Budget(limits.streamsMax),
        refused: new Budget(REFUSED_CALLS_MAX),
        requests: new Budget(limits.requestsBytesMax, limits.requestsBytesPerConnectionMax),
        backlog: new Budget(limits.requestsBytesMax),
        responses: new ResponseBudget(limits, (text) => this.#rejections.warn("responses", text)),
        overdrafts: new Budget(OVERDRAFTS_MAX, 1),
        watches: new Budget(limits.watchesBytesMax),
      },
      onLimitExceeded: (reason) => this.#rejections.warn("connection", reason),
      traffic: { receivedBytes: 0, sentBytes: 0 },
      statusOf: (error) => error instanceof CallRejection ? error.status : statusOf(error),
    };
    this.#tickMs = Math.min(
      TICK_MS_MAX,
      Math.ceil(
        Math.min(
          limits.firstByteTimeoutMs,
          limits.receiveTimeoutMs,
          limits.sendTimeoutMs,
          limits.stallTimeoutMs,
          limits.keepaliveMs,
          limits.keepaliveTimeoutMs,
        ) / 4,
      ),
    );
    // Report invalid certificates now instead of in `listen`.
    if (tls !== "insecure") checkServerTls(tls);
    // The runtime must not answer a request by itself, because that would bypass admission.
    // An `import` would also load Node's WebSocket client, which takes 30 ms.
    const { createServer } = process.getBuiltinModule("node:http");
    this.#http1 = createServer({ maxHeaderSize: HEADER_BYTES_MAX, requireHostHeader: false });
    for (const event of ["request", "checkExpectation"] as const) {
      this.#http1.on(event, (request, response) => this.#serveHttp1(request, response));
    }
    // The HTTP/1 server is handed its sockets and never listens. Deno would therefore close them
    // after each response (denoland/deno#35609).
    Object.defineProperty(this.#http1, "listening", { value: true });
    this.#http2 = createHttp2Server(http2Options(limits));
    this.#http2.on("sessionError", () => {});
  }

  /** Returns the cumulative call and traffic counters. */
  counts(): ServerCounts {
    const { budgets, traffic } = this.#context;
    const { connections, streams, refused, requests, backlog, responses, watches } = budgets;
    const memory = [
      usageOf("connections", connections, CONNECTION_BYTES),
      usageOf("calls", streams, SLOT_BYTES),
      usageOf("refused", refused, REFUSAL_BYTES),
      usageOf("backlog", backlog),
      usageOf("requests", requests),
      usageOf("responses", responses.main),
      usageOf("watches", watches),
    ];
    const { waits, evictions } = responses;
    return { calls: this.#methods, traffic, memory, waits, evictions };
  }

  /**
   * Adds a listener on `host:port` or `unix://path`, and returns the bound port, or 0 for a Unix
   * socket. Rejects with the system error.
   */
  async listen(address: string, { isPlaintext, only }: ListenOptions = {}): Promise<number> {
    const tls = isPlaintext ? "insecure" : this.#options.tls;
    const handler = only === "grpc" ? onlyGrpc : only === "http" ? undefined : only;
    // DNS rebinding cannot reach a Unix socket.
    const isKnown = handler || address.startsWith("unix://") ? () => true : this.#options.isKnownAs;
    const hosts = { isKnown, log: (text: string) => this.#rejections.warn("host", text) };
    const http = new HttpAdapter(handler ?? this.#options.http, tls !== "insecure", hosts);
    const port: Port = { tls, http, servesGrpc: only === undefined || only === "grpc" };
    const listener = new Listener(tls, this.#context.limits.firstByteTimeoutMs, {
      accepted: (socket) => this.#accept(socket, port),
      serveConnection: (socket, version) => this.#serveConnection(socket, version, port),
    });
    try {
      const bound = await listener.listen(address);
      if (this.#closing !== undefined) throw new Error("the server is closed");
      this.#listeners.push(listener);
      this.#timer ??= setInterval(() => this.#tick(), this.#tickMs);
      return bound;
    } catch (error) {
      listener.close();
      throw error;
    }
  }

  /** Admits a new connection, or returns false if it must be closed. */
  #accept(socket: Socket, port: Port): boolean {
    const { remoteAddress } = socket;
    // A socket that has already disconnected has no remote address.
    if (remoteAddress === undefined || this.#closing !== undefined) return false;
    const { budgets: { connections }, limits } = this.#context;
    const client = addressKey(remoteAddress);
    const address = this.#addresses.get(client) ?? newShares();
    if (!connections.hasCapacity(address.connections, 1)) {
      const { used } = address.connections;
      const left = limits.connectionsMax - connections.used;
      const text = `rejected a connection from ${remoteAddress}: this address uses ${used} of ` +
        `${limits.connectionsMax} connections, and the remaining ${left} are reserved for others; ` +
        "the option is --max-connections (connectionsMax)";
      this.#rejections.warn("connections", text);
      return false;
    }
    const connection = new Connection(socket, address, this.#context);
    const key = connectionKey(socket);
    this.#connections.set(key, connection);
    this.#ports.set(connection, port);
    this.#addresses.set(client, address);
    socket.once("close", () => {
      // A new connection may reuse the client's port before the old socket's `close` event fires.
      if (this.#connections.get(key) === connection) this.#connections.delete(key);
      connection.release();
      if (address.connections.used === 0) this.#addresses.delete(client);
      if (this.#connections.size === 0) this.#allClosed?.();
    });
    return true;
  }

  /** Hands a connection to the HTTP/1 or HTTP/2 server. */
  #serveConnection(socket: Socket, version: 1 | 2, port: Port): void {
    const connection = this.#connections.get(connectionKey(socket));
    if (connection === undefined) return void socket.destroy();
    if (port.tls !== "insecure") connection.attachTls(socket, port.tls);
    if (version === 1) {
      connection.startHttp1();
      this.#http1.emit("connection", socket);
      return;
    }
    this.#http2.once("session", (session: ServerHttp2Session) => {
      connection.startHttp2(session);
      session.on("stream", (stream, headers, _flags, fields?: string[]) => {
        this.#serveHttp2(stream as ServerHttp2Stream, headers, fields!, connection, port);
      });
    });
    coalesceWrites(socket, () => this.#http2.emit("connection", socket));
  }

  /**
   * Admits a request of any protocol. Returns the call slots that it has taken, the reason to
   * refuse it, or undefined if the connection is closed.
   *
   * @param fields Alternating names and values of the request's headers.
   */
  #admit(
    connection: Connection,
    fields: readonly string[],
    response: Writable,
  ): number | Refusal | undefined {
    if (connection.isClosed) return undefined;
    const { rejection } = connection;
    const bytes = headerBytes(fields);
    const slots = slotsFor(bytes);
    let refusal = TOO_MANY_CALLS;
    if (rejection !== undefined) {
      refusal = { code: GrpcStatus.UNAUTHENTICATED, httpStatus: 401, details: rejection };
    } else if (bytes > HEADER_BYTES_MAX) refusal = HEADERS_TOO_LARGE;
    else if (connection.takeSlots(slots)) return slots;
    else {
      const { budgets: { streams }, limits } = this.#context;
      const text =
        `rejected a call from ${connection.peer}: ${streams.used} calls are in flight, ` +
        `and the server limit is ${limits.streamsMax}; the option is --max-calls (streamsMax)`;
      this.#rejections.warn("streams", text);
    }
    return connection.trackRefusal(response) ? refusal : undefined;
  }

  #serveHttp1(request: IncomingMessage, response: ServerResponse): void {
    const connection = this.#connections.get(connectionKey(request.socket));
    if (connection === undefined || connection.rejection !== undefined) {
      return void request.socket.destroy();
    }
    const admission = this.#admit(connection, request.rawHeaders, response);
    if (admission === undefined) return;
    this.#ports.get(connection)!.http.serve(request, response, connection, admission);
  }

  #serveHttp2(
    stream: ServerHttp2Stream,
    headers: IncomingHttpHeaders,
    fields: readonly string[],
    connection: Connection,
    port: Port,
  ): void {
    const slots = this.#admit(connection, fields, stream);
    if (slots === undefined) return void stream.on("error", () => {});
    const isGrpc = headers["content-type"]?.startsWith("application/grpc");
    if (typeof slots !== "number") {
      if (isGrpc) return rejectStream(stream, slots);
      return respondWithoutBody(stream, { ":status": slots.httpStatus });
    }
    if (!port.servesGrpc || !isGrpc) {
      return port.http.serveStream(stream, headers, connection, slots);
    }
    const served = this.#methods.get(headers[":path"] ?? "");
    if (served === undefined) {
      const details = `grpc: unknown method ${headers[":path"] ?? ""}`;
      return rejectCall(stream, connection, slots, { code: GrpcStatus.UNIMPLEMENTED, details });
    }
    const encoding = headers["grpc-encoding"];
    if (encoding !== undefined && encoding !== "identity" && encoding !== "gzip") {
      return rejectCall(stream, connection, slots, unknownEncoding(String(encoding)));
    }
    const timeoutMs = readTimeoutMs(headers["grpc-timeout"] as string | undefined);
    if (timeoutMs === undefined) return rejectCall(stream, connection, slots, MALFORMED_TIMEOUT);
    const deadline = timeoutMs === Infinity ? Infinity : Date.now() + timeoutMs;
    const { method } = served;
    if (method.kind === "unary") {
      new UnaryCall(stream, headers, connection, deadline, method, served, slots).start();
    } else new OpenStreamCall(stream, headers, connection, deadline, method, served, slots).start();
  }

  #tick(): void {
    for (const connection of this.#connections.values()) connection.tick(this.#tickMs);
    this.#context.budgets.responses.tick(this.#tickMs);
  }

  /**
   * Stops listening, waits up to `graceMs` for in-flight calls, then closes all connections.
   * Idempotent.
   *
   * @param drainMs A longer limit for unary calls that are being handled. Streams may never end, so
   * it would only delay their failover.
   */
  close(graceMs: number, drainMs: number = 0): Promise<void> {
    this.#closing ??= this.#close(graceMs, performance.now() + drainMs);
    return this.#closing;
  }

  async #close(graceMs: number, deadline: number): Promise<void> {
    for (const listener of this.#listeners) listener.close();
    for (const connection of this.#connections.values()) connection.close();
    await this.#allClosedWithin(graceMs);
    // Send UNAVAILABLE so that clients fail over. Not all clients retry after a stream reset.
    for (const call of this.#calls()) if (!call.isHandling) call.reject(STOPPED);
    while (performance.now() < deadline && this.#calls().some((call) => call.isHandling)) {
      await this.#allClosedWithin(LAST_STATUS_MS);
    }
    for (const call of this.#calls()) call.reject(STOPPED);
    await this.#allClosedWithin(LAST_STATUS_MS);
    for (const connection of this.#connections.values()) connection.destroy();
    clearInterval(this.#timer);
  }

  #calls() {
    return [...this.#connections.values()].flatMap(({ calls }) => [...calls.values()]);
  }

  async #allClosedWithin(ms: number): Promise<void> {
    if (this.#connections.size === 0) return;
    await new Promise<void>((resolve) => {
      const timer = setTimeout(resolve, ms);
      this.#allClosed = () => {
        clearTimeout(timer);
        resolve();
      };
    });
  }
}

/** Returns the usage and the size of a budget in bytes. */
function usageOf(budget: string, { used, total }: Budget, unitBytes = 1) {
  return { budget, used: used * unitBytes, limit: total * unitBytes };
}

/** Rejects a call that has already acquired its slots. */
function rejectCall(
  stream: ServerHttp2Stream,
  connection: Connection,
  slots: number,
  status: StatusError,
): void {
  stream.on("close", () => {
    connection.releaseSlots(slots);
    connection.countReset(stream);
  });
  rejectStream(stream, status);
}

const STOPPED: StatusError = {
  code: GrpcStatus.UNAVAILABLE,
  details: "grpc: the server has stopped",
};

const MALFORMED_TIMEOUT: StatusError = {
  code: GrpcStatus.INTERNAL,
  details: "grpc: grpc-timeout is malformed",
};

function unknownEncoding(encoding: string): StatusError {
  const details = `grpc: requests compressed with ${encoding} are not supported`;
  return { code: GrpcStatus.UNIMPLEMENTED, details };
}

function onlyGrpc() {
  return textResponse(415, "this port serves only gRPC: use an HTTP listener\n");
}

function http2Options(limits: CheckedLimits) {
  return {
    settings: {
      maxConcurrentStreams: limits.streamsPerConnectionMax,
      maxHeaderListSize: HEADER_BYTES_MAX,
      initialWindowSize: WIDE_WINDOW_BYTES,
    },
    // Raise Node's limits, which close the whole connection, so that this server's limits apply
    // instead. Node frees cancelled streams late and counts their successors as rejected.
    maxSessionRejectedStreams: 2 ** 32 - 1,
    maxSessionMemory: Number.MAX_SAFE_INTEGER,
    streamResetBurst: 2 * limits.resetsMax,
    streamResetRate: 2 * limits.resetsPerSecondMax,
  };
}
