/**
 * Inbound Raft message streams: handshake, decoding and acknowledgements. Invalid input is
 * rejected, counted and logged without stopping the node.
 *
 * @module
 */

import { clearTimeout, setTimeout } from "node:timers";
import type { Lane } from "../lanes.ts";
import { Budget } from "../net/budget.ts";
import { GrpcStatus } from "../net/status.ts";
import { decodeFrame, decodeLaneFrame, encodeReply, type Hello } from "../wire/mod.ts";
import { NO_PROCESS } from "../processes.ts";
import { certificateRejection, rejectionOf } from "./admission.ts";
import type { Context } from "./context.ts";
import { HANDSHAKES_BYTES_MAX, meterOf } from "./call_limits.ts";
import { receiveBytesMax } from "./options.ts";
import { Reassembly } from "./reassembly.ts";
import { PeerStream } from "./peer_stream.ts";
import { peerCertificate, type ServerStream } from "./server.ts";

/** Delay of the acknowledgements on a bulk stream. One per frame would double the writes. */
const ACKNOWLEDGE_MS = 25;

/** Maximum number of replies that wait to be written. */
const REPLIES_MAX = 1024;

/** Receives the events of a node's inbound streams. */
interface IncomingListener {
  /** Its control stream has completed the handshake. */
  accepted(nodeId: number): void;
  /** Its control stream has ended. */
  ended(nodeId: number): void;
  /** Its entries arrive more slowly than it could send them. */
  full(nodeId: number): void;
}

/** Manages inbound message streams, at most one per peer and lane. */
export class IncomingStreams {
  readonly listener: IncomingListener;
  /** Memory for the incomplete frames of senders that are not known members. */
  readonly budget: Budget = new Budget(HANDSHAKES_BYTES_MAX);
  readonly #context: Context;
  /** Active streams by node ID. A new stream of the accepted process replaces the previous one. */
  readonly #streams: Record<Lane, Map<number, IncomingStream>> = {
    control: new Map(),
    bulk: new Map(),
  };
  /** Handshakes deferred until this node has a cluster identity. */
  readonly #waiting = new Map<IncomingStream, () => void>();

  constructor(context: Context, listener: IncomingListener) {
    this.#context = context;
    this.listener = listener;
  }

  /** Returns whether a node has its control stream open. */
  has(nodeId: number): boolean {
    return this.#streams.control.has(nodeId);
  }

  /** Discards whatever still arrives on a node's bulk stream. */
  endBulk(nodeId: number): void {
    this.#streams.bulk.get(nodeId)?.end(GrpcStatus.ABORTED, "the sender's first stream has ended");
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
    const { control, bulk } = this.#streams;
    for (const stream of [...control.values(), ...bulk.values()]) stream.announceStop();
  }

  /** Probes the process that has a stream open. Returns undefined if there is none. */
  probe(nodeId: number): Promise<string> | undefined {
    return this.#streams.control.get(nodeId)?.probe();
  }

  /** @internal */
  wait(stream: IncomingStream, proceed: () => void): void {
    this.#waiting.set(stream, proceed);
  }

  /** @internal */
  accepted(stream: IncomingStream, nodeId: number): void {
    const streams = this.#streams[stream.lane];
    streams.get(nodeId)?.end(
      GrpcStatus.ABORTED,
      "replaced by a newer stream of the same node",
    );
    streams.set(nodeId, stream);
    if (stream.lane === "bulk") return;
    this.#context.counters.connectionsAccepted++;
    this.listener.accepted(nodeId);
  }

  /** @internal */
  ended(stream: IncomingStream, nodeId: number | undefined): void {
    this.#waiting.delete(stream);
    if (nodeId === undefined) return;
    const streams = this.#streams[stream.lane];
    if (streams.get(nodeId) === stream) streams.delete(nodeId);
    if (stream.lane === "control") this.listener.ended(nodeId);
  }
}

