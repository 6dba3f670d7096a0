/**
 * Inbound Raft message streams: handshake, decoding and acknowledgements. Invalid input is
 * rejected, counted and logged without stopping the node.
 *
 * @module
 */

import { clearTimeout, setTimeout } from "node:timers";
import { GrpcStatus, type StatusError } from "../net/status.ts";
import { decodeFrame, decodeHello, encodeReply, type Hello, WireError } from "../wire/mod.ts";
import { rejectionCounter } from "../counters.ts";
import { NO_PROCESS } from "../processes.ts";
import {
  acceptStream,
  certificateRejection,
  checkProcess,
  isForeignMember,
  nameOf,
  rejectionOf,
  rejectStream,
} from "./admission.ts";
import type { Context } from "./context.ts";
import { failStream, peerCertificate, type ServerStream } from "./server.ts";

/** Manages inbound message streams, at most one per peer. */
export class IncomingStreams {
  readonly #context: Context;
  readonly #onAccepted: (nodeId: number) => void;
  readonly #onEnded: (nodeId: number) => void;
  /** Active stream by node ID. A new stream of the accepted process replaces the previous one. */
  readonly #streams = new Map<number, IncomingStream>();
  /** Handshakes deferred until this node has a cluster identity. */
  readonly #waiting = new Map<IncomingStream, () => void>();
  /** Node IDs by remote address. */
  readonly #nodeOfPeer = new Map<string, number>();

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

  /** Counts and logs a call that `call_limits.ts` rejected. */
  rejected(peer: string, status: StatusError): void {
    const nodeId = this.#nodeOfPeer.get(peer);
    const counter = status.code === GrpcStatus.RESOURCE_EXHAUSTED
      ? "rejectedOversized"
      : "rejectedMalformed";
    this.#context.recordRejection(counter, nameOf(nodeId, peer), status.details);
  }

  /** @internal */
  accepted(stream: IncomingStream, nodeId: number, peer: string): void {
    this.#streams.get(nodeId)?.replace();
    this.#streams.set(nodeId, stream);
    this.#nodeOfPeer.set(peer, nodeId);
    this.#context.counters.connectionsAccepted++;
    this.#onAccepted(nodeId);
  }

  /** @internal */
  ended(stream: IncomingStream, nodeId: number | undefined, peer: string): void {
    this.#waiting.delete(stream);
    if (nodeId === undefined) return;
    if (this.#streams.get(nodeId) === stream) this.#streams.delete(nodeId);
    this.#nodeOfPeer.delete(peer);
    this.#onEnded(nodeId);
  }
}

class IncomingStream {
  readonly #context: Context;
  readonly #call: ServerStream;
  readonly #owner: IncomingStreams;
  readonly #peer: string;
  /** The peer's node ID, once the handshake has succeeded. */
  #nodeId: number | undefined;
  #process = NO_PROCESS;
  /** Callbacks of the probes in flight, oldest first. */
  readonly #probes: ((process: string) => void)[] = [];
  #certificate: Uint8Array | undefined;
  /** Bytes of frames processed. `confirmedBytes` of them have been acknowledged. */
  #receivedBytes = 0;
  #confirmedBytes = 0;
  readonly #timer: ReturnType<typeof setTimeout>;
  /** Rejection reason to send if the handshake times out. */
  #timeoutReason: string;

