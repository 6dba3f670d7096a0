/**
 * The `Transport` implementation of `MemoryNetwork`.
 *
 * @module
 */

import { clearTimeout, setTimeout } from "node:timers";
import { ASK_BYTES_MAX, decodeFrame, encodeFrame, WireError } from "./wire/mod.ts";
import type {
  OutgoingSnapshot,
  RegionMessage,
  SnapshotSink,
  SnapshotTransfer,
  Transport,
  TransportHandler,
} from "./contract.ts";
import { TransportCounters } from "./counters.ts";
import { NoResponseError, TransportError } from "./errors.ts";
import { transferSnapshot } from "./memory_snapshot.ts";
import { errorMessage } from "../base/error_message.ts";

/**
 * An in-flight message with its sender and destination.
 * @ignore
 */
export interface Envelope {
  /** ID of the sending node. */
  readonly fromNodeId: number;
  /** ID of the destination node. */
  readonly toNodeId: number;
  /** The message and its region. */
  readonly item: RegionMessage;
}

/** An encoded frame in flight between two nodes. */
export interface Delivery {
  readonly from: MemoryNode;
  /** The sender's state for this destination. */
  readonly link: Link;
  readonly toNodeId: number;
  readonly bytes: Uint8Array;
}

/** The network operations that a `MemoryNode` needs. */
export interface MemoryPaths {
  /**
   * Makes a node reachable.
   *
   * @throws TransportError if its ID is already in use.
   */
  attach(node: MemoryNode): void;
  /** Makes a node unreachable. */
  detach(node: MemoryNode): void;
  /** Returns the attached node with this ID, if any. */
  find(nodeId: number): MemoryNode | undefined;
  /** Returns the attached node with this address, if any. */
  findAt(address: string): MemoryNode | undefined;
  /** Returns one delay, in rounds, for each copy of the message to deliver. */
  deliveryDelays(envelope: Envelope): readonly number[];
  /** Whether messages from one node to another are being dropped. */
  isCut(fromNodeId: number, toNodeId: number): boolean;
  /** Schedules a callback for the next round. */
  report(report: () => void): void;
  /** Schedules a delivery for `delay` rounds after the next round. */
  enqueue(delay: number, delivery: Delivery): void;
}

/** A sender's state for one destination node. */
export interface Link {
  /** Number of in-flight messages. */
  inFlight: number;
  /** Whether the destination has already been reported unreachable. */
  reported: boolean;
}

/** One node's transport on an in-memory network. */
export class MemoryNode implements Transport {
  readonly nodeId: number;
  readonly address: string | undefined;
  readonly #network: MemoryPaths;
  readonly #queueMessagesMax: number;
  readonly #counts: TransportCounters = new TransportCounters();
  readonly #links = new Map<number, Link>();
  /** Last known handshake features of the nodes that have closed since this one started. */
  readonly #lastFeatures = new Map<number, readonly string[] | undefined>();
  #handler: TransportHandler | undefined;
  #closed = false;
  #identity = "";

  constructor(nodeId: number, network: MemoryPaths, queueMessagesMax: number, address?: string) {
    this.address = address;
    this.nodeId = nodeId;
    this.#network = network;
    this.#queueMessagesMax = queueMessagesMax;
  }

  // deno-lint-ignore require-await -- a failure rejects, as it does for every other transport
  async start(handler: TransportHandler): Promise<void> {
    if (this.#closed || this.#handler !== undefined) {
      throw new TransportError("TRANSPORT_STATE", "the transport is already started or closed");
    }
    this.#network.attach(this);
    this.#handler = handler;
  }

  identify(identity: string): void {
    this.#identity = identity;
  }

  addNode(nodeId: number, _address: string): void {
    this.#links.set(nodeId, { inFlight: 0, reported: false });
  }

  removeNode(nodeId: number): void {
    this.#links.delete(nodeId);
  }