class IncomingStream extends PeerStream {
  lane: Lane = "control";
  readonly #owner: IncomingStreams;
  readonly #reassembly: Reassembly;
  #acknowledgeTimer: ReturnType<typeof setTimeout> | undefined;
  /** Callbacks of the probes in flight, oldest first. */
  readonly #probes: ((process: string) => void)[] = [];
  #certificate: Uint8Array | undefined;
  /** Bytes of frames processed. `confirmedBytes` of them have been acknowledged. */
  #receivedBytes = 0;
  #confirmedBytes = 0;

  constructor(context: Context, call: ServerStream, owner: IncomingStreams) {
    super(context, call, "hello");
    this.#owner = owner;
    this.#reassembly = new Reassembly(receiveBytesMax(context.options), owner.budget);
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

  protected override accepted({ fromNode, bulk }: Hello): void {
    clearTimeout(this.timer);
    if (bulk) {
      this.lane = "bulk";
      meterOf(this.call).onChunk = () => this.#acknowledgeSoon();
    }
    this.#owner.accepted(this, fromNode);
  }

  protected receive(nodeId: number, bytes: Uint8Array): void {
    if (bytes.length === 0 && this.#probes.length > 0) return this.#probes.shift()!(this.process);
    const { options } = this.context;
    // The node ID may have been assigned to another member since the handshake. Without another
    // check, this stream could send in that member's name.
    const rejection = options.tls?.bindsNames &&
      certificateRejection(nodeId, this.context, this.#certificate);
    if (rejection) return this.reject(rejection);
    const frame = decodeLaneFrame(bytes);
    if (frame?.ping) return this.#acknowledge(true);
    const part = frame?.part;
    if (part) this.#owner.listener.full(nodeId);
    const whole = part ? this.#reassembly.add(part, this.context.isMember(nodeId)) : bytes;
    if (whole !== undefined) this.#deliver(nodeId, whole);
    this.#receivedBytes += (part?.data ?? bytes).length;
    if ((this.#receivedBytes - this.#confirmedBytes) * 4 >= options.windowBytes) {
      this.#acknowledge();
    } else if (this.lane === "bulk") this.#acknowledgeSoon();
  }

  #deliver(nodeId: number, bytes: Uint8Array): void {
    const { counters, options } = this.context;
    counters.framesReceived++;
    counters.bytesReceived += bytes.length;
    this.context.countTraffic(nodeId, "receivedBytes", bytes.length);
    const { messages, rejected } = decodeFrame(bytes, options.messageBytesMax);
    for (const error of rejected) this.recordInvalid(error);
    counters.messagesReceived += messages.length;
    if (messages.length > 0) this.context.callHandler((it) => it.receive(nodeId, messages));
  }

  #acknowledgeSoon(): void {
    this.#acknowledgeTimer ??= setTimeout(() => this.#acknowledge(), ACKNOWLEDGE_MS);
  }

  #acknowledge(pong?: true): void {
    clearTimeout(this.#acknowledgeTimer);
    this.#acknowledgeTimer = undefined;
    if (!this.call.writable) return;
    // A sender that pings without reading the replies would make them pile up in memory.
    if (this.call.writableLength > REPLIES_MAX) {
      return this.end(GrpcStatus.RESOURCE_EXHAUSTED, "the sender does not read its replies");
    }
    const partialBytes = this.lane === "bulk" ? meterOf(this.call).partialBytes : undefined;
    if (partialBytes && this.#confirmedBytes === this.#receivedBytes) {
      this.#owner.listener.full(this.nodeId!);
    }
    this.#confirmedBytes = this.#receivedBytes;
    this.call.write(encodeReply({ receivedBytes: this.#receivedBytes, partialBytes, pong }));
  }

  protected ended(): void {
    clearTimeout(this.#acknowledgeTimer);
    this.#reassembly.clear();
    for (const resolve of this.#probes.splice(0)) resolve(NO_PROCESS);
    this.#owner.ended(this, this.nodeId);
  }
}
