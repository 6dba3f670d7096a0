/** Helpers for gRPC server tests: test methods and a raw HTTP/2 client. */

import { Buffer } from "node:buffer";
import {
  type ClientHttp2Session,
  type ClientHttp2Stream,
  connect,
  type IncomingHttpHeaders,
  type OutgoingHttpHeaders,
  type Settings,
} from "node:http2";
import { connect as connectSocket } from "node:net";
import { setImmediate } from "node:timers/promises";
import {
  GrpcServer,
  type GrpcServerLimits,
  type GrpcServerOptions,
  GrpcStatus,
  type Method,
  type StreamMethod,
  textResponse,
  type UnaryMethod,
} from "../../../src/server/client_port/mod.ts";
import { SILENT_LOGGER } from "../../../src/raft/mod.ts";

/** Options of a plaintext server without methods or HTTP routes. */
export const BARE_SERVER: GrpcServerOptions = {
  tls: "insecure",
  methods: new Map(),
  http: () => textResponse(404, "404 page not found\n"),
  isKnownAs: () => false,
  statusOf: () => ({ code: GrpcStatus.INTERNAL, details: "grpc: the call failed" }),
  limits: {},
  logger: SILENT_LOGGER,
};

const bytes = {
  decode: (message: Uint8Array) => message,
  encode: (message: Uint8Array) => message,
};

/** Defines a unary method on raw bytes. */
export function unary(
  handle: UnaryMethod<Uint8Array, Uint8Array>["handle"],
): UnaryMethod<Uint8Array, Uint8Array> {
  return { ...bytes, kind: "unary", handle };
}

/** Defines a streaming method on raw bytes. */
export function streaming(
  handle: StreamMethod<Uint8Array, Uint8Array>["handle"],
): StreamMethod<Uint8Array, Uint8Array> {
  return { ...bytes, kind: "stream", handle };
}

/** A unary method that returns its request. */
export const echo = unary((request, _call, respond) => respond(null, request));

/** Adds the gRPC length prefix to a message. */
export function framed(message: Uint8Array, isCompressed = false): Buffer {
  const prefix = Buffer.alloc(5);
  prefix[0] = isCompressed ? 1 : 0;
  prefix.writeUInt32BE(message.length, 1);
  return Buffer.concat([prefix, message]);
}

/** Result of a call. */
export interface Outcome {
  /** `grpc-status`; undefined when the stream ended without one. */
  readonly status: string | undefined;
  readonly message: string | undefined;
  /** Raw response body. */
  readonly body: Buffer;
  readonly headers: IncomingHttpHeaders;
}

/** A raw HTTP/2 client without a gRPC library. */
export class BareClient {
  readonly session: ClientHttp2Session;
  /** Resolves when the connection has ended. */
  readonly closed: Promise<void>;

  /**
   * @param localAddress Source IP address.
   * @param settings HTTP/2 settings, such as the initial window size.
   */
  constructor(address: string, localAddress = "127.0.0.1", settings: Settings = {}) {
    const [host, port] = address.split(":");
    this.session = connect(`http://${address}`, {
      settings,
      maxSessionMemory: 1024,
      createConnection: () => connectSocket({ host, port: Number(port), localAddress }),
    });
    this.session.on("error", () => {});
    this.closed = new Promise((resolve) => this.session.once("close", resolve));
  }

  /** Drops the connection. Deferred to avoid an abort in `node:http2` on Node 22. */
  async destroy(): Promise<void> {
    await setImmediate();
    this.session.destroy();
  }

  /** Starts a call without sending a message. */
  open(path: string, headers: OutgoingHttpHeaders = {}): ClientHttp2Stream {
    const stream = this.session.request({
      ":method": "POST",
      ":path": path,
      "content-type": "application/grpc",
      te: "trailers",
      ...headers,
    });
    stream.on("error", () => {});
    return stream;
  }

  /** Sends a complete request and reads the response. */
  call(path: string, body: Uint8Array, headers: OutgoingHttpHeaders = {}): Promise<Outcome> {
    const stream = this.open(path, headers);
    const outcome = outcomeOf(stream);
    stream.end(body);
    return outcome;
  }
}

/** Reads a response to its end. */
export function outcomeOf(stream: ClientHttp2Stream): Promise<Outcome> {
  return new Promise((resolve) => {
    const chunks: Buffer[] = [];
    let headers: IncomingHttpHeaders = {};
    let trailers: IncomingHttpHeaders = {};
    stream.on("response", (received) => headers = received);
    stream.on("trailers", (received) => trailers = received);
    stream.on("data", (chunk: Buffer) => chunks.push(chunk));
    const finish = (): void => {
      // Like a gRPC client, close the stream on completion even if request data is unsent.
      stream.close();
      const all = { ...headers, ...trailers };
      resolve({
        status: all["grpc-status"] as string | undefined,
        message: all["grpc-message"] as string | undefined,
        body: Buffer.concat(chunks),
        headers,
      });
    };
    stream.on("end", finish);
    stream.on("close", finish);
  });
}

/** A running test server and its clients. */
export interface ServedMethods {
  readonly server: GrpcServer;
  readonly address: string;
  /** The default client. `connect` opens additional connections. */
  readonly client: BareClient;
  connect(localAddress?: string): BareClient;
  /** Warnings logged by the server. */
  readonly warnings: readonly string[];
  /** Closes the server with a grace period of 10 ms. */
  close(): Promise<void>;
}

/** Runs `action` against a server with `methods`, keyed by paths such as `"/test/Echo"`. */
export async function withMethods<T>(
  methods: Readonly<Record<string, Method>>,
  action: (served: ServedMethods) => Promise<T>,
  limits: GrpcServerLimits = {},
  options: Partial<GrpcServerOptions> = {},
): Promise<T> {
  const warnings: string[] = [];
  const server = new GrpcServer({
    ...BARE_SERVER,
    methods: new Map(Object.entries(methods)),
    limits,
    logger: { ...SILENT_LOGGER, warn: (text) => void warnings.push(text) },
    ...options,
  });
  const address = `127.0.0.1:${await server.listen("127.0.0.1:0")}`;
  const clients: BareClient[] = [];
  const connectOne = (localAddress?: string): BareClient => {
    const client = new BareClient(address, localAddress);
    clients.push(client);
    return client;
  };
  try {
    const close = () => server.close(10);
    return await action({
      server,
      address,
      client: connectOne(),
      connect: connectOne,
      warnings,
      close,
    });
  } finally {
    await Promise.all(clients.map((client) => client.destroy()));
    await server.close(100);
  }
}