  send(nodeId: number, batch: readonly RegionMessage[]): void {
    const link = this.#links.get(nodeId);
    for (const item of batch) {
      if (this.#closed || link === undefined) this.#drop(nodeId, item, "droppedUnknownNode");
      else this.#sendOne(nodeId, link, item);
    }
  }

  sendSnapshot(nodeId: number, snapshot: OutgoingSnapshot): SnapshotTransfer {
    const transfer = transferSnapshot({
      later: (step) => this.#network.report(step),
      linkError: () => this.#linkError(nodeId) ?? this.#mismatch(nodeId),
      offer: () => this.#network.find(nodeId)!.#offer(this.nodeId, encodeFrame([snapshot])),
      onStored: (bytes) => {
        this.#counts.snapshotBytesSent += bytes;
        const receiver = this.#network.find(nodeId);
        if (receiver !== undefined) receiver.#counts.snapshotBytesReceived += bytes;
      },
    }, snapshot.chunks);
    void transfer.done.then(({ ok }) => {
      this.#counts[ok ? "snapshotsSent" : "snapshotsFailed"]++;
      const receiver = this.#network.find(nodeId);
      if (ok && receiver !== undefined) receiver.#counts.snapshotsReceived++;
    });
    return transfer;
  }

  /** Offers an incoming snapshot to the handler. Returns a sink or a rejection reason. */
  #offer(fromNodeId: number, frame: Uint8Array): SnapshotSink | string {
    const [snapshot] = decodeFrame(frame).messages;
    const response =
      this.#callHandler((handler) =>
        handler.receiveSnapshot?.(fromNodeId, snapshot) ?? "the receiver does not accept snapshots"
      ) ?? "the receiver's snapshot handler failed";
    if (typeof response === "string") this.#counts.snapshotsRejected++;
    return response;
  }

  /** Sends a request. A one-way partition drops either the request or its response. */
  async request(nodeId: number, request: Uint8Array, timeoutMs: number): Promise<Uint8Array> {
    checkBody("request", nodeId, request);
    await new Promise<void>((resolve) => this.#network.report(resolve));
    const linkError = this.#linkError(nodeId);
    if (linkError !== undefined) throw new NoResponseError(nodeId, linkError, false);
    const other = this.#network.find(nodeId)!;
    const mismatch = this.#identity === "" ? undefined : this.#mismatch(nodeId);
    if (mismatch !== undefined) {
      other.#callHandler((handler) => handler.misdirected?.(request.slice()));
      throw new NoResponseError(nodeId, mismatch, false);
    }
    const respond = other.#handler?.respond?.bind(other.#handler, this.nodeId, request.slice());
    return await this.#awaitResponse(nodeId, other.#handleRequest(respond), timeoutMs);
  }

  /** Sends a request to an address. There are no credentials, so a caller may claim any name. */
  async discover(address: string, request: Uint8Array, timeoutMs: number): Promise<Uint8Array> {
    checkBody("request", 0, request);
    await new Promise<void>((resolve) => this.#network.report(resolve));
    const other = this.#network.findAt(address);
    if (this.#closed || other === undefined || this.#network.isCut(this.nodeId, other.nodeId)) {
      throw new NoResponseError(0, `${address} is unreachable`, false);
    }
    const describe = other.#handler?.describe?.bind(other.#handler, request.slice(), () => true);
    return await this.#awaitResponse(other.nodeId, other.#handleRequest(describe), timeoutMs);
  }

  async #awaitResponse(
    nodeId: number,
    response: Promise<Uint8Array>,
    timeoutMs: number,
  ): Promise<Uint8Array> {
    const body = await new Promise<Uint8Array>((resolve, reject) => {
      const reason = `timed out after ${timeoutMs} ms`;
      const timer = setTimeout(() => reject(new NoResponseError(nodeId, reason, true)), timeoutMs);
      response.finally(() => clearTimeout(timer)).then(resolve, reject);
    });
    await new Promise<void>((resolve) => this.#network.report(resolve));
    if (this.#closed || this.#network.isCut(nodeId, this.nodeId)) {
      throw new NoResponseError(nodeId, "the response was lost", true);
    }
    return body.slice();
  }

  /** Passes an incoming request to the handler. */
  async #handleRequest(respond: (() => Promise<Uint8Array>) | undefined): Promise<Uint8Array> {
    const nodeId = this.nodeId;
    if (respond === undefined) {
      throw new NoResponseError(nodeId, "the node has no request handler", false, {
        isUnimplemented: true,
      });
    }
    try {
      const body = await respond();
      checkBody("response", nodeId, body);
      return body;
    } catch (cause) {
      this.#counts.handlerErrors++;
      throw new NoResponseError(nodeId, errorMessage(cause), true, { cause });
    }
  }

  #describe(nodeId: number): string {
    return this.#handler?.describeNode?.(nodeId) ?? `node ${nodeId}`;
  }

  #linkError(nodeId: number): string | undefined {
    if (this.#closed) return "the node is shutting down";
    if (!this.#links.has(nodeId)) return `the address of ${this.#describe(nodeId)} is not known`;
    if (this.#network.find(nodeId) === undefined) {
      return `${this.#describe(nodeId)} is not on the network`;
    }
    if (this.#network.isCut(this.nodeId, nodeId)) {
      return `${this.#describe(nodeId)} is partitioned from this node`;
    }
    return undefined;
  }

  /** Returns an error message if the other node's cluster identity differs. */
  #mismatch(nodeId: number): string | undefined {
    const isSame = this.#network.find(nodeId)!.#identity === this.#identity;
    return isSame
      ? undefined
      : `${this.#describe(nodeId)} belongs to another cluster or has not joined yet`;
  }

  featuresOf(nodeId: number): readonly string[] | undefined {
    if (!this.#links.has(nodeId)) return undefined;
    const other = this.#network.find(nodeId);
    const handler = other && other.#handler;
    return handler === undefined ? this.#lastFeatures.get(nodeId) : handler.features ?? [];
  }

  counters(): TransportCounters {
    return { ...this.#counts };
  }

  // deno-lint-ignore require-await
  async close(): Promise<void> {
    this.#closed = true;
    this.#network.detach(this);
    for (const nodeId of this.#links.keys()) {
      const other = this.#network.find(nodeId);
      if (other !== undefined) other.#lastFeatures.set(this.nodeId, this.#handler?.features);
    }
    this.#links.clear();
  }

  #sendOne(nodeId: number, link: Link, item: RegionMessage): void {
    let bytes: Uint8Array;
    try {
      bytes = encodeFrame([item]);
    } catch (error) {
      if (!(error instanceof WireError)) throw error;
      this.#drop(nodeId, item, "droppedUnencodable");
      return;
    }
    const other = this.#network.find(nodeId);
    if ((other && other.#identity) !== this.#identity) {
      this.#drop(nodeId, item, "droppedUnreachable");
      this.#reportUnreachable(nodeId, link);
      return;
    }
    if (link.inFlight >= this.#queueMessagesMax) {
      this.#drop(nodeId, item, "droppedQueueFull");
      this.#reportUnreachable(nodeId, link);
      return;
    }
    if (link.inFlight * 2 <= this.#queueMessagesMax) link.reported = false;
    this.#counts.framesSent++;
    this.#counts.messagesSent++;
    this.#counts.bytesSent += bytes.length;
    for (
      const delay of this.#network.deliveryDelays({
        fromNodeId: this.nodeId,
        toNodeId: nodeId,
        item,
      })
    ) {
      link.inFlight++;
      this.#network.enqueue(delay, { from: this, link, toNodeId: nodeId, bytes });
    }
  }

  /** Delivers frames to the handler. Each is copied, because duplicates share one buffer. */
  arrive(fromNodeId: number, frames: readonly Uint8Array[]): void {
    const messages: RegionMessage[] = [];
    for (const frame of frames) {
      messages.push(...decodeFrame(frame.slice()).messages);
      this.#counts.framesReceived++;
      this.#counts.bytesReceived += frame.length;
    }
    this.#counts.messagesReceived += messages.length;
    this.#callHandler((handler) => handler.receive(fromNodeId, messages));
  }

  #drop(nodeId: number, item: RegionMessage, counter: keyof TransportCounters): void {
    this.#counts[counter]++;
    if (item.message.type !== "propose") return;
    this.#network.report(() =>
      this.#callHandler((handler) => handler.proposalUnsent?.(nodeId, item))
    );
  }

  #reportUnreachable(nodeId: number, link: Link): void {
    if (link.reported) return;
    link.reported = true;
    this.#network.report(() => {
      this.#counts.unreachableReports++;
      this.#callHandler((handler) => handler.unreachable(nodeId));
    });
  }

  #callHandler<Result>(callback: (handler: TransportHandler) => Result): Result | undefined {
    if (this.#handler === undefined || this.#closed) return;
    try {
      return callback(this.#handler);
    } catch {
      this.#counts.handlerErrors++;
    }
  }
}

/**
 * Enforces the same body size limit as the gRPC transport.
 *
 * @throws NoResponseError if the body is too large.
 */
function checkBody(what: string, nodeId: number, body: Uint8Array): void {
  if (body.length <= ASK_BYTES_MAX) return;
  const text = `the ${what} must have at most ${ASK_BYTES_MAX} bytes: it has ${body.length}`;
  throw new NoResponseError(nodeId, text, false);
}
