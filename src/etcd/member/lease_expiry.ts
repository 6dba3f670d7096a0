/**
 * The time of leases. Each member counts it for itself, from the moment it has applied that a lease was
 * granted or renewed; only the leader acts on it, and the log tells all.
 *
 * No lease ends early. Whoever begins to lead gives every lease its whole time anew. What a member was
 * stopped for does not count, as keep-alives may have come meanwhile. And a lease that is renewed while
 * its end is on the way to the log goes on: see `lease-expire` in `src/kv/model/types.ts`.
 *
 * Leases that rest cost nothing: they lie in a set for each tick, and the set of a tick is looked at when
 * it has come.
 *
 * @module
 */

import { CallRejection } from "../../grpc/mod.ts";
import { encodeCommand, type Reading } from "../../kv/mod.ts";
import { type Clock, SYSTEM_CLOCK } from "../../node/mod.ts";
import { EtcdStatus } from "../api/statuses.ts";
import { termLed } from "./leader_lookup.ts";
import type { ReadableStore, ReplicatedNode } from "./options.ts";

/** How often it is looked for leases whose time is over, in milliseconds. */
const TICK_MS = 500;

/** Most time that counts between two looks: this process was stopped, or kept from running, for more. */
const TICK_MS_MAX = 2 * TICK_MS;

/** Milliseconds that leases get on top when another member begins to lead: responses are on their way. */
const GRACE_MS = 1_000;

/** Leases that end at the same time, as the client of many has gone. */
const ENDING_AT_ONCE = 100;

/** Most leases that are renewed by one log entry. */
const RENEWED_AT_ONCE = 10_000;

/** Leases that are put in order in one piece. */
const LISTED_AT_ONCE = 1_000;

/** Most keep-alives that wait for the log at a member; further ones are refused. */
export const RENEWALS_MAX = 100_000;

/** How long the log may take to end or renew leases, in milliseconds. */
const DEADLINE_MS = 7_000;

/**
 * The longest that renewals wait for the log entry before theirs, in milliseconds: it may be lost on its
 * way to the leader, and a client gives a lease up that gets no answer for its time to live.
 */
const APART_MS_MAX = 500;

/** Who waits for a lease to be renewed. */
interface Renewal {
  readonly id: bigint;
  readonly resolve: (ttl: number) => void;
  readonly reject: (error: unknown) => void;
}

/** Counts the time of the leases of one member. */
export class Lessor {
  readonly #node: ReplicatedNode;
  readonly #store: Pick<ReadableStore, "leases" | "lastApplied" | "onLeaseChange">;
  /** When each lease ends, by the clock below. */
  readonly #ends = new Map<bigint, number>();
  /** The leases that end within a tick, by that tick. */
  readonly #ticks = new Map<number, Set<bigint>>();
  /** The tick that was looked at last. */
  #lastTick = 0;
  /** Those whose time is over. */
  readonly #over = new Set<bigint>();
  #isEnding = false;
  /** The term that this member leads in, as far as it knows; 0 while it does not. */
  #ledTerm = 0;
  #clockMs = 0;
  #tickedAt: number;
  /** Ends the ticks, while there are any. */
  #endTicks: (() => void) | undefined;
  #renewals: Renewal[] = [];
  /** Resolves when those that wait now may go to the log. */
  #renewing = Promise.resolve();

  readonly #clock: Clock;

  constructor(
    node: ReplicatedNode,
    store: Pick<ReadableStore, "leases" | "lastApplied" | "onLeaseChange">,
    clock: Clock = SYSTEM_CLOCK,
  ) {
    this.#node = node;
    this.#store = store;
    this.#clock = clock;
    this.#tickedAt = clock.now();
  }

  /** Begins to count. */
  start(): void {
    this.#store.onLeaseChange = (id) => id === undefined ? this.#beginAll(0) : this.#begin(id, 0);
    this.#beginAll(0);
  }

  /** Counts no more. */
  stop(): void {
    this.#store.onLeaseChange = undefined;
    this.#rest();
  }

