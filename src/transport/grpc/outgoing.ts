/**
 * One lane of an outbound link: a send queue and a long-lived stream. During reconnection backoff,
 * messages are dropped instead of queued, because Raft retransmits what it still needs.
 *
 * @module
 */

import { Buffer } from "node:buffer";
import { clearTimeout, setInterval, setTimeout } from "node:timers";
import { freeBytes } from "../../base/free_bytes.ts";
import {
  decodeReply,
  encodeFrame,
  encodeHello,
  encodeLaneFrame,
  frameItemSize,
  messageWireSize,
  type Welcome,
} from "../wire/mod.ts";
import { endpointsOf } from "../../base/address.ts";
import { CongestionWindow, type RoundTrips } from "../congestion.ts";
import type { Lane } from "../lanes.ts";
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

/** Interval of the pings on a stream, and the shortest one between two round-trip samples. */
const PING_MS = 1_000;
const SAMPLE_MS_MIN = 75;

/** The default of nginx's `client_max_body_size`, less an allowance for framing. */
const PROXY_BODY_BYTES = 900 * 1024;

type State = "idle" | "connecting" | "connected" | "backoff" | "closed";
type Timer = ReturnType<typeof setTimeout>;

/** The state that the streams of a link share, and their reports to it. */
export interface StreamOwner {
  readonly nodeId: number;
  readonly address: string;
  readonly roundTrips: RoundTrips;
  /** Maximum message size that both sides accept. */
  messageBytesMax: number;
  /** Whether the current outage has been reported to the handler. */
  isDownReported: boolean;
  /** When the peer announced its stop, unless it has been up since. */
  stoppedAtMs: number | undefined;
  /** When entries last had to wait for the link. */
  fullAtMs: number;
  /** See `LinkStatus.deliveredBytes`. */
  deliveredBytes: number;
  connected(stream: OutgoingStream): void;
  failed(stream: OutgoingStream, wasConnected: boolean): void;
}

/** Queues and sends the messages of one lane, reconnecting as needed. */
export class OutgoingStream {
  readonly #context: Context;
  readonly #link: StreamOwner;
  readonly #lane: Lane;
  readonly #nodeId: number;
  readonly #queue: SendQueue;
  #state: State = "idle";
  /** Client of the current connection or connection attempt. */
  #client: PeerClient | undefined;
  #call: ClientStream | undefined;
  #timer: Timer | undefined;
  readonly #backoff: Backoff;
  /** Start time of the current connection or connection attempt. */
  #sinceMs = 0;
  /** Whether a stale attempt has been restarted since the last successful connection. */
  #hasRestartedAttempt = false;
  /** The peer's latest handshake. */
  welcome: Welcome | undefined;
  /** The peer's flow-control window: maximum unacknowledged bytes. */
  #windowBytes = Infinity;
  #sentBytes = 0;
  #confirmedBytes = 0;
  /** Set on a connected bulk stream. */
  #congestion: CongestionWindow | undefined;
  /** The frame that is being sent in parts. */
  #split: { readonly frame: Uint8Array; offset: number } | undefined;
  #pingedAtMs = -Infinity;
  #awaitsPong = false;
  /** Ping intervals since the last reply. A pause of this process can add only one. */
  #silentIntervals = 0;
  /** Number of incomplete writes. While a write is pending, messages batch up in the queue. */
  #pendingWrites = 0;
  #fullReported = false;
  /** Set while the stream is draining. */
  #onDrained: (() => void) | undefined;

  constructor(context: Context, link: StreamOwner, lane: Lane) {
    this.#context = context;
    this.#link = link;
    this.#lane = lane;
    this.#nodeId = link.nodeId;
    const { queueBytesMax, queueMessagesMax, backoffMs, backoffMsMax } = context.options;
    this.#queue = new SendQueue(queueBytesMax, queueMessagesMax);
    this.#backoff = new Backoff(backoffMs, backoffMsMax);
  }

