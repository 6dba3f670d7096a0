/**
 * Fair sharing of a limited resource: connections, streams or bytes. No single client can exhaust a
 * budget.
 *
 * @module
 */

/** Approximate memory of a buffered chunk or write besides its bytes. */
export const PIECE_BYTES = 512;

/** The part of a budget used by one connection, or by all connections from one address. */
export class Share {
  /** Amount currently in use. */
  used = 0;
  /** Whether the connection has closed. Its later charges and releases are ignored. */
  isClosed = false;
  /** For a connection's share, the parent share of its client address. */
  readonly address: Share | undefined;

  constructor(address?: Share) {
    this.address = address;
  }
}

/** A callback that is waiting for capacity. */
interface Waiter {
  readonly share: Share;
  readonly amount: number;
  readonly run: () => void;
  readonly isOver: () => boolean;
}

/**
 * Maximum ratio of one address's usage to the free capacity. One address can use 3/4 of a budget
 * and two can use 3/7 each, so capacity always remains for a new client.
 */
const USED_TO_FREE_RATIO_MAX = 3;

/** A resource limit shared by all connections. */
export class Budget {
  readonly total: number;
  readonly #perConnection: number;
  #used = 0;
  #waiting: Waiter[] = [];

  /** @param perConnection Limit per connection. A connection's only allocation may exceed it. */
  constructor(total: number, perConnection: number = total) {
    this.total = total;
    this.#perConnection = perConnection;
  }

  /** Total amount in use. */
  get used(): number {
    return this.#used;
  }

  /** Whether this share of the budget can reserve `amount` more. */
  hasCapacity(share: Share, amount: number): boolean {
    if (share.used > 0 && share.used + amount > this.#perConnection) return false;
    const free = this.total - this.#used;
    return amount <= free && (share.address ?? share).used < USED_TO_FREE_RATIO_MAX * free;
  }

  /** Charges `amount` to a share, even if that exceeds the budget. */
  take(share: Share, amount: number): void {
    if (share.isClosed) return;
    this.#used += amount;
    share.used += amount;
    if (share.address !== undefined) share.address.used += amount;
  }

  /** Releases `amount` and wakes the waiters that now fit. */
  release(share: Share, amount: number): void {
    this.take(share, -amount);
    if (this.#waiting.length > 0) this.#wake();
  }

  /** Releases all that a share still holds, and closes it. */
  close(share: Share): void {
    this.take(share, -share.used);
    share.isClosed = true;
    if (this.#waiting.length > 0) this.#wake();
  }

  /**
   * Calls `run` once `amount` is available, synchronously if possible. Does not reserve the amount.
   *
   * @param isOver Returns true if the wait has been cancelled.
   */
  whenCapacity(share: Share, amount: number, run: () => void, isOver: () => boolean): void {
    if (this.hasCapacity(share, amount)) run();
    else this.#waiting.push({ share, amount, run, isOver });
  }

  /** Runs waiters one at a time, rechecking capacity because each may consume some. */
  #wake(): void {
    const waiting = this.#waiting;
    this.#waiting = [];
    for (const waiter of waiting) {
      if (waiter.share.isClosed || waiter.isOver()) continue;
      if (this.hasCapacity(waiter.share, waiter.amount)) waiter.run();
      else this.#waiting.push(waiter);
    }
  }
}
