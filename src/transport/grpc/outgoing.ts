/**
 * The outbound link to one peer: a send queue and a long-lived stream. The stream opens as soon as
 * this node has a cluster identity or a message to send. During reconnection backoff, messages are
 * dropped instead of queued, because Raft retransmits what it still needs.
 *
 * @module
 */

import { Buffer } from "node:buffer";
import { clearTimeout, setTimeout } from "node:timers";
import { freeBytes } from "../../base/free_bytes.ts";
import {
  decodeReply,
  encodeFrame,
  encodeHello,
  frameItemSize,
  messageWireSize,
  type Welcome,
} from "../wire/mod.ts";
import { endpointsOf } from "../../base/address.ts";
import type { RegionMessage } from "../contract.ts";
import type { TransportCounters } from "../counters.ts";
import { NO_PROCESS, SECOND_PROCESS, SECOND_PROCESS_DIALED } from "../processes.ts";
import { SendQueue } from "../send_queue.ts";
import { Backoff } from "./backoff.ts";
import { type ClientStream, PeerClient } from "./client.ts";
import type { Context } from "./context.ts";
import { commonProtocol } from "./options.ts";
import { SYSTEM_RESOLVER } from "./resolver.ts";
import { RAFT_SERVICE } from "./service.ts";

/**
 * Age in milliseconds at which a connection attempt is restarted when the peer turns out to be up.
 * TCP would only retransmit a lost SYN after 1, 2 and 4 seconds.
 */
const STALE_ATTEMPT_MS = 500;

/** Time in milliseconds for which a peer that announced its stop may be down without a warning. */
const RESTART_MS = 60_000;

type State = "idle" | "connecting" | "connected" | "backoff" | "draining" | "closed";
type Timer = ReturnType<typeof setTimeout>;

/** Queues and sends Raft messages to one peer, reconnecting as needed. */
export class OutgoingLink {
  readonly #context: Context;
  readonly #nodeId: number;
  readonly address: string;
  readonly #queue: SendQueue;
  #state: State = "idle";
  /** Client of the current connection or connection attempt. */
  #client: PeerClient | undefined;
  #call: ClientStream | undefined;
  /** The process at the other end of the latest connection. */
  #process = NO_PROCESS;
  #timer: Timer | undefined;
  readonly #backoff: Backoff;
  /** Start time of the current connection or connection attempt. */
  #sinceMs = 0;
  /** Whether a stale attempt has been restarted since the last successful connection. */
  #hasRestartedAttempt = false;
  /** Maximum message size that both sides accept. */
  #messageBytesMax: number;
  /** Features that the peer advertised in its latest handshake. */
  features: readonly string[] | undefined;
  /** The peer's flow-control window: maximum unacknowledged bytes. */
  #windowBytes = Infinity;
  #sentBytes = 0;
  #confirmedBytes = 0;
  /** Number of incomplete writes. While a write is pending, messages batch up in the queue. */
  #pendingWrites = 0;
  /** Whether the current outage has been reported to the handler. */
  #downReported = false;
  #fullReported = false;
  /** When the peer announced its stop, unless it has been up since. */
  #stoppedAtMs: number | undefined;
  #onDrained: (() => void) | undefined;
  /** Whether the latest completed connection attempt failed. */
  isRefused = false;
  readonly #onRefused: () => void;

  /** @param onRefused Called when `isRefused` becomes true. */
  constructor(context: Context, nodeId: number, address: string, onRefused: () => void) {
    this.#onRefused = onRefused;
    this.#context = context;
    this.#nodeId = nodeId;
    this.address = address;
    this.#messageBytesMax = context.options.messageBytesMax;
    const { queueBytesMax, queueMessagesMax, backoffMs, backoffMsMax } = context.options;
    this.#queue = new SendQueue(queueBytesMax, queueMessagesMax);
    this.#backoff = new Backoff(backoffMs, backoffMsMax);
  }

  /** Age of the connection in milliseconds, or undefined if the link is not connected. */
  get connectedMs(): number | undefined {
    return this.#state === "connected" ? this.#context.options.nowMs() - this.#sinceMs : undefined;
  }

