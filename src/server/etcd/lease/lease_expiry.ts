/**
 * Lease expiry. The leader times each lease on its own monotonic clock, from the grant or the last
 * renewal, and proposes expiries, which reach all members through the Raft log.
 *
 * A lease never expires early:
 * - A new leader restarts every lease with its full TTL.
 * - Process pauses do not count, because keep-alives may have arrived during the pause.
 * - A lease cannot be renewed while its expiry is in flight, and an expiry is valid only in the
 *   term that proposed it; see `lease-expire` in `src/server/kv/model/types.ts`.
 *
 * Leases are bucketed by expiry tick, so idle leases cost no CPU time.
 *
 * @module
 */

import { encodeCommand, type IncrementalRead } from "../../kv/mod.ts";
import type { Clock } from "../../../api/node.ts";
import { termAsLeader } from "../member/leader_lookup.ts";
import type { ReadableStore, ReplicatedNode } from "../options.ts";

/** Interval between checks for expired leases. */
const TICK_MS = 500;

/** Maximum time charged to leases per tick. A longer gap means that the process was paused. */
const TICK_MS_MAX = 2 * TICK_MS;

/** Time added to every lease after a leader change, to cover keep-alive responses in flight. */
const GRACE_MS = 1_000;

/** Maximum number of concurrent lease expiry proposals. */
const EXPIRY_BATCH_SIZE = 100;

/** Number of leases processed between yields when listing leases. */
const LIST_CHUNK_SIZE = 1_000;

/** Timeout of lease expiry proposals. */
const TIMEOUT_MS = 7_000;

/** The part of the store that holds leases. */
export type LeaseStore = Pick<ReadableStore, "leases" | "lastApplied" | "onLeaseChange">;

/** Tracks lease deadlines on one member and proposes expiries. */
export class LeaseExpiry {
  readonly #node: ReplicatedNode;
  /** Leases that this member has renewed or expired as leader, for metrics. */
  readonly counts: { renewed: number; expired: number } = { renewed: 0, expired: 0 };
  readonly #store: LeaseStore;
  /** Expiry time of each lease on the `#now()` clock. */
  readonly #deadlines = new Map<bigint, number>();
  /** Lease IDs, bucketed by the tick in which they expire. */
  readonly #ticks = new Map<number, Set<bigint>>();
  /** The last tick whose expired leases were collected. */
  #lastTick = 0;
  /** Leases that have expired but are not yet revoked. */
  readonly #expired = new Set<bigint>();
  /** Expired leases whose expiry was proposed in this term and may still take effect. */
  readonly #proposed = new Set<bigint>();
  #isExpiring = false;
  #isRunning = false;
  /** The term in which this member was leader at the last check, or 0 if it was not leader. */
  #leaderTerm = 0;
  #clockMs = 0;
  #tickedAt: number;
  /** Cancels the tick timer. Undefined while the timer is not running. */
  #cancelTimer: (() => void) | undefined;
  readonly #clock: Clock;

  constructor(
    node: ReplicatedNode,
    store: LeaseStore,
    clock: Clock,
  ) {
    this.#node = node;
    this.#store = store;
    this.#clock = clock;
    this.#tickedAt = clock.now();
  }

  /** Starts tracking lease deadlines. */
  start(): void {
    this.#isRunning = true;
    this.#store.onLeaseChange = (id) =>
      id === undefined ? this.#resetDeadlines(0) : this.#resetDeadline(id, 0);
    this.#resetDeadlines(0);
  }

  /** Stops tracking lease deadlines. */
  stop(): void {
    this.#isRunning = false;
    this.#store.onLeaseChange = undefined;
    this.#stopTimer();
  }

