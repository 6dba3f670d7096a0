/**
 * The per-peer send queue, which batches Raft messages into frames.
 *
 * @module
 */

import type { RegionMessage } from "./wire/mod.ts";
import { ENTRIES_PER_MESSAGE_MAX, frameItemSize, MESSAGES_PER_FRAME_MAX } from "./wire/mod.ts";

/** A batch of messages to send as one frame. */
export interface OutgoingFrame {
  readonly items: readonly RegionMessage[];
  /** Encoded size of the frame. */
  readonly bytes: number;
}

/** A FIFO queue of messages for one peer, bounded by count and bytes. */
export class SendQueue {
  readonly #bytesMax: number;
  readonly #messagesMax: number;
  #items: RegionMessage[] = [];
  #messageBytes: number[] = [];
  #bytes = 0;
  #head = 0;

  constructor(bytesMax: number, messagesMax: number) {
    this.#bytesMax = bytesMax;
    this.#messagesMax = messagesMax;
  }

  /** Number of queued messages. */
  get length(): number {
    return this.#items.length - this.#head;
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
  takeFrame(frameBytesMax: number): OutgoingFrame {
    const start = this.#head;
    const limit = Math.min(this.#items.length, start + MESSAGES_PER_FRAME_MAX);
    let bytes = 0;
    let entries = 0;
    let end = start;
    while (end < limit) {
      const { regionId, wallMs } = this.#items[end]!;
      const size = frameItemSize(regionId, this.#messageBytes[end]!, wallMs);
      entries += this.#items[end]!.message.entries.length;
      if (end > start && (bytes + size > frameBytesMax || entries > ENTRIES_PER_MESSAGE_MAX)) break;
      bytes += size;
      this.#bytes -= this.#messageBytes[end]!;
      end++;
    }
    if (start === 0 && end === this.#items.length) {
      const frame = { items: this.#items, bytes };
      this.#items = [];
      this.#messageBytes = [];
      return frame;
    }
    const items = this.#items.slice(start, end);
    this.#head = end;
    this.#compact();
    return { items, bytes };
  }

  /** Removes and returns the messages larger than `messageBytesMax`. */
  removeLarger(messageBytesMax: number): readonly RegionMessage[] {
    const removed: RegionMessage[] = [];
    const items = this.#items;
    const messageBytes = this.#messageBytes;
    const head = this.#head;
    this.clear();
    for (let i = head; i < items.length; i++) {
      if (messageBytes[i]! > messageBytesMax) removed.push(items[i]!);
      else this.push(items[i]!, messageBytes[i]!);
    }
    return removed;
  }

  /** Removes and returns all messages. */
  clear(): readonly RegionMessage[] {
    const items = this.#head === 0 ? this.#items : this.#items.slice(this.#head);
    this.#items = [];
    this.#messageBytes = [];
    this.#bytes = 0;
    this.#head = 0;
    return items;
  }

  /** Discards dequeued slots once they fill half of the arrays, for amortized O(1) dequeuing. */
  #compact(): void {
    if (this.#head * 2 < this.#items.length) return;
    this.#items = this.#items.slice(this.#head);
    this.#messageBytes = this.#messageBytes.slice(this.#head);
    this.#head = 0;
  }
}
