/**
 * Turns between members whose transactions conflict. Without them, the leader would win every race.
 *
 * Each member derives the same queue from the log: a conflict or a request adds its caller, and the
 * caller's next round of transactions removes it. While the queue is not empty, only its first
 * member starts rounds. Turns never decide a verdict, so a member whose queue differs, as after a
 * restart, causes only conflicts. A turn that is not ended in time expires.
 *
 * @module
 */

import type { Clock } from "../../node/mod.ts";
import type { TurnNotice } from "../sqlite_machine/mod.ts";

/** Duration of a turn, apart from the time for which it waits for a transaction's function. */
export const TURN_MS = 500;

/**
 * Turns after a conflict during which members without a conflict also queue. After that the queue
 * drains, and all members try again at once, which shows whether they still conflict.
 */
const CONTENDED_TURNS = 12;

/** A place in the queue. */
export type Turn = Pick<TurnNotice, "requestMs" | "isExclusive">;

/** The turn that a conflict gives. */
export const ORDINARY_TURN: Turn = { requestMs: TURN_MS, isExclusive: false };

/** The queue of turns, as one member sees it. */
export class Turns {
  readonly #member: number;
  readonly #clock: Clock;
  /** By node ID, in order. */
  readonly #queue = new Map<number, Turn>();
  #current: Turn | undefined;
  #cancelExpiry: (() => void) | undefined;
  #turnsSinceConflict = Infinity;
  #change: PromiseWithResolvers<void> | undefined;

  constructor(member: number, clock: Clock) {
    this.#member = member;
    this.#clock = clock;
  }

  /** The turn that is running, if any. */
  get current(): Turn | undefined {
    return this.#current;
  }

  /** This member's place in the queue, if it has one. */
  get own(): Turn | undefined {
    return this.#queue.get(this.#member);
  }

  /** Whether a member without a conflict should queue, because the queue is not about to drain. */
  get mayQueue(): boolean {
    return this.#turnsSinceConflict < CONTENDED_TURNS;
  }

  /** Resolves when the current turn has changed. */
  changed(): Promise<void> {
    return (this.#change ??= Promise.withResolvers()).promise;
  }

  /** Updates the queue for an applied entry. */
  applied({ member, ends, requestMs, isExclusive }: TurnNotice, hasConflicted: boolean): void {
    if (ends && this.#queue.delete(member)) this.#turnsSinceConflict++;
    // Only a transaction that keeps conflicting asks for more than an ordinary turn.
    if (hasConflicted || requestMs > TURN_MS || isExclusive) this.#turnsSinceConflict = 0;
    if (requestMs > 0) this.#queue.set(member, { requestMs, isExclusive });
    else if (hasConflicted && !this.#queue.has(member)) {
      this.#queue.set(member, { ...ORDINARY_TURN });
    }
    this.#advance();
  }

  close(): void {
    this.#queue.clear();
    this.#advance();
  }

  #advance(): void {
    const [member, turn] = this.#queue.entries().next().value ?? [];
    if (turn === this.#current) return;
    this.#current = turn;
    this.#cancelExpiry?.();
    this.#cancelExpiry = turn && this.#clock.after(turn.requestMs, () => {
      this.#queue.delete(member!);
      this.#advance();
    });
    this.#change?.resolve();
    this.#change = undefined;
  }
}
