/**
 * A grpc-js client restricted to one connection. The caller decides when and where to reconnect,
 * so no call waits in grpc-js's queue or behind its backoff.
 *
 * @module
 */

import { Buffer } from "node:buffer";
import { clearTimeout, setTimeout } from "node:timers";
import type { ConnectionOptions } from "node:tls";
import { Client, type ClientUnaryCall, connectivityState, type ServiceError } from "@grpc/grpc-js";
import { CHANNEL_OPTIONS, channelTarget, ClosableCredentials } from "../../api/internal_client.ts";
import {
  type ConnectionProblem,
  dialProblem,
  handshakeProblem,
  pendingProblem,
} from "./failures.ts";

const CONNECT_TIMEOUT_MS = 5_000;

/** HTTP/2 receive window. A stream transfers at most this much per round trip. */
const WINDOW_BYTES = 16 * 2 ** 20;

/** Pass-through serializer and deserializer. Does not copy. */
export function asBuffer(bytes: Uint8Array): Buffer {
  return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length);
}

/** One connection attempt, and the connection that results from it. */
export class ClientConnection {
  readonly client: Client;
  /** Resolves when the server's HTTP/2 settings arrive, or with the cause of the failure. */
  readonly settled: Promise<ConnectionProblem | undefined>;
  readonly #credentials: ClosableCredentials;
  readonly #timer: ReturnType<typeof setTimeout>;
  #settle!: (problem: ConnectionProblem | undefined) => void;
  #isAccepted = false;
  #callsInFlight = 0;
  #state: "connecting" | "ready" | "closed" = "connecting";

  constructor(address: string, tls: ConnectionOptions | undefined) {
    this.settled = new Promise((resolve) => this.#settle = resolve);
    this.#credentials = new ClosableCredentials(tls, (socket) => {
      this.#isAccepted = true;
      // The timers of waiting callers keep the process alive; a connection alone must not.
      socket.unref();
    });
    this.client = new Client(channelTarget(address), this.#credentials, {
      ...CHANNEL_OPTIONS,
      "grpc.default_authority": address.startsWith("unix://") ? "localhost" : address,
      "grpc.max_receive_message_length": -1,
      "grpc-node.flow_control_window": WINDOW_BYTES,
    });
    this.#timer = setTimeout(() => this.destroy(), CONNECT_TIMEOUT_MS);
    this.#timer.unref();
    this.client.getChannel().getConnectivityState(true);
    this.#followState();
  }

  /** Calls may start only in the state `"ready"`. */
  get state(): "connecting" | "ready" | "closed" {
    return this.#state;
  }

  /** Whether the server has accepted a TCP connection. */
  get isAccepted(): boolean {
    return this.#isAccepted;
  }

  /** Whether the connection is closed and has no calls in flight. */
  get isDrained(): boolean {
    return this.#state === "closed" && this.#callsInFlight === 0;
  }

  /** Keeps a draining connection open until `call` has ended. */
  track(call: ClientUnaryCall): void {
    this.#callsInFlight++;
    call.on("status", () => {
      this.#callsInFlight--;
      if (this.isDrained) this.#credentials.close();
    });
  }

  /** Sends a health check, which has no side effects. */
  probe(done: (error: ServiceError | null) => void): ClientUnaryCall {
    const path = "/grpc.health.v1.Health/Check";
    return this.client.makeUnaryRequest(path, asBuffer, asBuffer, new Uint8Array(), done);
  }

  /** Closes the connection after the calls in flight have ended. */
  drain(): void {
    if (this.#state === "closed") return;
    this.#state = "closed";
    clearTimeout(this.#timer);
    this.client.close();
    if (this.isDrained) this.#credentials.close();
  }

  /** Closes the connection immediately. Calls in flight fail. */
  destroy(problem: ConnectionProblem = pendingProblem(this.isAccepted)): void {
    this.#settle(problem);
    this.drain();
    this.#credentials.close();
  }

  #followState(): void {
    if (this.#state === "closed") return;
    const channel = this.client.getChannel();
    const state = channel.getConnectivityState(false);
    if (this.#state === "ready") return this.drain();
    if (state === connectivityState.TRANSIENT_FAILURE) return this.#fail();
    if (state === connectivityState.READY) {
      this.#state = "ready";
      clearTimeout(this.#timer);
      this.#settle(undefined);
    }
    channel.watchConnectivityState(state, Infinity, () => this.#followState());
  }

  #fail(): void {
    const tlsError = this.#credentials._isSecure() ? this.#credentials.lastError : undefined;
    if (this.isAccepted) return this.destroy(handshakeProblem(tlsError));
    // grpc-js exposes DNS and TCP errors only in the status of a call, which fails locally here.
    this.probe((error) => this.destroy(dialProblem(error?.details ?? "unknown cause")));
  }
}
