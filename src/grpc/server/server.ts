/**
 * `GrpcServer`: serves gRPC, and other requests of HTTP, on one port. HTTP/2 is the runtime's; what gRPC
 * adds to it is in this room.
 *
 * @module
 */

import { createServer as createHttp1Server, type Server as Http1Server } from "node:http";
import {
  createServer as createHttp2Server,
  type Http2Server,
  type IncomingHttpHeaders,
  type ServerHttp2Session,
  type ServerHttp2Stream,
} from "node:http2";
import type { Socket } from "node:net";
import { clearInterval, clearTimeout, setInterval, setTimeout } from "node:timers";
import { type Logger, SILENT_LOGGER } from "../../raft/mod.ts";
import { Addresses } from "./addresses.ts";
import { Budget } from "./budget.ts";
import { rejectStream } from "./call.ts";
import { type CallCounts, newCallCounts, type ServerCounts } from "./call_counts.ts";
import { Connection, peerOf, type ServerContext } from "./connection.ts";
import { HttpSide } from "./http.ts";
import { type HttpHandler, textResponse } from "./http_messages.ts";
import { joinWrites } from "./write_coalescing.ts";
import { type CheckedLimits, checkLimits, type GrpcServerLimits } from "./limits.ts";
import { Listener, type ServerTls, type SocketSink } from "./listener.ts";
import { readTimeoutMs } from "../metadata.ts";
import type { Method, Methods } from "./methods.ts";
import { RejectionLog } from "./rejections.ts";
import { CallRejection, GrpcStatus, type StatusError } from "../status.ts";
import { OpenStreamCall } from "./stream_call.ts";
import { UnaryCall } from "./unary_call.ts";

/** What a `GrpcServer` is made of. */
export interface GrpcServerOptions {
  /** Certificates, or plaintext, which must be asked for. */
  readonly tls: ServerTls | "insecure";
  /** The methods of gRPC. */
  readonly methods: Methods;
  /** Answers other requests of HTTP. Default: with 404. */
  readonly http?: HttpHandler;
  /** Whether a name, in lower case, is one of this server; see {@linkcode HttpSide}. Default: none. */
  readonly isKnownAs?: (name: string) => boolean;
  /**
   * What a call is answered with whose handler threw this, unless it is a `CallRejection`. Default:
   * `INTERNAL`, and nothing of the error.
   */
  readonly statusOf?: (error: unknown) => StatusError;
  /** What clients may take. */
  readonly limits?: GrpcServerLimits;
  /** Where to log. Default: nowhere. */
  readonly logger?: Logger;
}

/** How long the last status of calls may take to arrive when the server closes, in milliseconds. */
const LAST_STATUS_MS = 200;

/** The longest tick, in milliseconds; a shorter limit on time has shorter ones. */
const TICK_MS_MAX = 1_000;

/** Serves gRPC and HTTP on one port. */
export class GrpcServer implements SocketSink {
  readonly #tls: ServerTls | "insecure";
  readonly #methods: ReadonlyMap<string, { readonly method: Method; readonly counts: CallCounts }>;
  readonly #context: ServerContext;
  readonly #refusals: RejectionLog;
  readonly #addresses = new Addresses();
  /** By address and port: over TLS one connection has two sockets. */
  readonly #connections = new Map<string, Connection>();
  readonly #listener: Listener;
  readonly #http: HttpSide;
  readonly #http1: Http1Server;
  readonly #http2: Http2Server;
  readonly #tickMs: number;
  #timer: ReturnType<typeof setInterval> | undefined;
  #closing: Promise<void> | undefined;
  #allClosed: (() => void) | undefined;

