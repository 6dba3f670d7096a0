/**
 * Accepts connections and detects their HTTP version: by ALPN with TLS, or by the HTTP/2 preface in
 * plaintext.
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

/** Server TLS options. */
export interface ServerTls {
  /**
   * Server certificates. With a source such as `CertificateFiles`, new connections use the most
   * recently loaded certificates.
   */
  readonly certificates: Certificates | CertificateSource;
  /**
   * Whether clients must present a certificate. `"required"` needs a CA in `certificates` to verify
   * it; `"none"` accepts any client.
   *
   * @default "required"
   */
  readonly clientCertificates?: ClientCertificates;
  /**
   * Checks a DER-encoded client certificate and returns a reason to reject it, if any. All calls on
   * the connection then fail with that reason, which is easier to diagnose than a disconnect.
   *
   * @default accepts every verified certificate
   */
  readonly checkClient?: ClientCheck;
}

/** Receives a listener's connections. */
export interface SocketSink {
  /** Called for each TCP connection. Returns false to close it. */
  accepted(socket: Socket): boolean;
  /** Called once the HTTP version is known. With TLS, `socket` wraps the accepted TCP socket. */
  serveConnection(socket: Socket, version: 1 | 2): void;
}

/** Start of the HTTP/2 connection preface. */
const PREFACE = Buffer.from("PRI * HTTP/2.0");

/** Accepts connections on one address. */
export class Listener {
  readonly #server: Server;
  readonly #unsubscribe: () => void;

  /**
   * @throws CertificateError if the certificates are invalid, or if client certificates are
   * required without a CA.
   */
  constructor(tls: ServerTls | "insecure", handshakeTimeoutMs: number, sink: SocketSink) {
    if (tls === "insecure") {
      this.#server = createServer((socket) => {
        if (accept(socket, sink)) detectVersion(socket, sink);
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
      sink.serveConnection(socket, socket.alpnProtocol === "h2" ? 2 : 1);
    });
    server.on("tlsClientError", (_error, socket) => socket.destroy());
    this.#unsubscribe = source.subscribe(() => {
      server.setSecureContext(serverContext(source.current(), clientCertificates));
    });
    this.#server = server;
  }

  /** Listens on `host:port` and returns the bound port. Rejects with the system error. */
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

  /** Stops accepting connections. */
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
  // A socket error also closes the socket, and the `close` handler cleans up.
}

/** Peeks at a plaintext connection's first bytes to detect its HTTP version. */
function detectVersion(socket: Socket, sink: SocketSink): void {
  let begin: Buffer = Buffer.alloc(0);
  const read = (chunk: Buffer): void => {
    begin = begin.length === 0 ? chunk : Buffer.concat([begin, chunk]);
    const length = Math.min(begin.length, PREFACE.length);
    const isPreface = begin.subarray(0, length).equals(PREFACE.subarray(0, length));
    if (isPreface && length < PREFACE.length) return;
    socket.off("data", read);
    socket.pause();
    socket.unshift(begin);
    sink.serveConnection(socket, isPreface ? 2 : 1);
    // Node and Deno read HTTP/2 from the native handle, so the socket must stay paused. Bun reads
    // from the socket itself.
    if (!isPreface || process.versions.bun !== undefined) socket.resume();
  };
  socket.on("data", read);
}
