/**
 * The way to one other node: a queue, and the stream that carries it. The stream is opened as soon as
 * this node takes part in its cluster, or has something to send, and kept open: so each node soon hears
 * of one that was started again. While it cannot be opened messages are dropped at once, for Raft
 * repeats what matters and old messages are worth little.
 *
 * @module
 */

import { Buffer } from "node:buffer";
import { clearTimeout, setTimeout } from "node:timers";
import {
  decodeReply,
  encodeFrame,
  encodeHello,
  frameItemSize,
  messageWireSize,
  type Welcome,
} from "../../wire/mod.ts";
import type { RegionMessage } from "../contract.ts";
import type { TransportCounters } from "../counters.ts";
import { type OutgoingFrame, SendQueue } from "../send_queue.ts";
import { Backoff } from "./backoff.ts";
import { type ClientStream, PeerClient } from "./client.ts";
import type { Context } from "./context.ts";
import { PROTOCOL_VERSION } from "./options.ts";
import { RAFT_SERVICE } from "./service.ts";

/**
 * An attempt to connect that has lasted so long, in milliseconds, may be lost: to a machine that was
 * off the network repeats it after 1, 2 and 4 seconds.
 */
const STALE_ATTEMPT_MS = 500;

type State = "idle" | "connecting" | "connected" | "backoff" | "draining" | "closed";
type Timer = ReturnType<typeof setTimeout>;

/** What one node sends to another. */
export class OutgoingLink {
  private readonly context: Context;
  private readonly nodeId: number;
  private readonly address: string;
  private readonly queue: SendQueue;
  private state: State = "idle";
  /** The attempt to connect, and the connection it became. */
  private client: PeerClient | undefined;
  private call: ClientStream | undefined;
  private timer: Timer | undefined;
  private readonly backoff: Backoff;
  /** When the attempt or the connection began. */
  private sinceMs = 0;
  /** Whether an attempt was given up for a newer one since the node was connected last. */
  private hurried = false;
  /** The largest message the receiver takes. */
  private messageBytesMax: number;
  /** What the node has said to understand, when it was connected last. */
  features: readonly string[] | undefined;
  /** Bytes that may be under way before the receiver confirms some. */
  private windowBytes = Infinity;
  private sentBytes = 0;
  private confirmedBytes = 0;
  /** Frames handed to the connection and not yet taken by it: meanwhile messages collect in a larger one. */
  private untakenFrames = 0;
  /** Whether the node's trouble has been reported and goes on. */
  private downReported = false;
  private fullReported = false;
  private onDrained: (() => void) | undefined;

  constructor(context: Context, nodeId: number, address: string) {
    this.context = context;
    this.nodeId = nodeId;
    this.address = address;
    this.messageBytesMax = context.options.messageBytesMax;
    const { queueBytesMax, queueMessagesMax, backoffMs, backoffMsMax, random } = context.options;
    this.queue = new SendQueue(queueBytesMax, queueMessagesMax);
    this.backoff = new Backoff(backoffMs, backoffMsMax, random);
  }

  /** Connects, unless it does or did already. */
  open(): void {
    if (this.state === "idle") this.connect();
  }

  /** Sends messages at once, or as soon as the connection takes them. */
  send(batch: readonly RegionMessage[]): void {
    this.open();
    for (const item of batch) this.enqueue(item);
    if (this.state === "connected") this.flush();
  }

  /** The node was heard from: there is no reason to wait any longer before connecting to it. */
  wake(): void {
    this.backoff.reset();
    const isStale = this.state === "connecting" && !this.hurried &&
      this.context.options.nowMs() - this.sinceMs >= STALE_ATTEMPT_MS;
    if (isStale) {
      // Once, or two nodes on a slow network could do so to each other for ever.
      this.hurried = true;
      this.release();
    }
    if (isStale || this.state === "backoff") this.connect();
  }

  /** Hands what waits to the connection, as long as it takes it. */
  flush(): void {
    if (this.state !== "connected" && this.state !== "draining") return;
    const limit = Math.min(this.context.options.frameBytesMax, this.messageBytesMax);
    while (
      this.queue.length > 0 && this.sentBytes - this.confirmedBytes < this.windowBytes &&
      this.untakenFrames === 0
    ) {
      this.write(this.queue.takeFrame(limit));
    }
    if (this.queue.relaxed) this.fullReported = false;
    if (this.state === "draining" && this.queue.length === 0 && this.untakenFrames === 0) {
      this.call?.end();
    }
  }

  /** Closes at once; what waits is dropped. */
  close(): void {
    this.state = "closed";
    this.release();
    this.dropWaiting();
    this.onDrained?.();
  }

  /** Sends what waits, for at most `drainMs`, then closes. */
  drain(drainMs: number): Promise<void> {
    if (this.state !== "connected" || drainMs === 0) {
      this.close();
      return Promise.resolve();
    }
    return new Promise((resolve) => {
      this.state = "draining";
      this.onDrained = resolve;
      this.timer = setTimeout(() => this.close(), drainMs);
      this.flush();
    });
  }

  private enqueue(item: RegionMessage): void {
    let messageBytes: number;
    try {
      messageBytes = messageWireSize(item.message);
      frameItemSize(item.regionId, messageBytes);
    } catch (error) {
      this.drop(item, "droppedUnencodable", `it cannot be encoded: ${(error as Error).message}`);
      return;
    }
    if (messageBytes > this.messageBytesMax) {
      this.dropOversized(item);
    } else if (this.state !== "connected" && this.state !== "connecting") {
      this.context.counters.droppedUnreachable++;
      this.context.reportUnsent(this.nodeId, [item]);
    } else if (!this.queue.push(item, messageBytes)) {
      this.drop(item, "droppedQueueFull", "its queue is full");
      if (!this.fullReported) this.context.reportUnreachable(this.nodeId);
      this.fullReported = true;
    }
  }

