/**
 * A node's end of a network in memory.
 *
 * @module
 */

import { decodeFrame, encodeFrame, WireError } from "../wire/mod.ts";
import type {
  IncomingSnapshot,
  OutgoingSnapshot,
  RegionMessage,
  SnapshotSink,
  SnapshotTransfer,
  Transport,
  TransportHandler,
} from "./contract.ts";
import { TransportCounters } from "./counters.ts";
import { NoResponseError, TransportError } from "./errors.ts";
import { failedTransfer } from "./failed_transfer.ts";
import { checkBody, withinDeadline } from "./memory_request.ts";
import { MemorySnapshotTransfer } from "./memory_snapshot.ts";
import { errorMessage } from "../base/error_message.ts";

/** A message on its way. */
export interface Envelope {
  /** The node that sent it. */
  readonly fromNodeId: number;
  /** The node it is for. */
  readonly toNodeId: number;
  /** The message and its region. */
  readonly item: RegionMessage;
}

/** Frames on their way from one node to another. */
export interface Delivery {
  readonly from: MemoryNode;
  /** What the sender knows of the receiver. */
  readonly neighbour: Neighbour;
  readonly toNodeId: number;
  readonly bytes: Uint8Array;
}

/** What a node asks of its network. */
export interface MemoryPaths {
  /** Makes a node reachable. @throws TransportError when another one has its id */
  attach(node: MemoryNode): void;
  /** Makes a node unreachable. */
  detach(node: MemoryNode): void;
  /** The node, when it is on the network. */
  find(nodeId: number): MemoryNode | undefined;
  /** The delays of the copies of a message that arrive, in rounds. */
  fate(envelope: Envelope): readonly number[];
  /** Whether one node's messages to another get lost. */
  isCut(fromNodeId: number, toNodeId: number): boolean;
  /** Makes a report in the next round. */
  report(report: () => void): void;
  /** Delivers after `delay` more rounds than the next. */
  carry(delay: number, delivery: Delivery): void;
}

/** What one node knows of another. */
export interface Neighbour {
  /** Messages on their way to it. */
  inFlight: number;
  /** Whether its trouble has been reported already. */
  reported: boolean;
}

/** A node on a network in memory. */
export class MemoryNode implements Transport {
  readonly nodeId: number;
  private readonly network: MemoryPaths;
  private readonly queueMessagesMax: number;
  private readonly counts: TransportCounters = new TransportCounters();
  private readonly neighbours = new Map<number, Neighbour>();
  /** Last features of the nodes that closed while this one was running. */
  private readonly lastFeatures = new Map<number, readonly string[] | undefined>();
  private handler: TransportHandler | undefined;
  private closed = false;
  private identity = "";

  constructor(nodeId: number, network: MemoryPaths, queueMessagesMax: number) {
    this.nodeId = nodeId;
    this.network = network;
    this.queueMessagesMax = queueMessagesMax;
  }

  // deno-lint-ignore require-await -- a failure rejects, as it does for every other transport
  async start(handler: TransportHandler): Promise<void> {
    if (this.closed || this.handler !== undefined) {
      throw new TransportError("TRANSPORT_STATE", "A transport must be started once");
    }
    this.network.attach(this);
    this.handler = handler;
  }

  identify(identity: string): void {
    this.identity = identity;
  }

  addNode(nodeId: number, _address: string): void {
    this.neighbours.set(nodeId, { inFlight: 0, reported: false });
  }

  removeNode(nodeId: number): void {
    this.neighbours.delete(nodeId);
  }

  send(nodeId: number, batch: readonly RegionMessage[]): void {
    const neighbour = this.neighbours.get(nodeId);
    for (const item of batch) {
      if (this.closed || neighbour === undefined) this.drop(nodeId, item, "droppedUnknownNode");
      else this.sendOne(nodeId, neighbour, item);
    }
  }

  sendSnapshot(nodeId: number, snapshot: OutgoingSnapshot): SnapshotTransfer {
    const trouble = (): string | undefined => this.trouble(nodeId) ?? this.mismatch(nodeId);
    let item: RegionMessage;
    try {
      item = decodeFrame(encodeFrame([snapshot])).messages[0]!;
    } catch (error) {
      if (!(error instanceof WireError)) throw error;
      this.counts.snapshotsFailed++;
      return failedTransfer(snapshot, error.message);
    }
    const transfer = new MemorySnapshotTransfer({
      later: (step) => this.network.report(step),
      trouble,
      offer: () => this.network.find(nodeId)!.offered(this.nodeId, item),
      carried: (bytes) => {
        this.counts.snapshotBytesSent += bytes;
        const receiver = this.network.find(nodeId);
        if (receiver !== undefined) receiver.counts.snapshotBytesReceived += bytes;
      },
    }, snapshot);
    void transfer.done.then(({ ok }) => {
      this.counts[ok ? "snapshotsSent" : "snapshotsFailed"]++;
      const receiver = this.network.find(nodeId);
      if (ok && receiver !== undefined) receiver.counts.snapshotsReceived++;
    });
    return transfer;
  }

  /** Takes the offer of a snapshot: where it goes, or why it is refused. */
  offered(fromNodeId: number, snapshot: IncomingSnapshot): SnapshotSink | string {
    const response = this.offerToHandler(fromNodeId, snapshot);
    if (typeof response === "string") this.counts.snapshotsRejected++;
    return response;
  }

