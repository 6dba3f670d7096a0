/**
 * The clock of a simulated process, as the store and its helpers wait by it. It runs at the speed of its
 * node's clock and jumps with it. A process that is paused does nothing, and one that has ended nothing
 * ever again.
 *
 * @module
 */

import type { Clock } from "../../../../src/node/mod.ts";
import type { RandomStream } from "../../../../src/sim/world/random.ts";
import type { Host } from "../../../../src/sim/cluster/host.ts";
import type { World } from "../../../../src/sim/world/world.ts";
import { PACE } from "./lease_times.ts";

/** How late the event loop may be, in microseconds. */
const LATE_MAX_US = 300;

/** The clock of one process. */
export class MemberClock implements Clock {
  readonly #host: Host;
  readonly #incarnation: number;
  readonly #world: World;
  readonly #chance: RandomStream;
  readonly #enter: (run: () => void) => void;

  /** @param enter runs code of the process. */
  constructor(host: Host, world: World, chance: RandomStream, enter: (run: () => void) => void) {
    this.#host = host;
    this.#incarnation = host.incarnation;
    this.#world = world;
    this.#chance = chance;
    this.#enter = enter;
  }

  now(): number {
    return this.#host.clock.nowMs * PACE;
  }

  every(intervalMs: number, run: () => void): () => void {
    let end: () => void;
    const next = (): void => {
      end = this.after(intervalMs, () => {
        next();
        run();
      });
    };
    next();
    return () => end();
  }

  after(delayMs: number, run: () => void): () => void {
    let isOver = false;
    const delayUs = delayMs * 1_000 / PACE / this.#host.clock.rate;
    this.#schedule(Math.round(delayUs), () => {
      if (!isOver) this.#enter(run);
    });
    return () => isOver = true;
  }

  #schedule(delayUs: number, run: () => void): void {
    this.#world.schedule(delayUs + this.#chance.below(LATE_MAX_US), () => this.#whenAwake(run));
  }

  #whenAwake(run: () => void): void {
    const hasEnded = (): boolean => this.#host.incarnation !== this.#incarnation;
    if (hasEnded()) return;
    if (this.#host.isAwake) return run();
    const holds = (): boolean => hasEnded() || this.#host.isAwake;
    this.#world.watch(holds, Infinity, () => this.#schedule(0, run));
  }
}