  private dropOversized(item: RegionMessage): void {
    this.drop(item, "droppedOversized", `it has more than ${this.messageBytesMax} bytes`);
  }

  private drop(item: RegionMessage, counter: keyof TransportCounters, reason: string): void {
    this.context.counters[counter]++;
    this.context.reportUnsent(this.nodeId, [item]);
    this.context.log.warn(
      `${counter}:${this.nodeId}`,
      `A message of type ${item.message.type} in region ${item.regionId} for node ${this.nodeId} ` +
        `is dropped as ${reason}`,
    );
  }

  private connect(): void {
    clearTimeout(this.timer);
    this.state = "connecting";
    const { options } = this.context;
    this.sinceMs = options.nowMs();
    this.client = new PeerClient(options, this.nodeId, this.address);
    this.call = this.client.openStream(RAFT_SERVICE.deliver, {
      message: (bytes) => this.reply(bytes),
      ended: ({ details }) => this.fail(details || "it ended the stream"),
    });
    this.call.write(encodeHello(this.context.hello(this.nodeId)));
    this.timer = setTimeout(() => {
      this.fail(`no response within ${options.connectTimeoutMs} ms`);
    }, options.connectTimeoutMs);
  }

  private reply(bytes: Uint8Array): void {
    try {
      const { welcome, receivedBytes } = decodeReply(bytes);
      if (welcome !== undefined && this.state === "connecting") this.welcome(welcome);
      if (receivedBytes > 0) this.confirm(receivedBytes);
    } catch (error) {
      this.fail(`its response cannot be read: ${(error as Error).message}`);
    }
  }

  private welcome(welcome: Welcome): void {
    const { options, counters, log } = this.context;
    if (welcome.protocolVersion !== PROTOCOL_VERSION || welcome.node !== this.nodeId) {
      const found = `version ${welcome.protocolVersion} of node ${welcome.node}`;
      this.fail(`it answered as ${found}`);
      return;
    }
    this.messageBytesMax = Math.min(options.messageBytesMax, welcome.messageBytesMax || Infinity);
    this.windowBytes = welcome.windowBytes || Infinity;
    this.features = welcome.features;
    for (const item of this.queue.removeLarger(this.messageBytesMax)) this.dropOversized(item);
    clearTimeout(this.timer);
    this.state = "connected";
    this.sinceMs = options.nowMs();
    this.hurried = false;
    this.downReported = false;
    counters.connectionsOpened++;
    log.healed(`down:${this.nodeId}`, `Node ${this.nodeId} at ${this.address} is reachable again`);
    this.context.flushLater(this);
  }

  private write(frame: OutgoingFrame): void {
    const { counters, log } = this.context;
    let bytes: Buffer;
    try {
      bytes = encodeFrame(frame.items, Buffer.allocUnsafe);
    } catch (error) {
      counters.droppedUnencodable += frame.items.length;
      this.context.reportUnsent(this.nodeId, frame.items);
      log.warn(`write:${this.nodeId}`, `A frame is dropped: ${(error as Error).message}`);
      return;
    }
    counters.framesSent++;
    counters.messagesSent += frame.items.length;
    counters.bytesSent += bytes.length;
    this.sentBytes += bytes.length;
    this.untakenFrames++;
    const end = this.sentBytes;
    const call = this.call!;
    call.write(bytes, () => {
      if (this.call === call) this.taken(end);
    });
  }

  /** The connection has taken a frame; that must do where the receiver confirms nothing. */
  private taken(end: number): void {
    this.untakenFrames--;
    if (this.windowBytes === Infinity) this.confirm(end);
    if (this.queue.length > 0 || this.state === "draining") this.context.flushLater(this);
  }

  /** The receiver is done with this many bytes of this connection. */
  private confirm(receivedBytes: number): void {
    this.confirmedBytes = Math.min(this.sentBytes, Math.max(this.confirmedBytes, receivedBytes));
    if (this.queue.length > 0) this.context.flushLater(this);
  }

  /** The attempt failed, or the connection it became broke. */
  private fail(reason: string): void {
    if (this.state === "draining") {
      this.close();
      return;
    }
    const { options, counters, log } = this.context;
    const lost = this.state === "connected";
    if (lost) counters.connectionsLost++;
    else counters.connectionsFailed++;
    if (lost) this.backoff.lost(options.nowMs() - this.sinceMs);
    this.state = "backoff";
    this.release();
    this.dropWaiting();
    if (!this.downReported) this.context.reportUnreachable(this.nodeId);
    this.downReported = true;
    log.warn(
      `down:${this.nodeId}`,
      `Node ${this.nodeId} at ${this.address} ` +
        `${lost ? "is no longer reachable" : "cannot be reached"}: ${reason}`,
    );
    this.timer = setTimeout(() => this.connect(), this.backoff.next());
  }

  /** Gives up the attempt or connection. */
  private release(): void {
    clearTimeout(this.timer);
    this.client?.close();
    this.client = undefined;
    this.call = undefined;
    this.sentBytes = 0;
    this.confirmedBytes = 0;
    this.untakenFrames = 0;
  }

  private dropWaiting(): void {
    const items = this.queue.clear();
    this.context.counters.droppedUnreachable += items.length;
    this.context.reportUnsent(this.nodeId, items);
    this.fullReported = false;
  }
}
