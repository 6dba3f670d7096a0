/**
 * Whether leases live as long as was promised. The leader that ends one has let its whole time to live pass
 * by its own clock, since the lease was renewed and since it leads itself: nobody could renew it before.
 *
 * @module
 */

import { violated } from "../../../../src/sim/errors.ts";
import type { Host } from "../../../../src/sim/cluster/host.ts";

/** How much faster the time of stores goes than that of the simulator, whose clusters are fast. */
export const PACE = 10;

/** What a clock that jumps may take from a lease, in milliseconds: the most that counts between two looks. */
const JUMP_MS = 1_000;

/** What the clocks of all nodes show at a moment, without their jumps. */
type Moment = ReadonlyMap<number, { readonly ms: number; readonly jumps: number }>;

/** A leader found the time of a lease to be over. */
interface Finding {
  readonly nodeId: number;
  readonly at: Moment;
}

/** When leases were renewed, and found to be over. */
export class LeaseTimes {
  readonly #hosts: Iterable<readonly [number, Host]>;
  readonly #renewals = new Map<bigint, Moment>();
  /** By lease, term and index of the command that ends it. */
  readonly #findings = new Map<string, Finding>();
  readonly #ended = new Map<bigint, Finding>();
  /** When the leader of each term was first seen to lead. */
  readonly #terms = new Map<number, Moment>();

  constructor(hosts: Iterable<readonly [number, Host]>) {
    this.#hosts = hosts;
  }

  /** The clocks now. */
  now(): Moment {
    const moment = new Map<number, { ms: number; jumps: number }>();
    for (const [id, { clock }] of this.#hosts) {
      const jumped = clock.jumps.reduce((sum, ms) => sum + ms, 0);
      moment.set(id, { ms: (clock.nowMs - jumped) * PACE, jumps: clock.jumps.length });
    }
    return moment;
  }

  /** A term has a leader. */
  leads(term: number): void {
    if (!this.#terms.has(term)) this.#terms.set(term, this.now());
  }

  /** A lease was granted or renewed. */
  renewed(id: bigint): void {
    this.#renewals.set(id, this.now());
  }

  /** A client was told that a lease lives on, for which it had asked at `askedAt`. */
  acknowledged(id: bigint, ttl: number, askedAt: Moment): void {
    const finding = this.#ended.get(id);
    if (finding !== undefined) this.#check(id, ttl, askedAt, finding);
    const renewal = this.#renewals.get(id);
    const [node] = askedAt.keys();
    if (renewal === undefined || renewal.get(node)!.ms >= askedAt.get(node)!.ms) return;
    this.#renewals.set(id, askedAt);
  }

  /** A member proposes to end a lease whose time is over. */
  found(id: bigint, term: number, index: number, nodeId: number): void {
    const name = `${id} ${term} ${index}`;
    if (!this.#findings.has(name)) this.#findings.set(name, { nodeId, at: this.now() });
  }

  /** A lease has ended by such a proposal. */
  ended(id: bigint, ttl: number, term: number, index: number): void {
    const finding = this.#findings.get(`${id} ${term} ${index}`)!;
    this.#ended.set(id, finding);
    this.#check(id, ttl, this.#renewals.get(id)!, finding);
    this.#check(id, ttl, this.#terms.get(term)!, finding);
    this.#renewals.delete(id);
  }

  #check(id: bigint, ttl: number, renewal: Moment, { nodeId, at }: Finding): void {
    const [before, after] = [renewal.get(nodeId), at.get(nodeId)!];
    // A member that came later has begun the time later.
    if (before === undefined) return;
    const livedMs = after.ms - before.ms;
    if (livedMs + JUMP_MS * (after.jumps - before.jumps) >= ttl * 1_000) return;
    violated(
      "lease-life",
      `lease ${id} of ${ttl} s ends ${livedMs.toFixed()} ms after it could be renewed`,
    );
  }
}