  /**
   * Checks the options; `listen` listens.
   *
   * @throws ConfigError when a limit is invalid; CertificateError when a certificate is.
   */
  constructor(options: GrpcServerOptions) {
    const { tls, methods, http = notFound, isKnownAs = () => false } = options;
    const limits = checkLimits(options.limits ?? {});
    this.#tls = tls;
    this.#methods = new Map(
      [...methods].map(([path, method]) => [path, { method, counts: newCallCounts() }]),
    );
    this.#refusals = new RejectionLog(options.logger ?? SILENT_LOGGER);
    const { statusOf = () => CALL_FAILED } = options;
    this.#context = {
      limits,
      budgets: {
        connections: new Budget(limits.connectionsMax),
        streams: new Budget(limits.streamsMax),
        requests: new Budget(limits.requestsBytesMax, limits.requestsBytesPerConnectionMax),
        responses: new Budget(limits.responsesBytesMax, limits.responsesBytesPerConnectionMax),
      },
      refused: (reason) => this.#refusals.add("connection", reason),
      traffic: { receivedBytes: 0, sentBytes: 0 },
      statusOf: (error) => error instanceof CallRejection ? error.status : statusOf(error),
    };
    this.#tickMs = Math.min(
      TICK_MS_MAX,
      Math.ceil(
        Math.min(
          limits.firstByteTimeoutMs,
          limits.arrivalTimeoutMs,
          limits.takingTimeoutMs,
          limits.keepaliveMs,
          limits.keepaliveTimeoutMs,
        ) / 4,
      ),
    );
    this.#listener = new Listener(tls, limits.firstByteTimeoutMs, this);
    this.#http = new HttpSide(http, tls !== "insecure", isKnownAs);
    this.#http1 = createHttp1Server((request, response) => {
      const connection = this.#connections.get(peerOf(request.socket));
      if (connection === undefined || connection.refusal !== undefined) {
        return void request.socket.destroy();
      }
      connection.answerHttp1(response);
      this.#http.serve(request, response, connection);
    });
    // It is given its connections. Deno ends them after a response unless it listens (denoland/deno#35609).
    Object.defineProperty(this.#http1, "listening", { value: true });
    this.#http2 = createHttp2Server(http2Options(limits));
    this.#http2.on("sessionError", () => {});
  }

  /** What it has counted since it was made. */
  counts(): ServerCounts {
    const calls = [...this.#methods].map(([path, { counts }]) => [path, counts] as const);
    return { calls: new Map(calls), traffic: this.#context.traffic };
  }

  /** Listens on `host:port`, and returns the port in use. Rejects with the error of the system. */
  async listen(address: string): Promise<number> {
    const port = await this.#listener.listen(address);
    this.#timer = setInterval(() => this.#tick(), this.#tickMs);
    return port;
  }

  /** Decides on a new connection. */
  accepted(socket: Socket): boolean {
    const { remoteAddress } = socket;
    // It may be gone already.
    if (remoteAddress === undefined || this.#closing !== undefined) return false;
    const { budgets: { connections }, limits } = this.#context;
    const address = this.#addresses.sharesOf(remoteAddress);
    if (!connections.hasRoom(address.connections, 1)) {
      const { used } = address.connections;
      const left = limits.connectionsMax - connections.used;
      const text = `a connection of ${remoteAddress} is refused: it has ${used} of at most ` +
        `${limits.connectionsMax}, and the ${left} left are for others`;
      this.#refusals.add("connections", text);
      return false;
    }
    const connection = new Connection(socket, address, this.#context);
    this.#connections.set(connection.peer, connection);
    socket.once("close", () => this.#forget(connection, remoteAddress));
    return true;
  }

  /** Begins to serve a connection. */
  speaks(socket: Socket, version: 1 | 2): void {
    const connection = this.#connections.get(peerOf(socket));
    if (connection === undefined) return void socket.destroy();
    if (this.#tls !== "insecure") connection.secured(socket, this.#tls.checkClient);
    if (version === 1) {
      connection.speaksHttp1();
      this.#http1.emit("connection", socket);
      return;
    }
    this.#http2.once("session", (session: ServerHttp2Session) => {
      connection.speaksHttp2(session);
      session.on("stream", (stream, headers) => {
        this.#serve(stream as ServerHttp2Stream, headers, connection);
      });
    });
    joinWrites(socket, () => this.#http2.emit("connection", socket));
  }

  #serve(stream: ServerHttp2Stream, headers: IncomingHttpHeaders, connection: Connection): void {
    const { refusal } = connection;
    if (refusal !== undefined) {
      return rejectStream(stream, { code: GrpcStatus.UNAUTHENTICATED, details: refusal });
    }
    if (!connection.takeStream()) {
      const { budgets: { streams }, limits } = this.#context;
      const text = `a call of ${connection.peer} is refused: ${streams.used} are under way, and ` +
        `at most ${limits.streamsMax} may be`;
      this.#refusals.add("streams", text);
      return rejectStream(stream, TOO_MANY_CALLS);
    }
    if (!headers["content-type"]?.startsWith("application/grpc")) {
      releaseOnClose(stream, connection);
      return this.#http.serveStream(stream, headers, connection);
    }
    const served = this.#methods.get(headers[":path"] ?? "");
    if (served === undefined) {
      const details = `grpc: unknown method ${headers[":path"] ?? ""}`;
      return rejectCall(stream, connection, { code: GrpcStatus.UNIMPLEMENTED, details });
    }
    const encoding = headers["grpc-encoding"];
    if (encoding !== undefined && encoding !== "identity" && encoding !== "gzip") {
      return rejectCall(stream, connection, unknownEncoding(String(encoding)));
    }
    const timeoutMs = readTimeoutMs(headers["grpc-timeout"] as string | undefined);
    if (timeoutMs === undefined) return rejectCall(stream, connection, MALFORMED_TIMEOUT);
    const deadline = timeoutMs === Infinity ? Infinity : Date.now() + timeoutMs;
    const { method, counts } = served;
    if (method.kind === "unary") {
      new UnaryCall(stream, headers, connection, deadline, method, counts);
    } else new OpenStreamCall(stream, headers, connection, deadline, method, counts);
  }

  #tick(): void {
    for (const connection of this.#connections.values()) connection.tick(this.#tickMs);
    this.#refusals.tick(this.#tickMs);
  }

  #forget(connection: Connection, remoteAddress: string): void {
    // The port of a client may be in use again before we hear that its last connection has closed.
    if (this.#connections.get(connection.peer) === connection) {
      this.#connections.delete(connection.peer);
    }
    connection.release();
    this.#addresses.forget(remoteAddress);
    if (this.#connections.size === 0) this.#allClosed?.();
  }

  /**
   * Stops listening and lets calls under way end, for at most `graceMs`; connections that are still open
   * then are cut. Idempotent.
   */
  close(graceMs: number): Promise<void> {
    this.#closing ??= this.#close(graceMs);
    return this.#closing;
  }

  async #close(graceMs: number): Promise<void> {
    this.#listener.close();
    for (const connection of this.#connections.values()) connection.close();
    await this.#allClosedWithin(graceMs);
    // Clients try again elsewhere then, which not all do after a stream that was cut.
    for (const connection of this.#connections.values()) connection.rejectCalls(STOPPED);
    await this.#allClosedWithin(LAST_STATUS_MS);
    for (const connection of this.#connections.values()) connection.destroy();
    clearInterval(this.#timer);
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

/** Gives back the place of a stream that is no call; a call does so itself. */
function releaseOnClose(stream: ServerHttp2Stream, connection: Connection): void {
  stream.on("close", () => connection.releaseStream(stream));
}

/** Refuses a call that has taken a place. */
function rejectCall(
  stream: ServerHttp2Stream,
  connection: Connection,
  status: StatusError,
): void {
  releaseOnClose(stream, connection);
  rejectStream(stream, status);
}

const STOPPED: StatusError = {
  code: GrpcStatus.UNAVAILABLE,
  details: "grpc: the server has stopped",
};

const CALL_FAILED: StatusError = {
  code: GrpcStatus.INTERNAL,
  details: "grpc: the call failed",
};

const MALFORMED_TIMEOUT: StatusError = {
  code: GrpcStatus.INTERNAL,
  details: "grpc: grpc-timeout is malformed",
};

const TOO_MANY_CALLS: StatusError = {
  code: GrpcStatus.RESOURCE_EXHAUSTED,
  details: "grpc: too many calls are under way",
};

function unknownEncoding(encoding: string): StatusError {
  const details = `grpc: requests compressed with ${encoding} are not supported`;
  return { code: GrpcStatus.UNIMPLEMENTED, details };
}

function notFound() {
  return textResponse(404, "404 page not found\n");
}

function http2Options(limits: CheckedLimits) {
  return {
    settings: { maxConcurrentStreams: limits.streamsPerConnectionMax },
    // What follows are limits of Node that close a whole connection; ours hold instead. Node frees a
    // stream that was given up a little late, and counts the next one as refused.
    maxSessionRejectedStreams: 2 ** 32 - 1,
    maxSessionMemory: Number.MAX_SAFE_INTEGER,
    streamResetBurst: 2 * limits.resetsMax,
    streamResetRate: 2 * limits.resetsPerSecondMax,
  };
}
