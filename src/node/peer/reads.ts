/**
 * Batches linearizable reads into ReadIndex rounds (thesis §6.4). A round confirms every read that
 * arrived before the round started, including the reads of earlier rounds. A confirmed read
 * completes once the local state machine has applied its read index.
 *
 * New reads wait until the latest round is confirmed, or for at most `ROUND_INTERVAL_MS`. On a LAN,
 * one round is therefore in flight at a time. Between distant members, rounds are pipelined.
 *
 * A round is lost silently if there is no leader or its messages are dropped. The latest round is
 * retried after `ROUND_TICKS` ticks, or as soon as the leader or term changes.
 *
 * A read index that contradicts this replica's committed entries confirms nothing, so no read is
 * served before the conflict stops the replica. See `history.ts`.
 *
 * @module
 */

import { NO_PEER, type PeerId, type ReadState } from "../../raft/mod.ts";
import { decodeReadRound, encodeReadRound } from "../common/envelope.ts";
import { OverloadedError } from "../contract/errors.ts";
import type { PeerEffects, ReadRequest } from "../contract/events.ts";
import type { CallerQueue, ErrorOf, PeerContext } from "./context.ts";
import type { CommittedHistory } from "../lost_state/history.ts";

/** Ticks without a response before a ReadIndex round is retried. */
export const ROUND_TICKS = 3;

/** Minimum time between the start of an unconfirmed round and the start of the next. */
export const ROUND_INTERVAL_MS = 10;

/** Number of unconfirmed rounds at which pipelining pauses. Retries continue. */
export const PIPELINE_DEPTH = 32;

/** A started ReadIndex round. */
interface Round {
  readonly number: number;
  readonly leader: PeerId;
  readonly term: number;
  readonly startedAt: number;
  ticks: number;
}

/** Reads that the round numbered `round`, or any later round, confirms. */
interface ReadBatch {
  readonly round: number;
  /** The lowest read index that was possible when that round started. */
  readonly indexMin: number;
  readonly reads: ReadRequest[];
}

/** A confirmed round waiting for the state machine to reach its read index. */
interface ConfirmedRound {
  readonly index: number;
  readonly reads: ReadRequest[];
}

/** The pending linearizable reads of a replica. */
export class ReadQueue implements CallerQueue<ReadRequest> {
  readonly #deps: PeerContext;
  readonly #history: CommittedHistory;
  #waiting: ReadRequest[] = [];
  #unconfirmed: ReadBatch[] = [];
  #confirmed: ConfirmedRound[] = [];
  #latest: Round = { number: 0, leader: NO_PEER, term: 0, startedAt: 0, ticks: 0 };
  /** The highest confirmed round number. */
  #confirmedNumber = 0;
  #count = 0;

  constructor(deps: PeerContext, history: CommittedHistory) {
    this.#deps = deps;
    this.#history = history;
  }

  /** Number of pending reads. */
  get count(): number {
    return this.#count;
  }

  /** Queues a read, or rejects it if too many are pending. */
  add(read: ReadRequest, effects: PeerEffects): void {
    const countMax = this.#deps.limits.pendingReadsMax * (read.waitForApply ? 1 : 2);
    if (this.#count >= countMax) {
      const error = new OverloadedError("reads", countMax, this.#count);
      read.settled = true;
      effects.rejected.push({ request: read, error });
      return;
    }
    this.#deps.counters.reads++;
    this.#count++;
    this.#waiting.push(read);
  }

  /** Time at which queued reads are due for a pipelined round, or `Infinity` if none is planned. */
  get nextRoundAt(): number {
    if (this.#waiting.length === 0 || this.#roundsInFlight >= PIPELINE_DEPTH) return Infinity;
    return this.#latest.startedAt + ROUND_INTERVAL_MS;
  }

  get #roundsInFlight(): number {
    return this.#latest.number - this.#confirmedNumber;
  }

  /** Starts a round if one is due, and returns the context for its ReadIndex request. */
  beginRound(leader: PeerId, term: number, now: number): Uint8Array | undefined {
    if (this.#waiting.length === 0 && this.#unconfirmed.length === 0) return undefined;
    if (this.#roundsInFlight > 0) {
      if (appearsLost(this.#latest, leader, term)) this.#deps.counters.readRoundsRetried++;
      else if (now >= this.nextRoundAt) this.#deps.counters.readRoundsPipelined++;
      else return undefined;
    }
    this.#deps.counters.readRounds++;
    const number = this.#latest.number + 1;
    this.#latest = { number, leader, term, startedAt: now, ticks: 0 };
    if (this.#waiting.length > 0) {
      const indexMin = this.#history.readIndexMin();
      this.#unconfirmed.push({ round: number, indexMin, reads: this.#waiting });
    }
    this.#waiting = [];
    return encodeReadRound(this.#deps.epoch, number);
  }

  /**
   * Records the read index that the core confirmed for a round, and completes the reads that do not
   * wait for the state machine.
   */
  confirm({ index, context }: ReadState, effects: PeerEffects): void {
    const number = decodeReadRound(context, this.#deps.epoch);
    if (number <= this.#confirmedNumber || number > this.#latest.number) return;
    if (this.#unconfirmed.some(({ round, indexMin }) => round <= number && index < indexMin)) {
      return;
    }
    this.#confirmedNumber = number;
    while (this.#unconfirmed.length > 0 && this.#unconfirmed[0].round <= number) {
      const { reads } = this.#unconfirmed.shift()!;
      this.#confirmed.push({ index, reads });
      for (const read of reads) {
        if (!read.waitForApply && this.#settle(read)) effects.readable.push({ read, index });
      }
    }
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

  /** Advances the retry timer of the latest round. */
  tick(): void {
    this.#latest.ticks++;
  }

  pending(): ReadRequest[] {
    const started = [...this.#unconfirmed, ...this.#confirmed].flatMap(({ reads }) => reads);
    return [...this.#waiting, ...started].filter(isOpen);
  }

  reject(requests: readonly ReadRequest[], errorOf: ErrorOf, effects: PeerEffects): void {
    const before = this.#count;
    for (const request of requests) {
      if (this.#settle(request)) effects.rejected.push({ request, error: errorOf("read", false) });
    }
    if (this.#count < before) this.#removeSettled();
  }

  #settle(read: ReadRequest): boolean {
    if (read.settled) return false;
    read.settled = true;
    this.#count--;
    return true;
  }

  /** Drops finished reads from the queue, and batches in which every read has finished. */
  #removeSettled(): void {
    this.#waiting = this.#waiting.filter(isOpen);
    this.#unconfirmed = this.#unconfirmed.filter(({ reads }) => reads.some(isOpen));
    this.#confirmed = this.#confirmed.filter(({ reads }) => reads.some(isOpen));
  }
}

function isOpen(read: ReadRequest): boolean {
  return !read.settled;
}

function appearsLost(round: Round, leader: PeerId, term: number): boolean {
  return round.leader !== leader || round.term !== term || round.ticks >= ROUND_TICKS;
}
