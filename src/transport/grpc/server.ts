/**
 * The grpc-js server on the peer port.
 *
 * @module
 */

import {
  type handleBidiStreamingCall,
  type handleUnaryCall,
  Server,
  ServerCredentials,
  type ServerDuplexStream,
} from "@grpc/grpc-js";
import { createServer } from "node:http2";
import type { Socket } from "node:net";
import { errorMessage } from "../../base/error_message.ts";
import { Listener } from "../net/listener.ts";
import { GrpcStatus } from "../net/status.ts";
import { withPort } from "../../base/address.ts";
import { TransportError } from "../errors.ts";
import { callLimits, FIRST_MESSAGE_BYTES_MAX } from "./call_limits.ts";
import type { Context } from "./context.ts";
import { receiveBytesMax } from "./options.ts";
import { CONNECTION_REJECTED, RAFT_SERVICE } from "./service.ts";

/** The server side of `Deliver` or `SendSnapshot`. */
export type ServerStream = ServerDuplexStream<Uint8Array, Uint8Array>;

/** An implementation of `RaftService`. */
export type RaftHandlers = {
  readonly deliver: handleBidiStreamingCall<Uint8Array, Uint8Array>;
  readonly sendSnapshot: handleBidiStreamingCall<Uint8Array, Uint8Array>;
  readonly ask: handleUnaryCall<Uint8Array, Uint8Array>;
};

/** Maximum number of concurrent calls on one connection. */
const CALLS_MAX = 16;

/** First byte of a TLS connection. */
const TLS_HANDSHAKE = 0x16;

const MIXED_TLS =
  "it uses TLS, but this listener does not. Nodes that differ in this cannot form " +
  'a quorum: see "Turning on peer TLS" in docs/server/security.md';

/**
 * Serves `RaftService`. Connections are accepted here and injected into grpc-js, which cannot limit
 * or evict them itself.
 */
export class PeerServer {
  readonly #context: Context;
  readonly #server: Server;
  /** One listener for each endpoint of `options.listen`. */
  readonly #listeners: readonly Listener[];

  /** @throws CertificateError if the certificates cannot be used. */
  constructor(context: Context, handlers: RaftHandlers) {
    const { options, slots } = context;
    this.#context = context;
    this.#server = new Server({
      "grpc.enable_channelz": 0,
      "grpc.keepalive_time_ms": options.keepaliveMs,
      "grpc.keepalive_timeout_ms": options.keepaliveTimeoutMs,
      "grpc.max_concurrent_streams": CALLS_MAX,
      "grpc.max_receive_message_length": Math.max(
        receiveBytesMax(options),
        FIRST_MESSAGE_BYTES_MAX,
      ),
      interceptors: [callLimits(context)],
    });
    this.#server.addService(RAFT_SERVICE, handlers);
    // The listener terminates TLS, so that it can reload certificates. With credentials, grpc-js
    // would start a second handshake on the decrypted connection.
    const injector = this.#server.createConnectionInjector(ServerCredentials.createInsecure());
    this.#listeners = options.listen.map(({ isSecure }) => {
      const trust = isSecure === false ? undefined : options.tls;
      return new Listener(trust?.listener ?? "insecure", options.connectTimeoutMs, {
        accepted(socket) {
          slots.add(socket);
          return true;
        },
        rejected: (socket, sender, reason) => this.#reject(socket, sender, reason),
        serveConnection: (socket, httpVersion) => {
          if (httpVersion === 1) {
            if (trust === undefined && socket.read(1)?.[0] === TLS_HANDSHAKE) {
              context.recordRejection("rejectedHandshake", `${socket.remoteAddress}`, MIXED_TLS);
            }
            return void socket.destroy();
          }
          slots.replaceSocket(socket);
          if (!trust?.checksConnections) return injector.injectConnection(socket);
          const { remoteAddress } = socket;
          void trust.inboundRejection(socket).catch(errorMessage).then((rejection) => {
            if (rejection !== undefined) this.#reject(socket, remoteAddress, `its ${rejection}`);
            else if (!socket.destroyed) injector.injectConnection(socket);
          });
        },
      });
    });
  }

  /**
   * Starts all listeners and returns their addresses with the bound ports.
   *
   * @throws TransportError `LISTEN_FAILED`.
   */
  async listen(): Promise<string[]> {
    const bound: string[] = [];
    for (const [at, { text, address }] of this.#context.options.listen.entries()) {
      try {
        bound.push(withPort(text, await this.#listeners[at].listen(address)));
      } catch (cause) {
        const message = `cannot listen on ${text}: ${errorMessage(cause)}`;
        throw new TransportError("LISTEN_FAILED", message, { cause });
      }
    }
    return bound;
  }

  /** Logs a rejected connection. If it is open, its certificate is from the CA: tells it the reason. */
  #reject(socket: Socket, sender: string | undefined, reason: string): void {
    // Warnings are throttled by counter. With a single counter, failed handshakes would hide the
    // problem with a member's certificate.
    const counter = socket.destroyed ? "rejectedHandshake" : "rejectedCertificate";
    this.#context.recordRejection(counter, String(sender), reason);
    // A rejected caller could keep the connection open, so leave it to the slot's timer to close.
    if (!socket.destroyed) this.#context.slots.replaceSocket(socket);
    if (socket.destroyed) return;
    const headers = {
      "content-type": "application/grpc",
      "grpc-status": GrpcStatus.FAILED_PRECONDITION,
      "grpc-message": encodeURI(CONNECTION_REJECTED + reason),
    };
    createServer({ settings: { maxConcurrentStreams: 1 } }).on("stream", (stream) => {
      stream.on("error", () => {});
      if (!stream.closed) stream.respond(headers, { endStream: true });
      stream.session?.close();
    }).emit("connection", socket);
  }

  /** Stops listening and closes all connections. */
  close(): void {
    for (const listener of this.#listeners) listener.close();
    this.#context.slots.close();
    this.#server.forceShutdown();
  }
}

/**
 * Returns the caller's verified certificate in DER, or undefined without TLS. It is empty if the
 * TLS connection has closed, which must not pass for plaintext.
 */
export function peerCertificate(
  call: Pick<ServerStream, "getAuthContext">,
): Uint8Array | undefined {
  try {
    return call.getAuthContext().sslPeerCertificate?.raw;
  } catch {
    // grpc-js throws for a closed TLS socket, whose buffered messages it still delivers.
    return new Uint8Array();
  }
}
