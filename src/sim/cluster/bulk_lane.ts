/**
 * The bandwidth of a virtual link. Entries and forwarded proposals queue for it, and other messages
 * overtake them.
 *
 * @module
 */

import { entriesSize } from "../../raft/mod.ts";
import type { World } from "../world/world.ts";
import type { Packet } from "./packet.ts";

/** Size of a message without its entries. */
const HEADER_BYTES = 16;

/** The queue of one direction between two nodes. Its counters are those of `LinkStatus`. */
export class BulkLane {
  /** The bandwidth. With 0, the lane is a black hole. */
  bytesPerTick = Infinity;
  queuedBytes = 0;
  deliveredBytes = 0;
  disconnects = 0;
  readonly #world: World;
  /** `end` is the value of `deliveredBytes` at which the packet has crossed. */
  #queue: { readonly end: number; readonly transmit: () => void }[] = [];
  #isDraining = false;

  constructor(world: World) {
    this.#world = world;
  }

  /** Whether packets must go through `push`. */
  get isLimited(): boolean {
    return this.bytesPerTick < Infinity || this.queuedBytes > 0;
  }

  /** Calls `transmit` once the bandwidth has sufficed for a packet and those before it. */
  push({ batch }: Packet, transmit: () => void): void {
    this.#world.coverage.add("packets queued for bandwidth");
    for (const { message } of batch) {
      this.queuedBytes += HEADER_BYTES + entriesSize(message.entries);
    }
    this.#queue.push({ end: this.deliveredBytes + this.queuedBytes, transmit });
    if (!this.#isDraining) this.#drain();
  }

  /** Drops the queue, as a lost connection does. */
  reset(): void {
    this.disconnects++;
    this.queuedBytes = 0;
    this.#queue = [];
  }

  #drain(): void {
    this.#isDraining = this.queuedBytes > 0;
    if (!this.#isDraining) return;
    const bytes = Math.min(this.queuedBytes, this.bytesPerTick);
    this.queuedBytes -= bytes;
    this.deliveredBytes += bytes;
    while (this.#queue[0]?.end <= this.deliveredBytes) this.#queue.shift()!.transmit();
    this.#world.schedule(this.#world.environment.tickUs, () => this.#drain());
  }
}
