/**
 * Memory accounting for responses that clients have not read yet.
 *
 * Responses are built only while the budget has capacity. Once it is exhausted, connections without
 * a backlog still get short responses from a reserve, and stalled connections are closed to free
 * memory. A client that does not read therefore cannot block the others.
 *
 * @module
 */

import { setImmediate } from "node:timers";
import { Budget, type Share } from "../../api/internal.ts";
import type { CheckedLimits } from "./limits.ts";

/** Unread bytes below which a connection has no backlog. */
const BACKLOG_BYTES = 8 * 1024;

/**
 * Memory reserved for short responses once the budget is exhausted, as a fraction of the budget.
 */
export const RESERVE_FRACTION = 1 / 4;

/** Minimum bytes that a client with a backlog must read within `stallTimeoutMs`. */
const PROGRESS_BYTES_MIN = 64 * 1024;

/**
 * Number of waiting long reads at which a connection can no longer use the memory reserved for
 * short responses.
 */
const LONG_WAITERS_MAX = 4;

/** A read that is waiting for capacity. */
interface Waiter {
  readonly run: () => void;
  readonly isOver: () => boolean;
}

/** The response memory of all connections. */
export class ResponseBudget {
  readonly limits: CheckedLimits;
  readonly main: Budget;
  readonly reserve: Budget;
  readonly accounts: Set<ResponseAccount> = new Set();
  /** Accounts with waiting reads, in round-robin order. */
  readonly waiting: Set<ResponseAccount> = new Set();
  /** Number of reads that have had to wait. */
  waits = 0;
  /** Number of connections closed to free memory. */
  evictions = 0;
  readonly #warn: (text: string) => void;
  #isWakeDue = false;

  constructor(limits: CheckedLimits, warn: (text: string) => void) {
    this.limits = limits;
    this.#warn = warn;
    this.main = new Budget(limits.responsesBytesMax, limits.responsesBytesPerConnectionMax);
    this.reserve = new Budget(Math.ceil(limits.responsesBytesMax * RESERVE_FRACTION));
  }

  /** Schedules the waiting reads. Runs once per event loop turn, however often memory is freed. */
  wakeSoon(): void {
    if (this.#isWakeDue || this.waiting.size === 0) return;
    this.#isWakeDue = true;
    setImmediate(() => {
      this.#isWakeDue = false;
      for (const account of [...this.waiting]) account.wake();
    });
  }

  /** Closes stalled connections, largest backlog first, while others wait for their memory. */
  tick(tickMs: number): void {
    for (const account of this.accounts) account.tick(tickMs);
    const starved = [...this.waiting].filter((account) => account.isStarved);
    if (starved.length === 0) return;
    const { responsesBytesMax } = this.limits;
    let { used } = this.main;
    this.#warn(
      `response memory is exhausted: clients have not read ${used} bytes, the budget is ` +
        `${responsesBytesMax}, and ${starved.length} connections are waiting`,
    );
    if (starved.every((account) => account.isStalled)) return;
    const stalled = [...this.accounts].filter((account) => account.isStalled);
    for (const account of stalled.sort((a, b) => b.used - a.used)) {
      if (used <= responsesBytesMax / 4) break;
      used -= account.used;
      this.evictions++;
      account.evict();
    }
  }
}

/** The response memory of one connection. */
export class ResponseAccount {
  /** Closes the connection. */
  readonly evict: () => void;
  readonly #budget: ResponseBudget;
  readonly #share: Share;
  readonly #reserve: Share;
  #short: Waiter[] = [];
  #long: Waiter[] = [];
  /** Number of waiters at which those of cancelled calls are dropped. */
  #sweepAt = 0;
  #stalledMs = 0;
  #progressBytes = 0;

  constructor(budget: ResponseBudget, share: Share, reserve: Share, evict: () => void) {
    this.#budget = budget;
    this.#share = share;
    this.#reserve = reserve;
    this.evict = evict;
    budget.accounts.add(this);
  }

  /** Bytes charged to this connection. */
  get used(): number {
    return this.#share.used;
  }

  /** Whether the client has a backlog and has stopped reading it. */
  get isStalled(): boolean {
    return this.#stalledMs > this.#budget.limits.stallTimeoutMs;
  }

