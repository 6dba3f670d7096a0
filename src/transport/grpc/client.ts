/**
 * The grpc-js client for calls to other nodes.
 *
 * @module
 */

import { Client, type ClientDuplexStream, connectivityState, status } from "@grpc/grpc-js";
import { isIP } from "node:net";
import type { ConnectionOptions } from "node:tls";
import { errorMessage } from "../../base/error_message.ts";
import { CHANNEL_OPTIONS, channelTarget, ClosableCredentials } from "../net/channel_options.ts";
import type { StatusError } from "../net/status.ts";
import {
  certificateProblem,
  certificateSource,
  closeWhenRevoked,
  tlsErrorMessage,
} from "../tls/mod.ts";
import { ASK_BYTES_MAX } from "../wire/mod.ts";
import { endpointsOf } from "../../base/address.ts";
import { ANY_NODE, type Context } from "./context.ts";
import { FRAME_OVERHEAD_BYTES } from "./options.ts";
import { resolvedChannel, SYSTEM_RESOLVER } from "./resolver.ts";
import { CONNECTION_REJECTED, RAFT_SERVICE, type RaftMethod } from "./service.ts";

/** The client side of `Deliver` or `SendSnapshot`. */
export type ClientStream = ClientDuplexStream<Uint8Array, Uint8Array>;

/** Callbacks of a stream. Neither runs after its client is closed. */
export interface StreamListener {
  /** If it throws, the message is taken to be malformed, and `ended` is called. */
  message(bytes: Uint8Array): void;
  /** Runs after the last message, and must close the client. A lost connection is `UNAVAILABLE`. */
  ended(status: StatusError): void;
}

/**
 * A connection to one node, for one call at a time. Callers reconnect with a new client, which
 * resolves the address again and uses the current certificates.
 */
export class PeerClient extends Client {
  readonly #credentials: ClosableCredentials;
  #hasConnected = false;
  /** The last handshake that the connection completed before HTTP/2. */
  #handshake: "none" | "tcp" | "tls" = "none";
  #isClosed = false;
  readonly #certificate: Uint8Array | undefined;
  readonly #skipEndpoint: () => void;

