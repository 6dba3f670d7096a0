/**
 * The per-peer send queue, which batches Raft messages into frames.
 *
 * @module
 */

import type { RegionMessage } from "./wire/mod.ts";
import { ENTRIES_PER_MESSAGE_MAX, frameItemSize, MESSAGES_PER_FRAME_MAX } from "./wire/mod.ts";

/** A FIFO queue of messages for one peer, bounded by count and bytes. */
export class SendQueue {
  readonly #bytesMax: number;
  readonly #messagesMax: number;
  #items: RegionMessage[] = [];
  #messageBytes: number[] = [];
  #bytes = 0;

  constructor(bytesMax: number, messagesMax: number) {
    this.#bytesMax = bytesMax;
    this.#messagesMax = messagesMax;
  }

  /** Number of queued messages. */
  get length(): number {
    return this.#items.length;
  }

  /** Total size of the queued messages. */
  get bytes(): number {
    return this.#bytes;
  }

  /** Whether the queue is at most half full, by both count and bytes. */
  get isBelowLowWaterMark(): boolean {
    return this.#bytes * 2 <= this.#bytesMax && this.length * 2 <= this.#messagesMax;
  }

  /** Appends a message, or returns false if the queue is full. An empty queue accepts any size. */
  push(item: RegionMessage, messageBytes: number): boolean {
    const waiting = this.length;
    const full = waiting >= this.#messagesMax || this.#bytes + messageBytes > this.#bytesMax;
    if (full && waiting > 0) return false;
    this.#items.push(item);
    this.#messageBytes.push(messageBytes);
    this.#bytes += messageBytes;
    return true;
  }

  /** Dequeues as many messages as fit in `frameBytesMax`, but at least one. */
  takeFrame(frameBytesMax: number): readonly RegionMessage[] {
    const limit = Math.min(this.#items.length, MESSAGES_PER_FRAME_MAX);
    let bytes = 0;
    let entries = 0;
    let end = 0;
    while (end < limit) {
      const { regionId, wallMs, witness } = this.#items[end]!;
      const size = frameItemSize(regionId, this.#messageBytes[end]!, wallMs, witness);
      entries += this.#items[end]!.message.entries.length;
      if (end > 0 && (bytes + size > frameBytesMax || entries > ENTRIES_PER_MESSAGE_MAX)) break;
      bytes += size;
      this.#bytes -= this.#messageBytes[end]!;
      end++;
    }
    this.#messageBytes.splice(0, end);
    return this.#items.splice(0, end);
  }

  /** Removes and returns the messages that match. */
  remove(
    matches: (item: RegionMessage, messageBytes: number) => boolean,
  ): readonly RegionMessage[] {
    const removed: RegionMessage[] = [];
    const messageBytes = this.#messageBytes;
    const items = this.clear();
    for (let i = 0; i < items.length; i++) {
      if (matches(items[i]!, messageBytes[i]!)) removed.push(items[i]!);
      else this.push(items[i]!, messageBytes[i]!);
    }
    return removed;
  }

  /** Removes and returns all messages. */
  clear(): readonly RegionMessage[] {
    const items = this.#items;
    this.#items = [];
    this.#messageBytes = [];
    this.#bytes = 0;
    return items;
  }
}
