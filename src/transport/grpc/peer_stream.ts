/**
 * The server side of a peer's stream: its handshake, and the checks of every later frame.
 *
 * @module
 */

import { clearTimeout, setTimeout } from "node:timers";
import { rejectionCounter } from "../counters.ts";
import { GrpcStatus } from "../net/status.ts";
import { NO_PROCESS } from "../processes.ts";
import { decodeHello, encodeReply, type Hello, WireError } from "../wire/mod.ts";
import {
  nameOf,
  processRejection,
  recordRejection,
  rejectionOf,
  type StreamRejection,
} from "./admission.ts";
import type { Context } from "./context.ts";
import { peerCertificate, type ServerStream } from "./server.ts";

const REPLACED = "another process has replaced the sender";

/** One call of `Deliver` or `SendSnapshot`. */
export abstract class PeerStream {
  protected readonly context: Context;
  protected readonly call: ServerStream;
  /** The peer's node ID, once the handshake has succeeded. */
  protected nodeId: number | undefined;
  protected process = NO_PROCESS;
  /** The handshake timeout. A subclass clears it when its part of the handshake is complete. */
  protected readonly timer: ReturnType<typeof setTimeout>;
  /** Rejection reason to send if the handshake times out. */
  protected timeoutReason: string;
  readonly #peer: string;

  /** @param awaited The last frame of the handshake, to name in a timeout. */
  constructor(context: Context, call: ServerStream, awaited: string) {
    this.context = context;
    this.call = call;
    this.#peer = call.getPeer();
    const { connectTimeoutMs } = context.options;
    this.timeoutReason = `no ${awaited} within ${connectTimeoutMs} ms`;
    this.timer = setTimeout(() => this.rejectHandshake(this.timeoutReason), connectTimeoutMs);
    call.on("data", (bytes) => this.#frame(bytes));
    call.on("end", () => call.end());
    // grpc-js emits `cancelled` whenever a call ends, even on success.
    call.once("cancelled", () => {
      clearTimeout(this.timer);
      this.ended();
    });
  }

  /** Processes a frame after the handshake. A `WireError` ends the stream. */
  protected abstract receive(nodeId: number, bytes: Uint8Array): void;

  /** Called once when the call has ended. */
  protected abstract ended(): void;

  /** Called after the welcome is sent. */
  protected accepted(_hello: Hello): void {}

  /** The peer's name in logs. */
  protected get name(): string {
    return nameOf(this.context, this.nodeId, this.#peer);
  }

  #frame(bytes: Uint8Array): void {
    const { nodeId } = this;
    if (!this.call.writable) return;
    try {
      if (nodeId === undefined) this.checkHello(decodeHello(bytes));
      else if (this.context.processes.isAccepted(nodeId, this.process)) this.receive(nodeId, bytes);
      else this.end(GrpcStatus.ABORTED, `${REPLACED} as ${this.context.describe(nodeId)}`);
    } catch (error) {
      if (!(error instanceof WireError)) throw error;
      if (nodeId === undefined) return this.rejectHandshake(error.message);
      this.recordInvalid(error);
      this.end(GrpcStatus.INVALID_ARGUMENT, error.message);
    }
  }

  /** Accepts or rejects the stream. Holds back its frames until the caller's process is accepted. */
  protected checkHello(hello: Hello): void {
    const { context, call } = this;
    const rejection = rejectionOf(hello, context, context.identity, peerCertificate(call));
    if (rejection !== undefined) return this.reject(rejection);
    call.pause();
    context.processes.check(hello.fromNode, hello.process, false, (isAccepted) => {
      if (!isAccepted) this.reject(processRejection(context, hello.fromNode));
      else if (call.writable && !call.cancelled) this.#accept(hello);
      call.resume();
    });
  }

  /** Sending the welcome lifts the limits of `call_limits.ts`. */
  #accept(hello: Hello): void {
    this.nodeId = hello.fromNode;
    this.process = hello.process;
    this.context.slots.identify(this.#peer, hello.fromNode);
    this.call.write(encodeReply({ welcome: this.context.welcome(hello) }));
    this.accepted(hello);
  }

  /** Counts and logs a frame or message that cannot be decoded. */
  protected recordInvalid(error: WireError): void {
    this.context.recordRejection(rejectionCounter(error.code), this.name, error.message);
  }

  /** Rejects a stream whose handshake is malformed or timed out. */
  protected rejectHandshake(reason: string): void {
    this.reject({ counter: "rejectedHandshake", reason });
  }

  /** Fails the stream with `FAILED_PRECONDITION`, and counts and logs the rejection. */
  protected reject(rejection: StreamRejection): void {
    if (!this.call.writable) return;
    this.end(GrpcStatus.FAILED_PRECONDITION, recordRejection(this.context, this.#peer, rejection));
  }

  /** Ends the stream with an error status, unless it has ended already. */
  end(code: number, details: string): void {
    if (this.call.writable) this.call.emit("error", { code, details });
  }
}
