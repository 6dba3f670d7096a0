/**
 * The outbound link to one peer: a stream for each lane, each on its own connection. The bulk stream
 * exists only while the control stream is connected to a peer that supports lanes.
 *
 * @module
 */

import { RoundTrips } from "../congestion.ts";
import type { RegionMessage } from "../contract.ts";
import { laneOf, type LinkStatus } from "../lanes.ts";
import type { Context } from "./context.ts";
import { OutgoingStream, type StreamOwner } from "./outgoing.ts";

/** Time in milliseconds for which a link counts as full after entries had to wait for it. */
const FULL_MS = 1_000;

/** Sends Raft messages to one peer. See `StreamOwner` and `OutgoingStream` for the members. */
export class OutgoingLink implements StreamOwner {
  readonly nodeId: number;
  readonly address: string;
  readonly roundTrips: RoundTrips;
  messageBytesMax: number;
  isDownReported = false;
  stoppedAtMs: number | undefined;
  fullAtMs = -Infinity;
  deliveredBytes = 0;
  /** Whether the latest completed connection attempt of the control stream failed. */
  isRefused = false;
  readonly #context: Context;
  readonly #onRefused: () => void;
  readonly #control: OutgoingStream;
  #bulk: OutgoingStream | undefined;
  #disconnects = 0;

  /** @param onRefused Called when `isRefused` becomes true. */
  constructor(context: Context, nodeId: number, address: string, onRefused: () => void) {
    this.#context = context;
    this.nodeId = nodeId;
    this.address = address;
    this.messageBytesMax = context.options.messageBytesMax;
    this.#onRefused = onRefused;
    this.#control = new OutgoingStream(context, this, "control");
    this.roundTrips = new RoundTrips(context.windows, () => this.#control.ping());
  }

  get connectedMs(): number | undefined {
    return this.#control.connectedMs;
  }

  /** Features that the peer advertised in its latest handshake. */
  get features(): readonly string[] | undefined {
    return this.#control.welcome?.features;
  }

  /** Undefined for a peer without lanes, which does not report what has arrived. */
  status(): LinkStatus | undefined {
    const { welcome } = this.#control;
    if (welcome !== undefined && !welcome.lanes) return undefined;
    return {
      isConnected: this.#bulk?.connectedMs !== undefined,
      isFull: this.#context.options.nowMs() - this.fullAtMs < FULL_MS,
      roundTripMs: this.roundTrips.latestMs,
      queuedBytes: this.#bulk?.queuedBytes ?? 0,
      deliveredBytes: this.deliveredBytes,
      disconnects: this.#disconnects,
    };
  }

  open(): void {
    this.#control.open();
  }

  /** Queues messages, and flushes them immediately if the link is connected. */
  send(batch: readonly RegionMessage[]): void {
    const [control, bulk] = [this.#control, this.#bulk];
    control.open();
    for (const item of batch) (bulk && laneOf(item) === "bulk" ? bulk : control).enqueue(item);
    control.flush();
    bulk?.flush();
  }

  wake(): void {
    this.#control.wake();
    this.#bulk?.wake();
  }

  close(): void {
    this.#control.close();
    this.#bulk?.close();
  }

  async drain(drainMs: number): Promise<void> {
    await Promise.all([this.#control.drain(drainMs), this.#bulk?.drain(drainMs)]);
  }

  connected(stream: OutgoingStream): void {
    if (stream !== this.#control) return;
    this.#context.counters.connectionsOpened++;
    this.isRefused = false;
    if (!stream.welcome!.lanes) return;
    const bulk = this.#bulk = new OutgoingStream(this.#context, this, "bulk");
    bulk.open();
    for (const item of stream.take((item) => laneOf(item) === "bulk")) bulk.enqueue(item);
  }

  failed(stream: OutgoingStream, wasConnected: boolean): void {
    if (stream !== this.#control) {
      if (wasConnected) this.#disconnects++;
      return;
    }
    if (this.#bulk?.connectedMs !== undefined) this.#disconnects++;
    this.#bulk?.close();
    this.#bulk = undefined;
    this.roundTrips.reset();
    this.#context.counters[wasConnected ? "connectionsLost" : "connectionsFailed"]++;
    if (wasConnected) this.#context.countTraffic(this.nodeId, "disconnects", 1);
    else if (!this.isRefused) {
      this.isRefused = true;
      this.#onRefused();
    }
  }
}