  constructor(context: Context, call: ServerStream, owner: IncomingStreams) {
    this.#context = context;
    this.#call = call;
    this.#owner = owner;
    this.#peer = call.getPeer();
    const { connectTimeoutMs } = context.options;
    this.#timeoutReason = `no hello within ${connectTimeoutMs} ms`;
    this.#timer = setTimeout(() => this.#reject(this.#timeoutReason), connectTimeoutMs);
    call.on("data", (frame) => this.#frame(frame));
    call.on("end", () => call.end());
    // grpc-js emits `cancelled` whenever a call ends, even on success.
    call.once("cancelled", () => this.#finish());
  }

  /** Resolves with the peer's process ID when it responds, or with none when the stream ends. */
  probe(): Promise<string> | undefined {
    if (!this.#call.writable || this.#process === NO_PROCESS) return undefined;
    this.#call.write(encodeReply({ probe: true }));
    return new Promise((resolve) => this.#probes.push(resolve));
  }

  announceStop(): void {
    if (this.#call.writable) this.#call.write(encodeReply({ stopping: true }));
  }

  /** Ends the stream because the same node opened a newer stream. */
  replace(): void {
    failStream(this.#call, {
      code: GrpcStatus.ABORTED,
      details: "replaced by a newer stream of the same node",
    });
  }

  #frame(bytes: Uint8Array): void {
    if (!this.#call.writable) return;
    if (this.#nodeId === undefined) this.#open(bytes);
    else if (!this.#context.processes.isAccepted(this.#nodeId, this.#process)) this.replace();
    else if (bytes.length === 0 && this.#probes.length > 0) this.#probes.shift()!(this.#process);
    else this.#deliver(this.#nodeId, bytes);
  }

  #open(bytes: Uint8Array): void {
    let hello: Hello;
    try {
      hello = decodeHello(bytes);
    } catch (error) {
      return this.#reject((error as Error).message);
    }
    this.#checkHello(hello);
  }

  #checkHello(hello: Hello): void {
    if (!this.#call.writable) return;
    const { options, identity } = this.#context;
    // Initial members finish bootstrap at slightly different times. Defer the handshake, so that a
    // faster peer need not reconnect.
    const waits = identity === "" && hello.identity !== "";
    const expected = waits ? hello.identity : identity;
    const certificate = this.#certificate = peerCertificate(this.#call);
    if (isForeignMember(hello, this.#context, certificate)) {
      this.#context.onForeignMember?.(hello.fromNode);
    }
    const rejection = rejectionOf(hello, options, expected, certificate);
    if (rejection !== undefined) return rejectStream(this.#context, this.#call, rejection);
    if (!waits) return checkProcess(this.#context, this.#call, hello, () => this.#accept(hello));
    this.#timeoutReason = "this node has not bootstrapped or joined a cluster yet";
    this.#owner.wait(this, () => this.#checkHello(hello));
  }

  #accept(hello: Hello): void {
    const { fromNode: nodeId, process } = hello;
    clearTimeout(this.#timer);
    this.#process = process;
    this.#nodeId = nodeId;
    acceptStream(this.#context, this.#call, hello);
    this.#owner.accepted(this, nodeId, this.#peer);
  }

  #deliver(nodeId: number, bytes: Uint8Array): void {
    const { counters, options } = this.#context;
    // The node ID may have been assigned to another member since the handshake.
    const rejection = options.tls?.bindsNames &&
      certificateRejection(nodeId, options, this.#certificate);
    if (rejection) return rejectStream(this.#context, this.#call, rejection);
    counters.framesReceived++;
    counters.bytesReceived += bytes.length;
    this.#context.countTraffic(nodeId, "receivedBytes", bytes.length);
    try {
      const { messages, rejected } = decodeFrame(bytes, options.messageBytesMax);
      for (const error of rejected) this.#rejectMessage(error);
      counters.messagesReceived += messages.length;
      if (messages.length > 0) this.#context.receive(nodeId, messages);
      this.#confirm(bytes.length);
    } catch (error) {
      if (!(error instanceof WireError)) throw error;
      this.#rejectMessage(error);
      failStream(this.#call, { code: GrpcStatus.INVALID_ARGUMENT, details: error.message });
    }
  }

  /** Acknowledges received bytes after each quarter of the flow-control window. */
  #confirm(frameBytes: number): void {
    this.#receivedBytes += frameBytes;
    const due =
      (this.#receivedBytes - this.#confirmedBytes) * 4 >= this.#context.options.windowBytes;
    if (!this.#call.writable || !due) return;
    this.#confirmedBytes = this.#receivedBytes;
    this.#call.write(encodeReply({ receivedBytes: this.#receivedBytes }));
  }

  #rejectMessage(error: WireError): void {
    const sender = nameOf(this.#nodeId, this.#peer);
    this.#context.recordRejection(rejectionCounter(error.code), sender, error.message);
  }

  /** Rejects a stream whose handshake is malformed or timed out. */
  #reject(reason: string): void {
    rejectStream(this.#context, this.#call, { counter: "rejectedHandshake", reason });
  }

  #finish(): void {
    clearTimeout(this.#timer);
    for (const resolve of this.#probes.splice(0)) resolve(NO_PROCESS);
    this.#owner.ended(this, this.#nodeId, this.#peer);
  }
}
