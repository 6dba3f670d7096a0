/**
 * Accepts connections and detects their HTTP version: by ALPN with TLS, or by the HTTP/2 preface in
 * plaintext.
 *
 * @module
 */

import { Buffer } from "node:buffer";
import { lstatSync, rmSync } from "node:fs";
import { connect, createServer, type Server, type Socket } from "node:net";
import process from "node:process";
import { createServer as createTlsServer } from "node:tls";
import {
  type Certificates,
  type CertificateSource,
  certificateSource,
  type ClientCertificates,
  closeWhenRevoked,
  isRevoked,
  serverContext,
  tlsErrorMessage,
  type TlsProtocol,
} from "../tls/mod.ts";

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
  /**
   * Whether handlers receive a certificate that passed `checkClient`, to identify the user.
   *
   * @default true
   */
  readonly certificateUsers?: boolean;
  /** TLS versions and cipher suites. */
  readonly protocol?: TlsProtocol;
}

/** Receives a listener's connections. */
export interface SocketSink {
  /** Called for each connection. Returns false to close it. */
  accepted(socket: Socket): boolean;
  /** Called once the HTTP version is known. With TLS, `socket` wraps the accepted socket. */
  serveConnection(socket: Socket, version: 1 | 2): void;
  /** Called instead if TLS fails or the certificate is revoked. Must close `socket` if it is open. */
  rejected?(socket: Socket, remoteAddress: string | undefined, reason: string): void;
}

/** Start of the HTTP/2 connection preface. */
const PREFACE = Buffer.from("PRI * HTTP/2.0");

/** The `remoteAddress` of connections to a Unix socket. Their `remotePort` is a serial number. */
export const UNIX_ADDRESS = "unix";

/** Returns the reason to reject a client certificate, or undefined to accept it. */
type ClientCheck = (certificate: Uint8Array) => string | undefined;

let unixConnections = 0;

/** Throws the errors of the `Listener` constructor for these options, without creating one. */
export function checkServerTls(
  { certificates, clientCertificates = "required", protocol }: ServerTls,
): void {
  serverContext(certificateSource(certificates).current(), clientCertificates, protocol);
}

/** Accepts connections on one address. */
export class Listener {
  readonly #server: Server;
  readonly #unsubscribe: () => void;
  #isUnix = false;

  /**
   * @throws CertificateError if the certificates are invalid, or if client certificates are
   * required without a CA.
   */
  constructor(tls: ServerTls | "insecure", handshakeTimeoutMs: number, sink: SocketSink) {
    if (tls === "insecure") {
      this.#server = createServer((socket) => {
        if (this.#accept(socket, sink)) detectVersion(socket, sink);
      });
      this.#unsubscribe = () => {};
      return;
    }
    const { clientCertificates = "required", protocol } = tls;
    const source = certificateSource(tls.certificates);
    const requestCert = clientCertificates === "required";
    const server = createTlsServer({
      ...serverContext(source.current(), clientCertificates, protocol),
      requestCert,
      rejectUnauthorized: requestCert,
      ALPNProtocols: ["h2", "http/1.1"],
      handshakeTimeout: handshakeTimeoutMs,
    });
    const { rejected = (socket) => void socket.destroy() } = sink;
    server.on("connection", (socket: Socket) => this.#accept(socket, sink));
    server.on("secureConnection", (socket) => {
      socket.on("error", ignore);
      // Node and Deno wrap the accepted socket. Bun upgrades it in place.
      const { _parent: accepted } = socket as { _parent?: Socket };
      if (this.#isUnix && accepted) nameUnixSocket(socket, accepted.remotePort!);
      if (requestCert && source.isRevoked !== undefined) {
        if (isRevoked(socket.getPeerCertificate(true), source)) {
          return rejected(socket, socket.remoteAddress, "its certificate is revoked");
        }
        closeWhenRevoked(socket, source);
      }
      sink.serveConnection(socket, socket.alpnProtocol === "h2" ? 2 : 1);
    });
    server.on("tlsClientError", (error: NodeJS.ErrnoException, socket) => {
      const { remoteAddress } = (socket as { _parent?: Socket })._parent ?? socket;
      const { authorizationError } = socket;
      socket.destroy();
      // A failed verification is reported as a reset, and so is a health check that disconnects.
      // Going by the error code would either hide the former or log the latter.
      if (authorizationError) {
        rejected(
          socket,
          remoteAddress,
          `its certificate failed verification: ${authorizationError}`,
        );
      } else if (error.code === "ERR_SSL_WRONG_VERSION_NUMBER") {
        rejected(socket, remoteAddress, "it does not use TLS, but this listener does");
      } else if (error.code !== "ECONNRESET") {
        rejected(socket, remoteAddress, `the TLS handshake failed: ${tlsErrorMessage(error)}`);
      }
    });
    this.#unsubscribe = source.subscribe(() => {
      server.setSecureContext(serverContext(source.current(), clientCertificates, protocol));
    });
    this.#server = server;
  }

  /**
   * Listens on `host:port` or `unix://path`, and returns the bound port, or 0 for a Unix socket.
   * Replaces a socket file that no process listens on. Rejects with the system error.
   */
  async listen(address: string): Promise<number> {
    this.#isUnix = address.startsWith("unix://");
    if (this.#isUnix) {
      const path = address.slice("unix://".length);
      await removeStaleSocket(path);
      await this.#bind({ path });
      return 0;
    }
    const colon = address.lastIndexOf(":");
    const host = address.slice(0, colon).replace(/^\[(.*)\]$/, "$1");
    await this.#bind({ host, port: Number(address.slice(colon + 1)) });
    return (this.#server.address() as { port: number }).port;
  }

  /** Stops accepting connections. */
  close(): void {
    this.#unsubscribe();
    this.#server.close();
  }

  #bind(options: { path: string } | { host: string; port: number }): Promise<void> {
    const server = this.#server;
    return new Promise((resolve, reject) => {
      server.once("error", reject);
      server.listen(options, () => {
        server.off("error", reject);
        server.on("error", ignore);
        resolve();
      });
    });
  }

  #accept(socket: Socket, sink: SocketSink): boolean {
    socket.on("error", ignore);
    if (this.#isUnix) nameUnixSocket(socket, ++unixConnections);
    if (sink.accepted(socket)) return true;
    socket.destroy();
    return false;
  }
}

/** Gives a Unix connection a remote address and port, by which servers and grpc-js identify it. */
function nameUnixSocket(socket: Socket, serial: number): void {
  Object.defineProperties(socket, {
    remoteAddress: { value: UNIX_ADDRESS, configurable: true },
    remotePort: { value: serial, configurable: true },
  });
}

/**
 * Removes the socket file that a crashed process left behind.
 *
 * @throws Error if the path is another kind of file, or a process listens on it.
 */
async function removeStaleSocket(path: string): Promise<void> {
  const file = lstatSync(path, { throwIfNoEntry: false });
  if (file === undefined) return;
  if (!file.isSocket()) throw new Error("the file exists and is not a socket");
  const code = await new Promise<string | undefined>((resolve) => {
    const probe = connect({ path }, () => {
      probe.destroy();
      resolve("EADDRINUSE");
    });
    probe.on("error", (error: Error & { code?: string }) => resolve(error.code));
  });
  if (code === "ECONNREFUSED" || code === "ENOENT") return rmSync(path, { force: true });
  throw Object.assign(new Error(`the socket is in use (${code})`), { code });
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