  /** Age of the connection in milliseconds, or undefined if the stream is not connected. */
  get connectedMs(): number | undefined {
    return this.#state === "connected" ? this.#context.options.nowMs() - this.#sinceMs : undefined;
  }

  /** Starts connecting if the stream has not been opened yet. */
  open(): void {
    if (this.#state === "idle") this.#connect();
  }

  /** Bytes that are queued or in flight. */
  get queuedBytes(): number {
    const restBytes = this.#split ? this.#split.frame.length - this.#split.offset : 0;
    return this.#queue.bytes + restBytes + this.#sentBytes - this.#confirmedBytes;
  }

  get #hasUnsent(): boolean {
    return this.#queue.length > 0 || this.#split !== undefined;
  }

  /** Removes and returns the queued messages that match. */
  take(matches: (item: RegionMessage) => boolean): readonly RegionMessage[] {
    return this.#queue.remove(matches);
  }

  /** Requests an immediate reply, unless one is outstanding. */
  ping(): void {
    if (this.#state !== "connected" || this.#awaitsPong || !this.#call!.writable) return;
    const nowMs = this.#context.options.nowMs();
    const isTooSoon = nowMs - this.#pingedAtMs < SAMPLE_MS_MIN && this.#silentIntervals === 0;
    if (!this.welcome!.lanes || (this.#lane === "control" && isTooSoon)) return;
    this.#awaitsPong = true;
    this.#pingedAtMs = nowMs;
    this.#call!.write(encodeLaneFrame({ ping: true }));
  }

  /** Skips the backoff delay, because an inbound connection has shown that the peer is up. */
  wake(): void {
    const isReplaced = !this.#context.processes.isAccepted(
      this.#nodeId,
      this.welcome?.process ?? NO_PROCESS,
    );
    if (this.#state === "connected" && isReplaced) this.#fail("a new process has replaced it");
    this.#backoff.reset();
    for (const { host } of endpointsOf(this.#link.address)) {
      SYSTEM_RESOLVER.addresses.expedite(host);
    }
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
    if (this.#state !== "connected") return;
    const { options } = this.#context;
    const limit = Math.min(options.frameBytesMax, this.#link.messageBytesMax);
    while (this.#hasUnsent && this.#pendingWrites === 0) {
      const roomBytes = this.#congestion?.roomBytes ?? Infinity;
      if (roomBytes === 0 || this.#sentBytes - this.#confirmedBytes >= this.#windowBytes) {
        this.#link.fullAtMs = options.nowMs();
        // The peer delays its acknowledgements, which would leave a fast link idle.
        this.ping();
        break;
      }
      if (this.#split !== undefined) this.#writePart(Math.min(limit, roomBytes));
      else this.#writeFrame(this.#queue.takeFrame(Math.min(limit, roomBytes)), roomBytes);
    }
    if (this.#queue.isBelowLowWaterMark) this.#fullReported = false;
    if (this.#onDrained && !this.#hasUnsent && this.#pendingWrites === 0) this.#call?.end();
  }

  /** Closes the stream immediately and drops queued messages. */
  close(): void {
    this.#state = "closed";
    this.#release();
    this.#dropQueued();
    this.#onDrained?.();
  }

  /** Sends queued messages for up to `drainMs`, then closes the stream. */
  drain(drainMs: number): Promise<void> {
    // A bulk stream connects only to a peer that has just responded, so it is worth waiting for.
    const isOpening = this.#lane === "bulk" && this.#state === "connecting" && this.#hasUnsent;
    if ((this.#state !== "connected" && !isOpening) || drainMs === 0) {
      this.close();
      return Promise.resolve();
    }
    return new Promise((resolve) => {
      const timer = setTimeout(() => this.close(), drainMs);
      this.#onDrained = () => {
        clearTimeout(timer);
        resolve();
      };
      this.flush();
    });
  }

  /** Queues a message for the next `flush`, or drops it. */
  enqueue(item: RegionMessage): void {
    let messageBytes: number;
    try {
      messageBytes = messageWireSize(item.message);
      frameItemSize(item.regionId, messageBytes);
    } catch (error) {
      this.#drop(item, "droppedUnencodable", `encoding failed: ${(error as Error).message}`);
      return;
    }
    if (messageBytes > this.#link.messageBytesMax) {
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
    this.#drop(item, "droppedOversized", `its size exceeds ${this.#link.messageBytesMax} bytes`);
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
    this.#client = new PeerClient(this.#context, this.#nodeId, this.#link.address);
    this.#call = this.#client.openStream(RAFT_SERVICE.deliver, {
      message: (bytes) => this.#reply(bytes),
      ended: ({ details }) => this.#fail(details),
    });
    const hello = this.#context.hello(this.#nodeId);
    this.#call.write(encodeHello(this.#lane === "bulk" ? { ...hello, bulk: true } : hello));
    this.#timer = setTimeout(() => {
      this.#fail(`no response within ${options.connectTimeoutMs} ms`);
    }, options.connectTimeoutMs);
  }

  #reply(bytes: Uint8Array): void {
    const { welcome, receivedBytes, partialBytes = 0, probe, pong, stopping } = decodeReply(bytes);
    this.#silentIntervals = 0;
    if (welcome !== undefined && this.#state === "connecting") this.#checkWelcome(welcome);
    if (probe && !this.#onDrained) this.#call?.write(new Uint8Array());
    if (pong && this.#awaitsPong) {
      this.#awaitsPong = false;
      const roundTripMs = this.#context.options.nowMs() - this.#pingedAtMs;
      if (this.#lane === "control") this.#link.roundTrips.add(roundTripMs);
    }
    // A frame that has taken a whole interval between two acknowledgements shows a slow link.
    if (partialBytes > 0 && receivedBytes < this.#confirmedBytes) {
      this.#link.fullAtMs = this.#context.options.nowMs();
    }
    this.#confirm(receivedBytes + partialBytes);
    if (stopping && this.#link.stoppedAtMs === undefined) {
      this.#link.stoppedAtMs = this.#context.options.nowMs();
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
    const { options, log } = this.#context;
    this.welcome = welcome;
    this.#link.messageBytesMax = Math.min(
      options.messageBytesMax,
      welcome.messageBytesMax || Infinity,
    );
    this.#windowBytes = welcome.windowBytes || Infinity;
    const oversized = this.#queue.remove((_, bytes) => bytes > this.#link.messageBytesMax);
    for (const item of oversized) this.#dropOversized(item);
    clearTimeout(this.#timer);
    this.#state = "connected";
    this.#sinceMs = options.nowMs();
    this.#hasRestartedAttempt = false;
    this.#link.isDownReported = false;
    if (this.#lane === "bulk") this.#congestion = new CongestionWindow(this.#link.roundTrips);
    if (welcome.lanes) this.#timer = setInterval(() => this.#checkAlive(), PING_MS);
    if (this.#lane === "control") this.ping();
    this.#link.connected(this);
    const hasRestarted = this.#lane === "control" && this.#link.stoppedAtMs !== undefined;
    if (log.resolve(`down:${this.#nodeId}`) || hasRestarted) {
      this.#context.logger.info(
        `${this.#context.describe(this.#nodeId)} at ${this.#link.address} is reachable again`,
      );
    }
    if (hasRestarted) this.#link.stoppedAtMs = undefined;
    this.#context.flushLater(this);
  }

  /** A proxy answers HTTP/2 pings itself, so only a reply on the stream shows that it works. */
  #checkAlive(): void {
    const { keepaliveTimeoutMs } = this.#context.options;
    if (this.#silentIntervals++ * PING_MS < keepaliveTimeoutMs) this.ping();
    else this.#fail(`no response on the ${this.#lane} stream within ${keepaliveTimeoutMs} ms`);
  }

  #writeFrame(items: readonly RegionMessage[], roomBytes: number): void {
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
    if (bytes.length > roomBytes) this.#split = { frame: bytes, offset: 0 };
    else this.#write(bytes, bytes.length);
  }

  #writePart(bytesMax: number): void {
    const split = this.#split!;
    const data = split.frame.subarray(split.offset, split.offset + bytesMax);
    const part = { frameBytes: split.frame.length, data };
    this.#write(encodeLaneFrame({ part }, Buffer.allocUnsafe), data.length);
    split.offset += data.length;
    if (split.offset < split.frame.length) return;
    this.#split = undefined;
    freeBytes(split.frame);
  }

  /** @param countedBytes The size that the peer will acknowledge. */
  #write(bytes: Uint8Array, countedBytes: number): void {
    this.#sentBytes += countedBytes;
    this.#congestion?.sent(countedBytes, this.#context.options.nowMs());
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
    if (this.#windowBytes === Infinity && this.#lane === "control") this.#confirm(end);
    if (this.#hasUnsent || this.#onDrained) this.#context.flushLater(this);
  }

  /** Advances the flow-control window to the peer's cumulative acknowledgement. */
  #confirm(receivedBytes: number): void {
    const bytes = Math.min(this.#sentBytes, receivedBytes) - this.#confirmedBytes;
    if (bytes <= 0) return;
    this.#confirmedBytes += bytes;
    if (this.#lane === "bulk") this.#link.deliveredBytes += bytes;
    this.#congestion?.delivered(bytes, this.#context.options.nowMs());
    if (this.#hasUnsent) this.#context.flushLater(this);
  }

  /** Handles a failed attempt or lost connection, and schedules a reconnection. */
  #fail(reason: string): void {
    if (this.#onDrained) {
      this.close();
      return;
    }
    const { options, log } = this.#context;
    const lost = this.#state === "connected";
    if (
      this.#sentBytes >= PROXY_BODY_BYTES &&
      /RST_STREAM|NGHTTP2_INTERNAL_ERROR|\b413\b/.test(reason)
    ) {
      log.warn(
        `reset:${this.#nodeId}`,
        `a stream to ${
          this.#context.describe(this.#nodeId)
        } was reset after ${this.#sentBytes} bytes. ` +
          "If a proxy is in between, remove its limit on the request body " +
          "(nginx: client_max_body_size 0), or large entries cannot be replicated",
      );
    }
    const wasStable = lost && this.#backoff.lost(options.nowMs() - this.#sinceMs);
    this.#state = "backoff";
    this.#release();
    this.#dropQueued();
    if (!this.#link.isDownReported) this.#context.reportUnreachable(this.#nodeId);
    this.#link.isDownReported = true;
    this.#link.failed(this, lost);
    const isRestarting = options.nowMs() - (this.#link.stoppedAtMs ?? -Infinity) < RESTART_MS;
    if (!isRestarting || reason === SECOND_PROCESS) {
      log.warn(
        // Warnings are throttled by key. With a single key, an earlier outage would suppress a
        // rejection that only the operator can resolve.
        `${reason === SECOND_PROCESS ? "rejected" : "down"}:${this.#nodeId}`,
        `${this.#context.describe(this.#nodeId)} at ${this.#link.address} ` +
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
    this.#congestion?.close();
    this.#congestion = undefined;
    this.#split = undefined;
    this.#awaitsPong = false;
    this.#pingedAtMs = -Infinity;
  }

  #dropQueued(): void {
    const items = this.#queue.clear();
    this.#context.counters.droppedUnreachable += items.length;
    this.#context.countTraffic(this.#nodeId, "sendFailures", items.length);
    this.#context.reportUnsent(this.#nodeId, items);
    this.#fullReported = false;
  }
}
