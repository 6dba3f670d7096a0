/**
 * The streams that other nodes open to this one: the handshake, then frames. Whatever cannot be
 * accepted is refused, counted and logged once, and the node goes on.
 *
 * @module
 */

import { clearTimeout, setTimeout } from "node:timers";
import { GrpcStatus, type StatusError } from "../../grpc/status.ts";
import { decodeFrame, decodeHello, encodeReply, type Hello, WireError } from "../../wire/mod.ts";
import { rejectionCounter } from "../counters.ts";
import { acceptStream, nameOf, noteRejection, rejectionOf, rejectStream } from "./admission.ts";
import type { Context } from "./context.ts";
import { failStream, peerCertificate, type ServerStream } from "./server.ts";

/** Accepts streams, one from each node. */
export class IncomingStreams {
  private readonly context: Context;
  private readonly onAccepted: (nodeId: number) => void;
  /** The accepted stream of each node; a later one takes the place of an earlier one. */
  private readonly streams = new Map<number, IncomingStream>();
  /** What waits until this node takes part in its cluster. */
  private readonly waiting = new Map<IncomingStream, () => void>();
  /** Which node has a connection, by its remote address. */
  private readonly nodeOfPeer = new Map<string, number>();

  /** @param onAccepted told of each node whose stream was accepted. */
  constructor(context: Context, onAccepted: (nodeId: number) => void) {
    this.context = context;
    this.onAccepted = onAccepted;
  }

  /** Serves one call of `RaftService.Deliver`. */
  serve(call: ServerStream): void {
    new IncomingStream(this.context, call, this);
  }

  /** This node takes part from now on. */
  identified(): void {
    for (const proceed of [...this.waiting.values()]) proceed();
    this.waiting.clear();
  }

  /** @internal */
  wait(stream: IncomingStream, proceed: () => void): void {
    this.waiting.set(stream, proceed);
  }

  /** A call was ended with `status`, before a frame came through. */
  refused(peer: string, status: StatusError): void {
    const nodeId = this.nodeOfPeer.get(peer);
    const counter = status.code === GrpcStatus.RESOURCE_EXHAUSTED
      ? "rejectedOversized"
      : "rejectedMalformed";
    noteRejection(this.context, counter, nameOf(nodeId, peer), status.details);
  }

  /** @internal */
  accepted(stream: IncomingStream, nodeId: number, peer: string): void {
    this.streams.get(nodeId)?.replace();
    this.streams.set(nodeId, stream);
    this.nodeOfPeer.set(peer, nodeId);
    this.context.counters.connectionsAccepted++;
    this.onAccepted(nodeId);
  }

  /** @internal */
  ended(stream: IncomingStream, nodeId: number | undefined, peer: string): void {
    this.waiting.delete(stream);
    if (nodeId === undefined) return;
    if (this.streams.get(nodeId) === stream) this.streams.delete(nodeId);
    this.nodeOfPeer.delete(peer);
  }
}

class IncomingStream {
  private readonly context: Context;
  private readonly call: ServerStream;
  private readonly all: IncomingStreams;
  private readonly peer: string;
  /** The node at the other end, once its opening was accepted. */
  private nodeId: number | undefined;
  /** Bytes of frames this node is done with, and how many of them it has confirmed. */
  private receivedBytes = 0;
  private confirmedBytes = 0;
  private readonly timer: ReturnType<typeof setTimeout>;
  /** Why it is refused unless it is accepted in time. */
  private late: string;

  constructor(context: Context, call: ServerStream, all: IncomingStreams) {
    this.context = context;
    this.call = call;
    this.all = all;
    this.peer = call.getPeer();
    const { connectTimeoutMs } = context.options;
    this.late = `no hello within ${connectTimeoutMs} ms`;
    this.timer = setTimeout(() => this.refuse(this.late), connectTimeoutMs);
    call.on("data", (frame) => this.frame(frame));
    call.on("end", () => call.end());
    // Emitted however the call ends.
    call.once("cancelled", () => this.finish());
  }

  /** Ends the stream because its node opened another one. */
  replace(): void {
    failStream(this.call, {
      code: GrpcStatus.ABORTED,
      details: "replaced by a newer stream of the same node",
    });
  }

  private frame(bytes: Uint8Array): void {
    if (!this.call.writable) return;
    if (this.nodeId === undefined) this.open(bytes);
    else this.deliver(this.nodeId, bytes);
  }

  private open(bytes: Uint8Array): void {
    let hello: Hello;
    try {
      hello = decodeHello(bytes);
    } catch (error) {
      return this.refuse((error as Error).message);
    }
    this.judge(hello);
  }

  private judge(hello: Hello): void {
    if (!this.call.writable) return;
    const { options, identity } = this.context;
    // Founders take part one shortly after the other: whoever is first need not try again.
    const waits = identity === "" && hello.identity !== "";
    const expected = waits ? hello.identity : identity;
    const refusal = rejectionOf(hello, options, expected, peerCertificate(this.call));
    if (refusal !== undefined) return rejectStream(this.context, this.call, refusal);
    if (!waits) return this.accept(hello.fromNode);
    this.late = "this node takes no part in its cluster yet";
    this.all.wait(this, () => this.judge(hello));
  }

  private accept(nodeId: number): void {
    clearTimeout(this.timer);
    this.nodeId = nodeId;
    acceptStream(this.context, this.call, nodeId);
    this.all.accepted(this, nodeId, this.peer);
  }

  private deliver(nodeId: number, bytes: Uint8Array): void {
    const { counters, options } = this.context;
    counters.framesReceived++;
    counters.bytesReceived += bytes.length;
    try {
      const { messages, refused } = decodeFrame(bytes, options);
      for (const error of refused) this.rejectMessage(error);
      counters.messagesReceived += messages.length;
      if (messages.length > 0) this.context.receive(nodeId, messages);
      this.confirm(bytes.length);
    } catch (error) {
      if (!(error instanceof WireError)) throw error;
      this.rejectMessage(error);
      failStream(this.call, { code: GrpcStatus.INVALID_ARGUMENT, details: error.message });
    }
  }

  /** Says how far this node has come, before the window closes. */
  private confirm(frameBytes: number): void {
    this.receivedBytes += frameBytes;
    const due = (this.receivedBytes - this.confirmedBytes) * 4 >= this.context.options.windowBytes;
    if (!this.call.writable || !due) return;
    this.confirmedBytes = this.receivedBytes;
    this.call.write(encodeReply({ receivedBytes: this.receivedBytes }));
  }

  private rejectMessage(error: WireError): void {
    const who = nameOf(this.nodeId, this.peer);
    noteRejection(this.context, rejectionCounter(error.code), who, error.message);
  }

  /** Refuses a stream without a readable opening, or without one in time. */
  private refuse(reason: string): void {
    rejectStream(this.context, this.call, { counter: "rejectedHandshake", reason });
  }

  private finish(): void {
    clearTimeout(this.timer);
    this.all.ended(this, this.nodeId, this.peer);
  }
}