  /** The leases as of the first piece, the one that ends next first: to half a second. */
  *inOrder(): Reading<bigint[]> {
    const [ids, ends] = [[...this.#ends.keys()], [...this.#ends.values()]];
    const ticks = new Map<number, bigint[]>();
    for (let at = 0; at < ids.length; at++) {
      const tick = tickOf(ends[at]!);
      const others = ticks.get(tick);
      if (others === undefined) ticks.set(tick, [ids[at]!]);
      else others.push(ids[at]!);
      if (at % LISTED_AT_ONCE === 0) yield;
    }
    const inOrder: bigint[] = [];
    for (const tick of Float64Array.from(ticks.keys()).sort()) {
      for (const id of ticks.get(tick)!) {
        if (inOrder.push(id) % LISTED_AT_ONCE === 0) yield;
      }
    }
    return inOrder;
  }

  /** For how many seconds a lease still lives, unless it is renewed; undefined when there is none. */
  remaining(id: bigint): number | undefined {
    const end = this.#ends.get(id);
    return end === undefined ? undefined : Math.max(0, Math.floor((end - this.#now()) / 1000));
  }

  /**
   * Renews a lease. Resolves with its time to live in seconds, or with 0 when there is none. Those that
   * wait together share a log entry.
   *
   * @throws the errors of the node by rejection; the lease may have been renewed nevertheless
   */
  renew(id: bigint): Promise<number> {
    if (this.#renewals.length === RENEWALS_MAX) {
      return Promise.reject(new CallRejection(EtcdStatus.tooManyRequests));
    }
    return new Promise((resolve, reject) => {
      const count = this.#renewals.push({ id, resolve, reject });
      // The first of each log entry begins it, so that the entry belongs to the trace of that call.
      if (count % RENEWED_AT_ONCE !== 1) return;
      this.#renewing = this.#renewing.then(() =>
        new Promise((resolve) => {
          const cancel = this.#clock.after(APART_MS_MAX, resolve);
          void this.#renewWaiting().then(cancel).then(resolve);
        })
      );
    });
  }

  /** Looks for leases whose time is over. It does so by itself as well, twice a second. */
  tick(): void {
    this.#clockMs = this.#now();
    this.#tickedAt = this.#clock.now();
    if (this.#ends.size === 0) {
      return this.#rest();
    }
    const ledTerm = termLed(this.#node);
    if (ledTerm !== this.#ledTerm) {
      this.#ledTerm = ledTerm;
      if (ledTerm !== 0) this.#beginAll(GRACE_MS);
    }
    this.#collect();
    if (ledTerm !== 0 && this.#over.size > 0 && !this.#isEnding) void this.#endAll();
  }

  async #renewWaiting(): Promise<void> {
    await new Promise<void>((resolve) => void this.#clock.after(0, resolve));
    const renewals = this.#renewals.splice(0, RENEWED_AT_ONCE);
    const ids = new Set(renewals.map(({ id }) => id));
    try {
      const command = encodeCommand("lease-renew", { ids: [...ids] });
      await this.#node.propose(command, { deadlineMs: DEADLINE_MS });
      for (const { id, resolve } of renewals) resolve(this.#store.leases.get(id)?.ttl ?? 0);
    } catch (error) {
      for (const { reject } of renewals) reject(error);
    }
  }

  #rest(): void {
    this.#endTicks?.();
    this.#endTicks = undefined;
  }

  /** A monotonic clock that does not count while this process stands still. */
  #now(): number {
    return this.#clockMs + Math.min(TICK_MS_MAX, this.#clock.now() - this.#tickedAt);
  }

  #beginAll(graceMs: number): void {
    this.#ends.clear();
    this.#ticks.clear();
    this.#over.clear();
    for (const id of this.#store.leases.keys()) this.#begin(id, graceMs);
  }

  /** Begins the time of a lease anew, or forgets it when it has ended. */
  #begin(id: bigint, graceMs: number): void {
    this.#forget(id);
    const lease = this.#store.leases.get(id);
    if (lease === undefined) return;
    if (this.#endTicks === undefined) {
      this.#tickedAt = this.#clock.now();
      this.#ledTerm = termLed(this.#node);
      this.#endTicks = this.#clock.every(TICK_MS, () => this.tick());
    }
    const end = this.#now() + lease.ttl * 1000 + graceMs;
    this.#ends.set(id, end);
    const tick = tickOf(end);
    const others = this.#ticks.get(tick);
    if (others === undefined) this.#ticks.set(tick, new Set([id]));
    else others.add(id);
  }

  #forget(id: bigint): void {
    const end = this.#ends.get(id);
    if (end === undefined) return;
    this.#ends.delete(id);
    this.#over.delete(id);
    const others = this.#ticks.get(tickOf(end));
    others?.delete(id);
    if (others?.size === 0) this.#ticks.delete(tickOf(end));
  }

  /** Finds the leases whose tick has passed. */
  #collect(): void {
    const now = Math.floor(this.#clockMs / TICK_MS);
    while (this.#lastTick < now) {
      this.#lastTick++;
      for (const id of this.#ticks.get(this.#lastTick) ?? []) this.#over.add(id);
      this.#ticks.delete(this.#lastTick);
    }
  }

  async #endAll(): Promise<void> {
    this.#isEnding = true;
    const [term, index] = [this.#ledTerm, this.#store.lastApplied()];
    const ids = [...this.#over];
    for (let at = 0; at < ids.length && term === this.#ledTerm; at += ENDING_AT_ONCE) {
      // One that was renewed since is over no more.
      const ending = ids.slice(at, at + ENDING_AT_ONCE).filter((id) => this.#over.has(id));
      // What fails is tried again at the next tick.
      await Promise.allSettled(ending.map((id) => {
        const command = encodeCommand("lease-expire", { id, term, index });
        return this.#node.propose(command, { deadlineMs: DEADLINE_MS });
      }));
    }
    this.#isEnding = false;
  }
}

/** The tick at which a moment has passed. */
function tickOf(ms: number): number {
  return Math.ceil(ms / TICK_MS);
}