  /** Whether the connection lacks capacity although it is within its own limit. */
  get isStarved(): boolean {
    return this.used < this.#budget.limits.responsesBytesPerConnectionMax && !this.hasCapacity();
  }

  /** Whether memory is plentiful, so that a stream may buffer more than one message. */
  get mayBuffer(): boolean {
    const { main, limits } = this.#budget;
    return main.used < limits.responsesBytesMax / 4 &&
      this.used < limits.responsesBytesPerConnectionMax / 4;
  }

  /** Whether a response may be built now. */
  hasCapacity(isShort = false): boolean {
    const { main, reserve } = this.#budget;
    if (main.hasCapacity(this.#share, 1)) return true;
    return isShort && this.isStarved && this.used < BACKLOG_BYTES &&
      this.#long.length < LONG_WAITERS_MAX && reserve.hasCapacity(this.#reserve, 1);
  }

  /** Calls `run` once a response may be built, synchronously if possible. */
  whenCapacity(run: () => void, isOver: () => boolean, isShort = false): void {
    if (this.#share.isClosed) return;
    if (this.hasCapacity(isShort)) return run();
    if (this.#short.length + this.#long.length >= this.#sweepAt) this.#sweep();
    (isShort ? this.#short : this.#long).push({ run, isOver });
    this.#budget.waits++;
    this.#budget.waiting.add(this);
  }

  /** Charges `bytes`, even if that exceeds the budget. */
  take(bytes: number): void {
    const { main, reserve, limits } = this.#budget;
    // A larger response comes from a long read that was admitted before the budget ran out.
    const isShort = bytes <= limits.messageBytesMax;
    if (isShort && this.used < BACKLOG_BYTES && !this.hasCapacity()) {
      reserve.take(this.#reserve, bytes);
    }
    main.take(this.#share, bytes);
  }

  /** Releases `bytes` after delivery or cancellation. */
  release(bytes: number): void {
    const { main, reserve, limits } = this.#budget;
    main.release(this.#share, bytes);
    reserve.release(this.#reserve, Math.max(0, this.#reserve.used - this.used));
    this.#progressBytes += bytes;
    // Count as progress only a read rate that drains the backlog within `sendTimeoutMs`.
    const due = this.used * limits.stallTimeoutMs / limits.sendTimeoutMs;
    if (this.#progressBytes >= Math.max(due, PROGRESS_BYTES_MIN) || this.used < BACKLOG_BYTES) {
      this.#progressBytes = this.#stalledMs = 0;
    }
    this.#budget.wakeSoon();
  }

  /** Runs the waiting reads that fit, and then moves to the back of the queue. */
  wake(): void {
    if (this.#run(this.#short, true) + this.#run(this.#long, false) === 0) return;
    this.#budget.waiting.delete(this);
    if (this.#short.length + this.#long.length > 0) this.#budget.waiting.add(this);
  }

  #run(waiters: Waiter[], isShort: boolean): number {
    let count = 0;
    for (; waiters.length > 0 && this.hasCapacity(isShort); count++) {
      const { run, isOver } = waiters.shift()!;
      if (!isOver()) run();
    }
    return count;
  }

  /** Advances the stall timeout and drops the reads of cancelled calls. */
  tick(tickMs: number): void {
    if (this.used >= BACKLOG_BYTES) this.#stalledMs += tickMs;
    if (!this.#budget.waiting.has(this)) return;
    this.#sweep();
    if (this.#short.length + this.#long.length === 0) this.#budget.waiting.delete(this);
    else this.#budget.wakeSoon();
  }

  /** Drops the waiters of cancelled calls, which no call slot covers any more. */
  #sweep(): void {
    this.#short = this.#short.filter(({ isOver }) => !isOver());
    this.#long = this.#long.filter(({ isOver }) => !isOver());
    this.#sweepAt = 2 * (this.#short.length + this.#long.length);
  }

  /** Releases all response memory and waiters of the closed connection. */
  close(): void {
    const budget = this.#budget;
    budget.accounts.delete(this);
    budget.waiting.delete(this);
    this.#short = [];
    this.#long = [];
    budget.main.close(this.#share);
    budget.reserve.close(this.#reserve);
    budget.wakeSoon();
  }
}
