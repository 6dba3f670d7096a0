/**
 * Inbound Raft message streams: handshake, decoding and acknowledgements. Invalid input is
 * rejected, counted and logged without stopping the node.
 *
 * @module
 */

import { clearTimeout } from "node:timers";
import { GrpcStatus } from "../net/status.ts";
import { decodeFrame, encodeReply, type Hello } from "../wire/mod.ts";
import { NO_PROCESS } from "../processes.ts";
import { certificateRejection, rejectionOf } from "./admission.ts";
import type { Context } from "./context.ts";
import { PeerStream } from "./peer_stream.ts";
import { peerCertificate, type ServerStream } from "./server.ts";

/** Manages inbound message streams, at most one per peer. */
export class IncomingStreams {
  readonly #context: Context;
  readonly #onAccepted: (nodeId: number) => void;
  readonly #onEnded: (nodeId: number) => void;
  /** Active stream by node ID. A new stream of the accepted process replaces the previous one. */
  readonly #streams = new Map<number, IncomingStream>();
  /** Handshakes deferred until this node has a cluster identity. */
  readonly #waiting = new Map<IncomingStream, () => void>();

  /**
   * @param onAccepted Called with the peer's node ID after each successful handshake.
   * @param onEnded Called when such a stream has ended.
   */
  constructor(
    context: Context,
    onAccepted: (nodeId: number) => void,
    onEnded: (nodeId: number) => void,
  ) {
    this.#context = context;
    this.#onAccepted = onAccepted;
    this.#onEnded = onEnded;
  }

  /** Returns whether a node has a stream open. */
  has(nodeId: number): boolean {
    return this.#streams.has(nodeId);
  }

  /** Serves one call of `RaftService.Deliver`. */
  serve(call: ServerStream): void {
    new IncomingStream(this.#context, call, this);
  }

  /** Resumes deferred handshakes now that the cluster identity is set. */
  identified(): void {
    for (const proceed of [...this.#waiting.values()]) proceed();
    this.#waiting.clear();
  }

  /** Tells all peers that this node is stopping, so that they do not report an outage. */
  announceStop(): void {
    for (const stream of this.#streams.values()) stream.announceStop();
  }

  /** Probes the process that has a stream open. Returns undefined if there is none. */
  probe(nodeId: number): Promise<string> | undefined {
    return this.#streams.get(nodeId)?.probe();
  }

  /** @internal */
  wait(stream: IncomingStream, proceed: () => void): void {
    this.#waiting.set(stream, proceed);
  }

  /** @internal */
  accepted(stream: IncomingStream, nodeId: number): void {
    this.#streams.get(nodeId)?.end(
      GrpcStatus.ABORTED,
      "replaced by a newer stream of the same node",
    );
    this.#streams.set(nodeId, stream);
    this.#context.counters.connectionsAccepted++;
    this.#onAccepted(nodeId);
  }

  /** @internal */
  ended(stream: IncomingStream, nodeId: number | undefined): void {
    this.#waiting.delete(stream);
    if (nodeId === undefined) return;
    if (this.#streams.get(nodeId) === stream) this.#streams.delete(nodeId);
    this.#onEnded(nodeId);
  }
}

class IncomingStream extends PeerStream {
  readonly #owner: IncomingStreams;
  /** Callbacks of the probes in flight, oldest first. */
  readonly #probes: ((process: string) => void)[] = [];
  #certificate: Uint8Array | undefined;
  /** Bytes of frames processed. `confirmedBytes` of them have been acknowledged. */
  #receivedBytes = 0;
  #confirmedBytes = 0;

  constructor(context: Context, call: ServerStream, owner: IncomingStreams) {
    super(context, call, "hello");
    this.#owner = owner;
  }

  /** Resolves with the peer's process ID when it responds, or with none when the stream ends. */
  probe(): Promise<string> | undefined {
    if (!this.call.writable || this.process === NO_PROCESS) return undefined;
    this.call.write(encodeReply({ probe: true }));
    return new Promise((resolve) => this.#probes.push(resolve));
  }

  announceStop(): void {
    if (this.call.writable) this.call.write(encodeReply({ stopping: true }));
  }

  protected override checkHello(hello: Hello): void {
    if (!this.call.writable) return;
    const { identity } = this.context;
    const certificate = this.#certificate = peerCertificate(this.call);
    if (identity !== "" || hello.identity === "") return super.checkHello(hello);
    // Initial members finish bootstrap at slightly different times. Defer the handshake, so that a
    // faster peer need not reconnect.
    const rejection = rejectionOf(hello, this.context, hello.identity, certificate);
    if (rejection !== undefined) return this.reject(rejection);
    this.timeoutReason = "this node has not bootstrapped or joined a cluster yet";
    this.#owner.wait(this, () => this.checkHello(hello));
  }

  protected override accepted(nodeId: number): void {
    clearTimeout(this.timer);
    this.#owner.accepted(this, nodeId);
  }

  protected receive(nodeId: number, bytes: Uint8Array): void {
    if (bytes.length === 0 && this.#probes.length > 0) return this.#probes.shift()!(this.process);
    const { counters, options } = this.context;
    // The node ID may have been assigned to another member since the handshake. Without another
    // check, this stream could send in that member's name.
    const rejection = options.tls?.bindsNames &&
      certificateRejection(nodeId, this.context, this.#certificate);
    if (rejection) return this.reject(rejection);
    counters.framesReceived++;
    counters.bytesReceived += bytes.length;
    this.context.countTraffic(nodeId, "receivedBytes", bytes.length);
    const { messages, rejected } = decodeFrame(bytes, options.messageBytesMax);
    for (const error of rejected) this.recordInvalid(error);
    counters.messagesReceived += messages.length;
    if (messages.length > 0) this.context.callHandler((it) => it.receive(nodeId, messages));
    this.#confirm(bytes.length);
  }

  /** Acknowledges received bytes after each quarter of the flow-control window. */
  #confirm(frameBytes: number): void {
    this.#receivedBytes += frameBytes;
    const due =
      (this.#receivedBytes - this.#confirmedBytes) * 4 >= this.context.options.windowBytes;
    if (!this.call.writable || !due) return;
    this.#confirmedBytes = this.#receivedBytes;
    this.call.write(encodeReply({ receivedBytes: this.#receivedBytes }));
  }

  protected ended(): void {
    for (const resolve of this.#probes.splice(0)) resolve(NO_PROCESS);
    this.#owner.ended(this, this.nodeId);
  }
}