  /**
   * The node's entry in `dialCursors` selects the endpoint. It advances if this client never
   * connects, so that the next client tries the node's next endpoint.
   */
  constructor(context: Pick<Context, "options" | "dialCursors">, nodeId: number, address: string) {
    const { options, dialCursors: cursors } = context;
    const endpoints = endpointsOf(address);
    const index = (cursors.get(nodeId) ?? 0) % endpoints.length;
    const endpoint = endpoints[index];
    // This node may have no TLS options. Without the fallback, it would send plaintext to an
    // endpoint that was configured for TLS.
    const tls: ConnectionOptions | undefined = options.tls?.dialOptions(nodeId, endpoint) ??
      (endpoint.isSecure ? { host: endpoint.host } : undefined);
    const credentials = new ClosableCredentials(tls, () => this.#handshake = "tcp");
    const { host, port } = endpoint;
    // A cached address may belong to another host by now. Discovery accepts any node, so its
    // handshake would not detect that.
    const named = port === undefined || isIP(host) !== 0
      ? undefined
      : resolvedChannel(host, port, SYSTEM_RESOLVER.addresses.answers(host, nodeId !== ANY_NODE));
    super(named?.target ?? channelTarget(endpoint.address), credentials, {
      ...named?.options,
      ...(port === undefined && { "grpc.default_authority": "localhost" }),
      ...CHANNEL_OPTIONS,
      "grpc.keepalive_time_ms": options.keepaliveMs,
      "grpc.keepalive_timeout_ms": options.keepaliveTimeoutMs,
      "grpc.max_receive_message_length": ASK_BYTES_MAX + FRAME_OVERHEAD_BYTES,
      // Even without retries, grpc-js completes a write as soon as it is in the retry buffer. That
      // hides backpressure, so messages would wait there as separate frames instead of batching.
      "grpc.per_rpc_retry_buffer_size": 0,
    });
    this.#credentials = credentials;
    this.#certificate = tls?.cert as Uint8Array | undefined;
    credentials.onSecure = (socket) => {
      this.#handshake = "tls";
      if (options.tls) {
        closeWhenRevoked(socket, certificateSource(options.tls.listener.certificates));
      }
    };
    this.#skipEndpoint = () => cursors.set(nodeId, index + 1);
    this.#watchConnectivity();
  }

  /** Whether the channel was ever ready. If not, the node cannot have received the call. */
  get hasConnected(): boolean {
    return this.#hasConnected;
  }

  /** Starts a bidirectional stream. Writes are buffered until the connection is ready. */
  openStream(method: RaftMethod, listener: StreamListener): ClientStream {
    const { path, requestSerialize, responseDeserialize } = method;
    const stream = this.makeBidiStreamRequest(path, requestSerialize, responseDeserialize);
    let result: StatusError = { code: status.OK, details: "" };
    stream.on("data", (bytes) => {
      try {
        if (!this.#isClosed) listener.message(bytes);
      } catch (error) {
        const details = `cannot decode the peer's response: ${errorMessage(error)}`;
        listener.ended({ code: status.INTERNAL, details });
      }
    });
    stream.on("error", (error: StatusError) => result = this.#summarize(error));
    stream.on("end", () => {
      const details = result.details || "the peer closed the stream";
      if (!this.#isClosed) listener.ended({ code: result.code, details });
    });
    return stream;
  }

  /** Calls `Ask`. */
  ask(request: Uint8Array, done: (error: StatusError | null, response?: Uint8Array) => void): void {
    const { path, requestSerialize, responseDeserialize } = RAFT_SERVICE.ask;
    this.makeUnaryRequest(path, requestSerialize, responseDeserialize, request, (error, bytes) => {
      if (this.#isClosed) return;
      if (!error) return done(null, bytes);
      // grpc-js reports a wrong number of responses as UNIMPLEMENTED, although the method ran. The
      // caller would conclude that its request had no effect.
      const isMiscounted = /^(No message|Too many responses) received/.test(error.details);
      done(
        isMiscounted ? { code: status.INTERNAL, details: error.details } : this.#summarize(error),
      );
    });
  }

  /** Closes the connection immediately, which cancels its call. */
  override close(): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    if (!this.#hasConnected) this.#skipEndpoint();
    super.close();
    this.#credentials.close();
  }

  #watchConnectivity(): void {
    if (this.#isClosed) return;
    const channel = this.getChannel();
    const state = channel.getConnectivityState(false);
    if (state === connectivityState.READY) this.#hasConnected = true;
    else channel.watchConnectivityState(state, Infinity, () => this.#watchConnectivity());
  }

  /** Reduces the description of a failed connection attempt to its cause, without a timestamp. */
  #summarize({ code, details }: StatusError): StatusError {
    // The rejection may be due to this node's source address, so the same endpoint would repeat it.
    // The next endpoint may see another source address.
    if (details?.startsWith(CONNECTION_REJECTED)) this.#skipEndpoint();
    const cause = /^No connection established\. Last error: (?:Error: )?(.*)/.exec(details)?.[1];
    if (cause === undefined) return { code, details };
    if (this.#handshake !== "none") return { code, details: this.#handshakeFailure() };
    return {
      code,
      details: cause.replace(/( \([\d-]+T[\d:.]+Z\))?(\. Resolution note: .*)?$/, ""),
    };
  }

  /** Explains a failure after the TCP handshake. A listener that rejects TLS may just disconnect. */
  #handshakeFailure(): string {
    // A listener that is closing, as when a replica has been admitted, looks the same. Blaming TLS
    // alone would send the operator after a fault that may not exist.
    const closed = "it closed the connection: it is restarting, or";
    const error: NodeJS.ErrnoException | undefined = this.#credentials.lastError;
    if (!this.#credentials._isSecure()) return `${closed} may require TLS`;
    if (error !== undefined && error.code !== "ECONNRESET" && error.code !== "EPIPE") {
      return `the TLS handshake failed: ${tlsErrorMessage(error)}`;
    }
    if (this.#handshake === "tcp") return `${closed} may not use TLS`;
    const problem = this.#certificate && certificateProblem(this.#certificate, "clientAuth");
    return problem === undefined
      ? `${closed} may not trust this node's CA`
      : `this node's certificate ${problem}`;
  }
}