  /** Lists the leases that exist when the read starts, ordered by expiry to within 500 ms. */
  *inOrder(): IncrementalRead<bigint[]> {
    const [ids, deadlines] = [[...this.#deadlines.keys()], [...this.#deadlines.values()]];
    const ticks = new Map<number, bigint[]>();
    for (let at = 0; at < ids.length; at++) {
      const tick = tickOf(deadlines[at]!);
      const bucket = ticks.get(tick);
      if (bucket === undefined) ticks.set(tick, [ids[at]!]);
      else bucket.push(ids[at]!);
      if (at % LIST_CHUNK_SIZE === 0) yield;
    }
    const inOrder: bigint[] = [];
    for (const tick of Float64Array.from(ticks.keys()).sort()) {
      for (const id of ticks.get(tick)!) {
        if (inOrder.push(id) % LIST_CHUNK_SIZE === 0) yield;
      }
    }
    return inOrder;
  }

  /** Returns a lease's remaining TTL in seconds, or undefined if the lease does not exist. */
  remaining(id: bigint): number | undefined {
    const end = this.#deadlines.get(id);
    return end === undefined ? undefined : Math.max(0, Math.floor((end - this.#now()) / 1000));
  }

  /** Restarts a lease's TTL if it exists. Returns false instead if its expiry is in flight. */
  renew(id: bigint): boolean {
    if (this.#proposed.has(id)) return false;
    this.#resetDeadline(id, 0);
    return true;
  }

  /** Restarts all TTLs if this member has become leader. Returns its term as leader, or 0. */
  observeLeadership(): number {
    const leaderTerm = termAsLeader(this.#node);
    if (leaderTerm !== this.#leaderTerm) {
      this.#leaderTerm = leaderTerm;
      if (leaderTerm !== 0) this.#resetDeadlines(GRACE_MS);
    }
    return leaderTerm;
  }

  /** Checks for expired leases. A timer calls this twice a second while any lease exists. */
  tick(): void {
    this.#clockMs = this.#now();
    this.#tickedAt = this.#clock.now();
    if (this.#deadlines.size === 0) {
      return this.#stopTimer();
    }
    const leaderTerm = this.observeLeadership();
    this.#collect();
    if (leaderTerm !== 0 && this.#expired.size > 0 && !this.#isExpiring) {
      void this.#proposeExpiries();
    }
  }

  #stopTimer(): void {
    this.#cancelTimer?.();
    this.#cancelTimer = undefined;
  }

  /** A monotonic clock that excludes process pauses. */
  #now(): number {
    return this.#clockMs + Math.min(TICK_MS_MAX, this.#clock.now() - this.#tickedAt);
  }

  #resetDeadlines(graceMs: number): void {
    this.#deadlines.clear();
    this.#ticks.clear();
    this.#expired.clear();
    this.#proposed.clear();
    for (const id of this.#store.leases.keys()) this.#resetDeadline(id, graceMs);
  }

  /** Restarts a lease's TTL, or stops tracking the lease if it no longer exists. */
  #resetDeadline(id: bigint, graceMs: number): void {
    this.#forget(id);
    const lease = this.#store.leases.get(id);
    if (lease === undefined) return;
    if (this.#cancelTimer === undefined && this.#isRunning) {
      this.#tickedAt = this.#clock.now();
      this.#leaderTerm = termAsLeader(this.#node);
      this.#cancelTimer = this.#clock.every(TICK_MS, () => this.tick());
    }
    const end = this.#now() + lease.ttl * 1000 + graceMs;
    this.#deadlines.set(id, end);
    const tick = tickOf(end);
    const bucket = this.#ticks.get(tick);
    if (bucket === undefined) this.#ticks.set(tick, new Set([id]));
    else bucket.add(id);
  }

  #forget(id: bigint): void {
    const end = this.#deadlines.get(id);
    if (end === undefined) return;
    this.#deadlines.delete(id);
    this.#expired.delete(id);
    this.#proposed.delete(id);
    const bucket = this.#ticks.get(tickOf(end));
    bucket?.delete(id);
    if (bucket?.size === 0) this.#ticks.delete(tickOf(end));
  }

  /** Marks the leases of all elapsed ticks as expired. */
  #collect(): void {
    const now = Math.floor(this.#clockMs / TICK_MS);
    while (this.#lastTick < now) {
      this.#lastTick++;
      for (const id of this.#ticks.get(this.#lastTick) ?? []) this.#expired.add(id);
      this.#ticks.delete(this.#lastTick);
    }
  }

  async #proposeExpiries(): Promise<void> {
    this.#isExpiring = true;
    const [term, index] = [this.#leaderTerm, this.#store.lastApplied()];
    const ids = [...this.#expired];
    for (let at = 0; at < ids.length && term === this.#leaderTerm; at += EXPIRY_BATCH_SIZE) {
      // Skip leases that have been renewed in the meantime.
      const ending = ids.slice(at, at + EXPIRY_BATCH_SIZE).filter((id) => this.#expired.has(id));
      // Failed expiries are retried on the next tick.
      await Promise.allSettled(ending.map(async (id) => {
        const command = encodeCommand("lease-expire", { id, term, index });
        this.#proposed.add(id);
        await this.#node.propose(command, { timeoutMs: TIMEOUT_MS });
        if (!this.#store.leases.has(id)) this.counts.expired++;
        // Earlier expiry proposals precede this one in the log, and an alarm may have blocked them
        // all.
        this.#proposed.delete(id);
      }));
    }
    this.#isExpiring = false;
  }
}

/** Returns the first tick at or after a time. */
function tickOf(ms: number): number {
  return Math.ceil(ms / TICK_MS);
}