  /** Starts connecting if the link has not been opened yet. */
  open(): void {
    if (this.#state === "idle") this.#connect();
  }

  /** Queues messages, and flushes them immediately if the link is connected. */
  send(batch: readonly RegionMessage[]): void {
    this.open();
    for (const item of batch) this.#enqueue(item);
    if (this.#state === "connected") this.flush();
  }

  /** Skips the backoff delay, because an inbound connection has shown that the peer is up. */
  wake(): void {
    const isReplaced = !this.#context.processes.isAccepted(this.#nodeId, this.#process);
    if (this.#state === "connected" && isReplaced) this.#fail("a new process has replaced it");
    this.#backoff.reset();
    for (const { host } of endpointsOf(this.address)) SYSTEM_RESOLVER.addresses.expedite(host);
    const isStale = this.#state === "connecting" && !this.#hasRestartedAttempt &&
      this.#context.options.nowMs() - this.#sinceMs >= STALE_ATTEMPT_MS;
    if (isStale) {
      // Restart only once, or two nodes on a slow network could restart each other forever.
      this.#hasRestartedAttempt = true;
      this.#release();
    }
    if (isStale || this.#state === "backoff") this.#connect();
  }

  /** Writes queued messages as far as flow control allows. */
  flush(): void {
    if (this.#state !== "connected" && this.#state !== "draining") return;
    const limit = Math.min(this.#context.options.frameBytesMax, this.#messageBytesMax);
    while (
      this.#queue.length > 0 && this.#sentBytes - this.#confirmedBytes < this.#windowBytes &&
      this.#pendingWrites === 0
    ) {
      this.#write(this.#queue.takeFrame(limit));
    }
    if (this.#queue.isBelowLowWaterMark) this.#fullReported = false;
    if (this.#state === "draining" && this.#queue.length === 0 && this.#pendingWrites === 0) {
      this.#call?.end();
    }
  }

  /** Closes the link immediately and drops queued messages. */
  close(): void {
    this.#state = "closed";
    this.#release();
    this.#dropQueued();
    this.#onDrained?.();
  }

  /** Sends queued messages for up to `drainMs`, then closes the link. */
  drain(drainMs: number): Promise<void> {
    if (this.#state !== "connected" || drainMs === 0) {
      this.close();
      return Promise.resolve();
    }
    return new Promise((resolve) => {
      this.#state = "draining";
      this.#onDrained = resolve;
      this.#timer = setTimeout(() => this.close(), drainMs);
      this.flush();
    });
  }

  #enqueue(item: RegionMessage): void {
    let messageBytes: number;
    try {
      messageBytes = messageWireSize(item.message);
      frameItemSize(item.regionId, messageBytes);
    } catch (error) {
      this.#drop(item, "droppedUnencodable", `encoding failed: ${(error as Error).message}`);
      return;
    }
    if (messageBytes > this.#messageBytesMax) {
      this.#dropOversized(item);
    } else if (this.#state !== "connected" && this.#state !== "connecting") {
      this.#context.counters.droppedUnreachable++;
      this.#context.countTraffic(this.#nodeId, "sendFailures", 1);
      this.#context.reportUnsent(this.#nodeId, [item]);
    } else if (!this.#queue.push(item, messageBytes)) {
      this.#drop(item, "droppedQueueFull", "the send queue is full");
      this.#context.countTraffic(this.#nodeId, "sendFailures", 1);
      if (!this.#fullReported) this.#context.reportUnreachable(this.#nodeId);
      this.#fullReported = true;
    }
  }

  #dropOversized(item: RegionMessage): void {
    this.#drop(item, "droppedOversized", `its size exceeds ${this.#messageBytesMax} bytes`);
  }

  #drop(item: RegionMessage, counter: keyof TransportCounters, reason: string): void {
    this.#context.counters[counter]++;
    this.#context.reportUnsent(this.#nodeId, [item]);
    this.#context.log.warn(
      `${counter}:${this.#nodeId}`,
      `dropped ${item.message.type} message for ${this.#context.describe(this.#nodeId)} ` +
        `in region ${item.regionId}: ${reason}`,
    );
  }

  #connect(): void {
    clearTimeout(this.#timer);
    this.#state = "connecting";
    const { options } = this.#context;
    this.#sinceMs = options.nowMs();
    this.#client = new PeerClient(this.#context, this.#nodeId, this.address);
    this.#call = this.#client.openStream(RAFT_SERVICE.deliver, {
      message: (bytes) => this.#reply(bytes),
      ended: ({ details }) => this.#fail(details),
    });
    this.#call.write(encodeHello(this.#context.hello(this.#nodeId)));
    this.#timer = setTimeout(() => {
      this.#fail(`no response within ${options.connectTimeoutMs} ms`);
    }, options.connectTimeoutMs);
  }

