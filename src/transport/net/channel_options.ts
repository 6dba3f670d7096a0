/**
 * Channel options and credentials shared by all grpc-js clients.
 *
 * @module
 */

import {
  CallCredentials,
  ChannelCredentials,
  type ChannelOptions,
  type experimental,
} from "@grpc/grpc-js";
import type { Socket } from "node:net";
import { connect, type ConnectionOptions, type TLSSocket } from "node:tls";
import { certificateProblem } from "../tls/node_name.ts";

/**
 * Options for a direct, unshared connection without retries. Proxy environment variables and
 * service configs in DNS are ignored.
 */
export const CHANNEL_OPTIONS: Readonly<ChannelOptions> = {
  "grpc.enable_channelz": 0,
  "grpc.enable_http_proxy": 0,
  "grpc.enable_retries": 0,
  "grpc.service_config_disable_resolution": 1,
  "grpc.use_local_subchannel_pool": 1,
};

/**
 * Returns the gRPC target for `host:port` or `unix://path`. `dns:` stops a host from being parsed
 * as a scheme.
 */
export function channelTarget(address: string): string {
  return address.startsWith("unix://") ? address.replace("//", "") : `dns:${address}`;
}

/**
 * Credentials for one channel that can close its sockets. `Client.close()` alone leaves the
 * connection to an unresponsive server open.
 */
export class ClosableCredentials extends ChannelCredentials {
  /** The most recent socket error after the TCP handshake, such as a rejected certificate. */
  lastError: Error | undefined;
  /** Called after each successful TLS handshake. */
  onSecure: ((socket: TLSSocket) => void) | undefined;
  readonly #tls: ConnectionOptions | undefined;
  readonly #onConnect: ((socket: Socket) => void) | undefined;
  readonly #sockets = new Set<Socket>();
  #isClosed = false;

  /**
   * @param tls Options for `tls.connect`, with `host` or `servername`; undefined for plaintext.
   * @param onConnect Called after each TCP handshake.
   */
  constructor(tls: ConnectionOptions | undefined, onConnect?: (socket: Socket) => void) {
    super();
    this.#onConnect = onConnect;
    this.#tls = tls;
  }

  /** Destroys all sockets, including those that connect later. Call it after `Client.close()`. */
  close(): void {
    this.#isClosed = true;
    for (const socket of this.#sockets) socket.destroy();
  }

  override _isSecure(): boolean {
    return this.#tls !== undefined;
  }

  override _equals(other: ChannelCredentials): boolean {
    return other === this;
  }

  override _createSecureConnector(): experimental.SecureConnector {
    return {
      connect: (socket) => {
        const { remoteAddress: host, remotePort: port } = socket;
        return this.#connect(socket).catch(async (error) => {
          // Deno gives this code to every invalid certificate, and withholds the certificate.
          if (
            error.code === "UNABLE_TO_VERIFY_LEAF_SIGNATURE" && port !== undefined &&
            !this.#isClosed
          ) {
            const problem = await this.#inspect(host, port).catch(() => undefined);
            if (problem !== undefined) error.message = `its certificate ${problem}`;
          }
          throw this.lastError = error;
        });
      },
      waitForReady: () => Promise.resolve(),
      getCallCredentials: () => CallCredentials.createEmpty(),
      destroy() {},
    };
  }

  /** Connects without verification, only to find the fault in the server's certificate. */
  async #inspect(host: string | undefined, port: number): Promise<string> {
    const { servername, cert, key } = this.#tls!;
    const socket = connect({ host, port, servername, cert, key, rejectUnauthorized: false });
    this.#sockets.add(socket);
    try {
      await new Promise((resolve, reject) => {
        socket.on("secureConnect", resolve).on("error", reject).on("close", reject);
      });
      const { raw } = socket.getPeerCertificate();
      return certificateProblem(raw, "serverAuth") ?? "is not from a trusted CA";
    } finally {
      socket.destroy();
    }
  }

  #connect(tcp: Socket): Promise<experimental.SecureConnectResult> {
    return new Promise((resolve, reject) => {
      if (this.#isClosed) return reject(new Error("the channel is closed"));
      this.#onConnect?.(tcp);
      const secure = this._isSecure();
      const socket = secure ? connect({ ...this.#tls, socket: tcp, ALPNProtocols: ["h2"] }) : tcp;
      this.#sockets.add(socket);
      socket.on("error", (error) => {
        this.lastError = error;
        reject(error);
        socket.destroy();
      });
      socket.once("close", () => {
        this.#sockets.delete(socket);
        reject(new Error("the connection closed during the TLS handshake"));
      });
      if (!secure) return resolve({ socket, secure });
      socket.once("secureConnect", () => {
        this.onSecure?.(socket as TLSSocket);
        resolve({ socket, secure });
      });
    });
  }
}
