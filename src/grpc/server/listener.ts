/**
 * Accepts connections, in plaintext or over TLS, and finds out which version of HTTP each speaks: over TLS
 * it is agreed on, in plaintext the first bytes tell.
 *
 * @module
 */

import { Buffer } from "node:buffer";
import { createServer, type Server, type Socket } from "node:net";
import process from "node:process";
import { createServer as createTlsServer } from "node:tls";
import {
  type Certificates,
  type CertificateSource,
  certificateSource,
  type ClientCertificates,
  type ClientCheck,
  serverContext,
} from "../../tls/mod.ts";

/** How a server serves over TLS. */
export interface ServerTls {
  /**
   * The certificate it shows; from a source, such as `CertificateFiles`, new connections use what is
   * current.
   */
  readonly certificates: Certificates | CertificateSource;
  /**
   * Whether clients must show a certificate of the authority in `certificates`, which must be there
   * then. Default `"required"`; with `"none"` whoever reaches the server is served.
   */
  readonly clientCertificates?: ClientCertificates;
  /**
   * Says why a certificate, in DER, is not that of a client to serve. All calls of its connection are
   * answered with that, which tells more than a connection that breaks. Default: all are served.
   */
  readonly checkClient?: ClientCheck;
}

/** What becomes of connections. */
export interface SocketSink {
  /** A connection was made; false when it must be closed. */
  accepted(socket: Socket): boolean;
  /** It speaks this version of HTTP. Over TLS the socket is another one, with the same peer. */
  speaks(socket: Socket, version: 1 | 2): void;
}

/** How each connection of HTTP/2 begins. */
const PREFACE = Buffer.from("PRI * HTTP/2.0");

/** Accepts connections on one address. */
export class Listener {
  readonly #server: Server;
  readonly #unsubscribe: () => void;

  /**
   * @param handshakeTimeoutMs how long the handshake of TLS may take.
   * @throws CertificateError when the certificates do not fit together, or clients must show one and
   *   there is no authority to check it against.
   */
  constructor(tls: ServerTls | "insecure", handshakeTimeoutMs: number, sink: SocketSink) {
    if (tls === "insecure") {
      this.#server = createServer((socket) => {
        if (accept(socket, sink)) findVersion(socket, sink);
      });
      this.#unsubscribe = () => {};
      return;
    }
    const { clientCertificates = "required" } = tls;
    const source = certificateSource(tls.certificates);
    const requestCert = clientCertificates === "required";
    const server = createTlsServer({
      ...serverContext(source.current(), clientCertificates),
      requestCert,
      rejectUnauthorized: requestCert,
      ALPNProtocols: ["h2", "http/1.1"],
      handshakeTimeout: handshakeTimeoutMs,
    });
    server.on("connection", (socket: Socket) => accept(socket, sink));
    server.on("secureConnection", (socket) => {
      socket.on("error", ignore);
      sink.speaks(socket, socket.alpnProtocol === "h2" ? 2 : 1);
    });
    server.on("tlsClientError", (_error, socket) => socket.destroy());
    this.#unsubscribe = source.subscribe(() => {
      server.setSecureContext(serverContext(source.current(), clientCertificates));
    });
    this.#server = server;
  }

  /** Listens on `host:port`, and returns the port in use. Rejects with the error of the system. */
  listen(address: string): Promise<number> {
    const colon = address.lastIndexOf(":");
    const host = address.slice(0, colon).replace(/^\[(.*)\]$/, "$1");
    const port = Number(address.slice(colon + 1));
    const server = this.#server;
    return new Promise((resolve, reject) => {
      server.once("error", reject);
      server.listen({ host, port }, () => {
        server.off("error", reject);
        server.on("error", ignore);
        resolve((server.address() as { port: number }).port);
      });
    });
  }

  /** Accepts no more. */
  close(): void {
    this.#unsubscribe();
    this.#server.close();
  }
}

function accept(socket: Socket, sink: SocketSink): boolean {
  socket.on("error", ignore);
  if (sink.accepted(socket)) return true;
  socket.destroy();
  return false;
}

function ignore(): void {
  // The connection closes, and is forgotten then.
}

/** Reads what tells the version, and hands the connection on as if nobody had read it. */
function findVersion(socket: Socket, sink: SocketSink): void {
  let begin: Buffer = Buffer.alloc(0);
  const read = (chunk: Buffer): void => {
    begin = begin.length === 0 ? chunk : Buffer.concat([begin, chunk]);
    const length = Math.min(begin.length, PREFACE.length);
    const isPreface = begin.subarray(0, length).equals(PREFACE.subarray(0, length));
    if (isPreface && length < PREFACE.length) return;
    socket.off("data", read);
    socket.pause();
    socket.unshift(begin);
    sink.speaks(socket, isPreface ? 2 : 1);
    // HTTP/2 of Node and Deno reads below the socket, which must stay paused; that of Bun does not.
    if (!isPreface || process.versions.bun !== undefined) socket.resume();
  };
  socket.on("data", read);
}