  #reply(bytes: Uint8Array): void {
    const { welcome, receivedBytes, probe, stopping } = decodeReply(bytes);
    if (welcome !== undefined && this.#state === "connecting") this.#checkWelcome(welcome);
    if (probe && this.#state !== "draining") this.#call?.write(new Uint8Array());
    if (receivedBytes > 0) this.#confirm(receivedBytes);
    if (stopping) {
      this.#stoppedAtMs = this.#context.options.nowMs();
      this.#context.logger.info(`${this.#context.describe(this.#nodeId)} is shutting down`);
    }
  }

  #checkWelcome(welcome: Welcome): void {
    if (!commonProtocol(welcome.protocolVersion) || welcome.node !== this.#nodeId) {
      const found = `${this.#context.describe(welcome.node)} with protocol version ` +
        `${welcome.protocolVersion}`;
      this.#fail(`unexpected handshake response from ${found}`);
      return;
    }
    const call = this.#call;
    this.#context.processes.check(this.#nodeId, welcome.process, true, (isAccepted) => {
      if (this.#call !== call || this.#state !== "connecting") return;
      if (isAccepted) this.#welcome(welcome);
      else this.#fail(SECOND_PROCESS_DIALED);
    });
  }

  #welcome(welcome: Welcome): void {
    const { options, counters, log } = this.#context;
    this.#process = welcome.process;
    this.#messageBytesMax = Math.min(options.messageBytesMax, welcome.messageBytesMax || Infinity);
    this.#windowBytes = welcome.windowBytes || Infinity;
    this.features = welcome.features;
    for (const item of this.#queue.removeLarger(this.#messageBytesMax)) this.#dropOversized(item);
    clearTimeout(this.#timer);
    this.#state = "connected";
    this.#sinceMs = options.nowMs();
    this.#hasRestartedAttempt = false;
    this.#downReported = false;
    this.isRefused = false;
    counters.connectionsOpened++;
    if (log.resolve(`down:${this.#nodeId}`) || this.#stoppedAtMs !== undefined) {
      this.#context.logger.info(
        `${this.#context.describe(this.#nodeId)} at ${this.address} is reachable again`,
      );
    }
    this.#stoppedAtMs = undefined;
    this.#context.flushLater(this);
  }

  #write(items: readonly RegionMessage[]): void {
    const { counters, log } = this.#context;
    let bytes: Buffer;
    try {
      bytes = encodeFrame(items, Buffer.allocUnsafe);
    } catch (error) {
      counters.droppedUnencodable += items.length;
      this.#context.reportUnsent(this.#nodeId, items);
      log.warn(
        `write:${this.#nodeId}`,
        `dropped a batch of Raft messages: ${(error as Error).message}`,
      );
      return;
    }
    counters.framesSent++;
    counters.messagesSent += items.length;
    counters.bytesSent += bytes.length;
    this.#context.countTraffic(this.#nodeId, "sentBytes", bytes.length);
    this.#sentBytes += bytes.length;
    this.#pendingWrites++;
    const end = this.#sentBytes;
    const call = this.#call!;
    call.write(bytes, () => {
      // grpc-js sends a copy, so freeing the frame cannot corrupt data that is still in flight.
      freeBytes(bytes);
      if (this.#call === call) this.#onWritten(end);
    });
  }

  /** Handles a completed write, which counts as acknowledged if the peer disabled flow control. */
  #onWritten(end: number): void {
    this.#pendingWrites--;
    if (this.#windowBytes === Infinity) this.#confirm(end);
    if (this.#queue.length > 0 || this.#state === "draining") this.#context.flushLater(this);
  }

  /** Advances the flow-control window to the peer's cumulative acknowledgement. */
  #confirm(receivedBytes: number): void {
    this.#confirmedBytes = Math.min(this.#sentBytes, Math.max(this.#confirmedBytes, receivedBytes));
    if (this.#queue.length > 0) this.#context.flushLater(this);
  }

  /** Handles a failed attempt or lost connection, and schedules a reconnection. */
  #fail(reason: string): void {
    if (this.#state === "draining") {
      this.close();
      return;
    }
    const { options, counters, log } = this.#context;
    const lost = this.#state === "connected";
    if (lost) counters.connectionsLost++;
    else counters.connectionsFailed++;
    if (lost) this.#context.countTraffic(this.#nodeId, "disconnects", 1);
    const wasStable = lost && this.#backoff.lost(options.nowMs() - this.#sinceMs);
    this.#state = "backoff";
    this.#release();
    this.#dropQueued();
    if (!this.#downReported) this.#context.reportUnreachable(this.#nodeId);
    this.#downReported = true;
    if (!lost && !this.isRefused) {
      this.isRefused = true;
      this.#onRefused();
    }
    const isRestarting = options.nowMs() - (this.#stoppedAtMs ?? -Infinity) < RESTART_MS;
    if (!isRestarting || reason === SECOND_PROCESS) {
      log.warn(
        // Warnings are throttled by key. With a single key, an earlier outage would suppress a
        // rejection that only the operator can resolve.
        `${reason === SECOND_PROCESS ? "rejected" : "down"}:${this.#nodeId}`,
        `${this.#context.describe(this.#nodeId)} at ${this.address} ` +
          `${lost ? "is no longer reachable" : "cannot be reached"}: ${reason}`,
      );
    }
    // Failover waits for the outcome of the next attempt, so a backoff after a stable connection
    // would prolong the time without a leader.
    this.#timer = setTimeout(() => this.#connect(), wasStable ? 0 : this.#backoff.next());
  }

  /** Closes the current connection and resets flow control. */
  #release(): void {
    clearTimeout(this.#timer);
    this.#client?.close();
    this.#client = undefined;
    this.#call = undefined;
    this.#sentBytes = 0;
    this.#confirmedBytes = 0;
    this.#pendingWrites = 0;
  }

  #dropQueued(): void {
    const items = this.#queue.clear();
    this.#context.counters.droppedUnreachable += items.length;
    this.#context.countTraffic(this.#nodeId, "sendFailures", items.length);
    this.#context.reportUnsent(this.#nodeId, items);
    this.#fullReported = false;
  }
}