  private offerToHandler(fromNodeId: number, snapshot: IncomingSnapshot): SnapshotSink | string {
    try {
      return this.handler?.receiveSnapshot?.(fromNodeId, snapshot) ?? "it takes no snapshots";
    } catch {
      this.counts.handlerErrors++;
      return "its handler failed";
    }
  }

  /** A cut loses the request, and one in the other direction the response. */
  async request(nodeId: number, request: Uint8Array, deadlineMs: number): Promise<Uint8Array> {
    checkBody("request", nodeId, request);
    await new Promise<void>((resolve) => this.network.report(resolve));
    const mismatch = this.identity === "" ? undefined : this.mismatch(nodeId);
    const trouble = this.trouble(nodeId) ?? mismatch;
    if (trouble !== undefined) throw new NoResponseError(nodeId, trouble, false);
    const response = this.network.find(nodeId)!.asked(this.nodeId, request.slice());
    const body = await withinDeadline(nodeId, response, deadlineMs);
    await new Promise<void>((resolve) => this.network.report(resolve));
    if (this.closed || this.network.isCut(nodeId, this.nodeId)) {
      throw new NoResponseError(nodeId, "its response was lost", true);
    }
    return body.slice();
  }

  /** Takes a request. */
  private async asked(fromNodeId: number, request: Uint8Array): Promise<Uint8Array> {
    const { handler, nodeId } = this;
    if (handler?.respond === undefined) {
      throw new NoResponseError(nodeId, "it answers nothing", false);
    }
    try {
      const body = await handler.respond(fromNodeId, request);
      checkBody("response", nodeId, body);
      return body;
    } catch (cause) {
      this.counts.handlerErrors++;
      throw new NoResponseError(nodeId, errorMessage(cause), true, { cause });
    }
  }

  private trouble(nodeId: number): string | undefined {
    if (this.closed) return "the node stops";
    if (!this.neighbours.has(nodeId)) return `the address of node ${nodeId} is not known`;
    if (this.network.find(nodeId) === undefined) return `node ${nodeId} is not on the network`;
    if (this.network.isCut(this.nodeId, nodeId)) return `the path to node ${nodeId} is cut`;
    return undefined;
  }

  /** Says that the cluster of a node was founded as another one than this node's. */
  private mismatch(nodeId: number): string | undefined {
    const isSame = this.network.find(nodeId)!.identity === this.identity;
    return isSame ? undefined : `node ${nodeId} is of another cluster, or of none yet`;
  }

  featuresOf(nodeId: number): readonly string[] | undefined {
    if (!this.neighbours.has(nodeId)) return undefined;
    const handler = this.network.find(nodeId)?.handler;
    return handler === undefined ? this.lastFeatures.get(nodeId) : handler.features ?? [];
  }

  counters(): TransportCounters {
    return { ...this.counts };
  }

  // deno-lint-ignore require-await
  async close(): Promise<void> {
    this.closed = true;
    this.network.detach(this);
    for (const nodeId of this.neighbours.keys()) {
      this.network.find(nodeId)?.lastFeatures.set(this.nodeId, this.handler?.features);
    }
    this.neighbours.clear();
  }

  private sendOne(nodeId: number, neighbour: Neighbour, item: RegionMessage): void {
    let bytes: Uint8Array;
    try {
      bytes = encodeFrame([item]);
    } catch (error) {
      if (!(error instanceof WireError)) throw error;
      this.drop(nodeId, item, "droppedUnencodable");
      return;
    }
    if (this.network.find(nodeId)?.identity !== this.identity) {
      this.drop(nodeId, item, "droppedUnreachable");
      this.reportUnreachable(nodeId, neighbour);
      return;
    }
    if (neighbour.inFlight >= this.queueMessagesMax) {
      this.drop(nodeId, item, "droppedQueueFull");
      this.reportUnreachable(nodeId, neighbour);
      return;
    }
    if (neighbour.inFlight * 2 <= this.queueMessagesMax) neighbour.reported = false;
    this.counts.framesSent++;
    this.counts.messagesSent++;
    this.counts.bytesSent += bytes.length;
    for (const delay of this.network.fate({ fromNodeId: this.nodeId, toNodeId: nodeId, item })) {
      neighbour.inFlight++;
      this.network.carry(delay, { from: this, neighbour, toNodeId: nodeId, bytes });
    }
  }

  /** Takes frames that arrived together; each is copied, as it may arrive more than once. */
  arrive(fromNodeId: number, frames: readonly Uint8Array[]): void {
    const messages: RegionMessage[] = [];
    for (const frame of frames) {
      messages.push(...decodeFrame(frame.slice()).messages);
      this.counts.framesReceived++;
      this.counts.bytesReceived += frame.length;
    }
    this.counts.messagesReceived += messages.length;
    this.tell((handler) => handler.receive(fromNodeId, messages));
  }

  private drop(nodeId: number, item: RegionMessage, counter: keyof TransportCounters): void {
    this.counts[counter]++;
    if (item.message.type !== "propose") return;
    this.network.report(() => this.tell((handler) => handler.proposalUnsent?.(nodeId, item)));
  }

  private reportUnreachable(nodeId: number, neighbour: Neighbour): void {
    if (neighbour.reported) return;
    neighbour.reported = true;
    this.network.report(() => {
      this.counts.unreachableReports++;
      this.tell((handler) => handler.unreachable(nodeId));
    });
  }

  private tell(what: (handler: TransportHandler) => void): void {
    if (this.handler === undefined || this.closed) return;
    try {
      what(this.handler);
    } catch {
      this.counts.handlerErrors++;
    }
  }
}
