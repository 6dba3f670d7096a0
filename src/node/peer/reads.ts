/**
 * Batches linearizable reads into ReadIndex rounds (thesis §6.4). One round is in flight at a time,
 * and new reads wait for the next. A confirmed read completes once the local state machine has
 * applied its read index.
 *
 * A round is lost silently if there is no leader or its messages are dropped. It is retried,
 * together with newly queued reads, after `ROUND_TICKS` ticks or as soon as the leader or term
 * changes. Late responses to an abandoned round are ignored.
 *
 * @module
 */

import type { PeerId, ReadState } from "../../raft/mod.ts";
import { decodeReadRound, encodeReadRound } from "../common/envelope.ts";
import {
  CancelledError,
  OverloadedError,
  StoppedError,
  TimedOutError,
} from "../contract/errors.ts";
import type { PeerEffects, ReadRequest } from "../contract/events.ts";
import type { CheckedLimits } from "../contract/limits.ts";
import type { PeerCounters } from "../contract/status.ts";

/** Ticks without a response before a ReadIndex round is retried. */
export const ROUND_TICKS = 3;

/** An in-flight ReadIndex round. */
interface Round {
  readonly number: number;
  readonly reads: ReadRequest[];
  readonly leader: PeerId;
  readonly term: number;
  ticks: number;
}

/** A confirmed round waiting for the state machine to reach its read index. */
interface ConfirmedRound {
  readonly index: number;
  readonly reads: ReadRequest[];
}

/** The pending linearizable reads of a replica. */
export class ReadQueue {
  readonly #epoch: number;
  readonly #limits: CheckedLimits;
  readonly #counters: PeerCounters;
  #waiting: ReadRequest[] = [];
  #round: Round | undefined;
  #confirmed: ConfirmedRound[] = [];
  #roundNumber = 0;
  #count = 0;
  #earliestDeadline = Infinity;

  constructor(epoch: number, limits: CheckedLimits, counters: PeerCounters) {
    this.#epoch = epoch;
    this.#limits = limits;
    this.#counters = counters;
  }

  /** Number of pending reads. */
  get count(): number {
    return this.#count;
  }

  /** Queues a read, or rejects it if too many are pending. */
  add(read: ReadRequest, effects: PeerEffects): void {
    if (this.#count >= this.#limits.pendingReadsMax) {
      const error = new OverloadedError("reads", this.#limits.pendingReadsMax, this.#count);
      read.settled = true;
      effects.rejected.push({ request: read, error });
      return;
    }
    this.#counters.reads++;
    this.#count++;
    this.#earliestDeadline = Math.min(this.#earliestDeadline, read.deadline);
    this.#waiting.push(read);
  }

  /** Advances the retry timer of the in-flight round. */
  tick(): void {
    if (this.#round !== undefined) this.#round.ticks++;
  }

  /** Starts a round for queued reads if none is in flight or the current one appears lost. */
  beginRound(leader: PeerId, term: number, readIndex: (context: Uint8Array) => void): void {
    this.#abandonLostRound(leader, term);
    if (this.#round !== undefined || this.#waiting.length === 0) return;
    this.#counters.readRounds++;
    this.#roundNumber++;
    this.#round = { number: this.#roundNumber, reads: this.#waiting, leader, term, ticks: 0 };
    this.#waiting = [];
    readIndex(encodeReadRound(this.#epoch, this.#roundNumber));
  }

  #abandonLostRound(leader: PeerId, term: number): void {
    const round = this.#round;
    if (round === undefined) return;
    if (round.leader === leader && round.term === term && round.ticks < ROUND_TICKS) return;
    const open = round.reads.filter((read) => !read.settled);
    this.#waiting = open.concat(this.#waiting);
    this.#round = undefined;
    this.#counters.readRoundsRetried++;
  }

  /** Records the read index that the core confirmed for a round. */
  confirm(state: ReadState): void {
    const round = this.#round;
    if (round === undefined || decodeReadRound(state.context, this.#epoch) !== round.number) return;
    this.#round = undefined;
    this.#confirmed.push({ index: state.index, reads: round.reads });
  }

  /** Completes confirmed reads whose read index has been applied. */
  settleApplied(lastApplied: number, effects: PeerEffects): void {
    if (this.#confirmed.length === 0) return;
    const ahead = this.#confirmed.filter((round) => round.index > lastApplied);
    for (const { index, reads } of this.#confirmed) {
      if (index > lastApplied) continue;
      for (const read of reads) {
        if (this.#settle(read)) effects.readable.push({ read, index });
      }
    }
    this.#confirmed = ahead;
  }

  /** Rejects reads whose deadline has passed. */
  expire(now: number, effects: PeerEffects): void {
    if (now < this.#earliestDeadline) return;
    this.#earliestDeadline = Infinity;
    for (const read of this.#open()) {
      if (read.deadline > now) {
        this.#earliestDeadline = Math.min(this.#earliestDeadline, read.deadline);
      } else if (this.#settle(read)) {
        effects.rejected.push({ request: read, error: new TimedOutError("read", false) });
      }
    }
    this.#removeSettled();
  }

  /** Rejects a read with `CancelledError` if it is still pending. */
  cancel(read: ReadRequest, reason: unknown, effects: PeerEffects): void {
    if (!this.#settle(read)) return;
    const error = new CancelledError("read", false, { cause: reason });
    effects.rejected.push({ request: read, error });
    this.#removeSettled();
  }

  /** Rejects all pending reads with `StoppedError`. */
  stop(cause: unknown, effects: PeerEffects): void {
    for (const read of this.#open()) {
      if (!this.#settle(read)) continue;
      effects.rejected.push({ request: read, error: new StoppedError(false, { cause }) });
    }
    this.#removeSettled();
  }

  #settle(read: ReadRequest): boolean {
    if (read.settled) return false;
    read.settled = true;
    this.#count--;
    return true;
  }

  #open(): ReadRequest[] {
    const confirmed = this.#confirmed.flatMap((round) => round.reads);
    return [...this.#waiting, ...(this.#round?.reads ?? []), ...confirmed]
      .filter((read) => !read.settled);
  }

  /** Drops finished reads. Those in the in-flight round are dropped when it ends. */
  #removeSettled(): void {
    this.#waiting = this.#waiting.filter((read) => !read.settled);
    this.#confirmed = this.#confirmed.filter((round) => round.reads.some((read) => !read.settled));
  }
}
