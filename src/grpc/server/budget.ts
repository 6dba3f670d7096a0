/**
 * A budget that many share: of connections, streams or bytes. Nobody can take all of it, so that one
 * client, whatever it does, leaves room for others.
 *
 * @module
 */

/** What one connection holds of a budget, or all connections of one address together. */
export class Share {
  /** How much it holds now. */
  used = 0;
  /** The share of the address, for that of a connection. */
  readonly address: Share | undefined;

  constructor(address?: Share) {
    this.address = address;
  }
}

/** Something that waits for room. */
interface Waiting {
  readonly share: Share;
  readonly amount: number;
  readonly run: () => void;
  readonly isOver: () => boolean;
}

/**
 * How much more than what is free one address may hold. Alone it gets three quarters of the budget;
 * beside another, each gets three sevenths; and there is always room for the next.
 */
const GREED = 3;

/** A budget. */
export class Budget {
  readonly #total: number;
  readonly #perConnection: number;
  #used = 0;
  #waiting: Waiting[] = [];

  /** @param perConnection the most that one connection holds; a single amount may exceed it */
  constructor(total: number, perConnection: number = total) {
    this.#total = total;
    this.#perConnection = perConnection;
  }

  /** How much is taken. */
  get used(): number {
    return this.#used;
  }

  /** Whether this share may grow by `amount` now. */
  hasRoom(share: Share, amount: number): boolean {
    if (share.used > 0 && share.used + amount > this.#perConnection) return false;
    const free = this.#total - this.#used;
    return amount <= free && (share.address ?? share).used < GREED * free;
  }

  /** Takes an amount, whether there is room or not. */
  take(share: Share, amount: number): void {
    this.#used += amount;
    share.used += amount;
    if (share.address !== undefined) share.address.used += amount;
  }

  /** Gives an amount back, and lets go on who waited for it. */
  release(share: Share, amount: number): void {
    this.take(share, -amount);
    if (this.#waiting.length > 0) this.#wake();
  }

  /**
   * Runs `run` once there is room for `amount`: at once when there is. It takes nothing by itself.
   *
   * @param isOver whether it is of no use any more.
   */
  whenRoom(share: Share, amount: number, run: () => void, isOver: () => boolean): void {
    if (this.hasRoom(share, amount)) run();
    else this.#waiting.push({ share, amount, run, isOver });
  }

  /** Each runs before the next is looked at, as it takes what it was let in for. */
  #wake(): void {
    const waiting = this.#waiting;
    this.#waiting = [];
    for (const one of waiting) {
      if (one.isOver()) continue;
      if (this.hasRoom(one.share, one.amount)) one.run();
      else this.#waiting.push(one);
    }
  }
}
