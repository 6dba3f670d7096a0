/**
 * Throttles snapshot sending to protect client latency. After each time slice, the sender pauses
 * long enough to meet its rate limit. It pauses longer only for competing work: other traffic, or a
 * lagging event loop.
 *
 * @module
 */

import { setImmediate, setTimeout } from "node:timers/promises";

/** Length of a time slice. A slice may overrun by the time to read one chunk. */
const SLICE_MS = 0.5;

/** Ratio of pause time to work time beside other traffic: 20% of the event loop for a transfer. */
const PAUSE_RATIO = 4;

/** Maximum pause for yielding to other work, so that a transfer cannot starve. */
const YIELD_MS_MAX = 100;

/** Timer resolution. Rounding errors carry over to the next pause. */
const TIMER_MS = 1;

/** Inserts pauses between the time slices of a snapshot transfer. */
export class SnapshotThrottle {
  readonly #bytesPerSecondMax: number;
  readonly #nowMs: () => number;
  readonly #messageCount: () => number;
  /** The message count at the start of the last pause. */
  #seenMessages: number;
  #sliceStartMs: number;
  #workedMs = 0;
  /** Event loop lag measured during the last pause. */
  #lagMs = 0;
  /** Outstanding pause time. Negative if the last pause was too long. */
  #owedMs = 0;

  /**
   * @param bytesPerSecondMax Rate limit, averaged over a few time slices.
   * @param nowMs Monotonic clock in milliseconds.
   * @param messageCount Returns the number of Raft messages that the node has sent and received.
   */
  constructor(bytesPerSecondMax: number, nowMs: () => number, messageCount: () => number) {
    this.#messageCount = messageCount;
    this.#seenMessages = messageCount();
    this.#bytesPerSecondMax = bytesPerSecondMax;
    this.#nowMs = nowMs;
    this.#sliceStartMs = nowMs();
  }

  /** Runs `action` and charges its synchronous run time to the current time slice. */
  work<Result>(action: () => Result): Result {
    const startMs = this.#nowMs();
    const result = action();
    this.#workedMs += this.#nowMs() - startMs;
    return result;
  }

  /** Whether the current time slice is used up. */
  get isDue(): boolean {
    return this.#workedMs >= SLICE_MS;
  }

  /** Pauses after a time slice that read `bytes`, then starts the next slice. */
  async pause(bytes: number): Promise<void> {
    const startMs = this.#nowMs();
    const rateLimitMs = bytes * 1000 / this.#bytesPerSecondMax - (startMs - this.#sliceStartMs);
    // A single client causes no measurable lag, yet each step of its request would wait for a slice.
    const messages = this.#messageCount();
    const shareMs = messages === this.#seenMessages ? 0 : this.#workedMs * PAUSE_RATIO;
    this.#seenMessages = messages;
    const yieldMs = Math.max(shareMs, this.#lagMs);
    this.#owedMs += Math.max(rateLimitMs, Math.min(yieldMs, YIELD_MS_MAX));
    const requestedMs = Math.max(0, Math.floor(this.#owedMs));
    if (requestedMs >= 1) await setTimeout(requestedMs);
    else await setImmediate();
    this.#sliceStartMs = this.#nowMs();
    this.#workedMs = 0;
    const pausedMs = this.#sliceStartMs - startMs;
    // Any delay beyond the timer resolution was caused by other work on the event loop.
    this.#lagMs = Math.max(0, pausedMs - requestedMs - TIMER_MS);
    this.#owedMs = Math.max(-TIMER_MS, this.#owedMs - pausedMs);
  }
}
