/**
 * Checks that leases never expire early. On the leader's clock, a full TTL must have elapsed since
 * both the last renewal and the leader's election, because clients cannot renew without a leader.
 *
 * @module
 */

import { violated } from "../../../../src/sim/errors.ts";
import type { Host } from "../../../../src/sim/cluster/host.ts";

/**
 * Speed of the store's clock relative to the simulator's. Simulated clusters use shorter timeouts
 * than real ones.
 */
export const PACE = 10;

/** Maximum lease time lost per clock jump, in ms: the cap on elapsed time between clock reads. */
const JUMP_MS = 1_000;

/** Simultaneous readings of all node clocks, excluding clock jumps. */
type ClockReadings = ReadonlyMap<number, { readonly ms: number; readonly jumps: number }>;

/** The leader that detected a lease's expiry, and the time of detection. */
interface Expiry {
  readonly nodeId: number;
  readonly at: ClockReadings;
}

/** Tracks lease renewal and expiry times. */
export class LeaseTimes {
  readonly #hosts: Iterable<readonly [number, Host]>;
  readonly #grants = new Map<bigint, ClockReadings>();
  /** The TTLs reported to clients, each with the time of its request. */
  readonly #promises = new Map<bigint, [ttl: number, requestedAt: ClockReadings][]>();
  /** Proposed expiries, keyed by the lease ID, term and index in the expiry command. */
  readonly #expiries = new Map<string, Expiry>();
  readonly #ended = new Map<bigint, Expiry>();
  /** Time at which each term's leader was first observed. */
  readonly #terms = new Map<number, ClockReadings>();

  constructor(hosts: Iterable<readonly [number, Host]>) {
    this.#hosts = hosts;
  }

  /** Reads the clocks of all nodes. */
  now(): ClockReadings {
    const moment = new Map<number, { ms: number; jumps: number }>();
    for (const [id, { clock }] of this.#hosts) {
      const jumped = clock.jumps.reduce((sum, ms) => sum + ms, 0);
      moment.set(id, { ms: (clock.nowMs - jumped) * PACE, jumps: clock.jumps.length });
    }
    return moment;
  }

  /** Records that `term` has a leader. */
  leads(term: number): void {
    if (!this.#terms.has(term)) this.#terms.set(term, this.now());
  }

  /** Records that a lease was granted. */
  granted(id: bigint): void {
    this.#grants.set(id, this.now());
  }

  /** Records the TTL reported for a request that the client sent at `requestedAt`. */
  acknowledged(id: bigint, ttl: number, requestedAt: ClockReadings): void {
    const expiry = this.#ended.get(id);
    if (expiry !== undefined) this.#check(id, ttl, requestedAt, expiry);
    else this.#promises.set(id, [...this.#promises.get(id) ?? [], [ttl, requestedAt]]);
  }

  /** Records that a member proposed to expire a lease. */
  found(id: bigint, term: number, index: number, nodeId: number): void {
    const name = `${id} ${term} ${index}`;
    if (!this.#expiries.has(name)) this.#expiries.set(name, { nodeId, at: this.now() });
  }

  /** Records a committed lease expiry and checks that it was not early. */
  ended(id: bigint, ttl: number, term: number, index: number): void {
    const expiry = this.#expiries.get(`${id} ${term} ${index}`)!;
    this.#ended.set(id, expiry);
    this.#check(id, ttl, this.#grants.get(id)!, expiry);
    this.#check(id, ttl, this.#terms.get(term)!, expiry);
    for (const promise of this.#promises.get(id) ?? []) this.#check(id, ...promise, expiry);
    this.#grants.delete(id);
  }

  #check(id: bigint, ttl: number, renewal: ClockReadings, { nodeId, at }: Expiry): void {
    const [before, after] = [renewal.get(nodeId), at.get(nodeId)!];
    // A member that joined after the renewal also started its lease timer after the renewal.
    if (before === undefined) return;
    const livedMs = after.ms - before.ms;
    if (livedMs + JUMP_MS * (after.jumps - before.jumps) >= ttl * 1_000) return;
    violated(
      "lease-life",
      `lease ${id} of ${ttl} s expired early, after ${livedMs.toFixed()} ms`,
    );
  }
}
