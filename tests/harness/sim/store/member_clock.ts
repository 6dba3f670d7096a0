/**
 * The clock and timers of a simulated process. Follows the rate and jumps of the node's clock.
 * Timers are deferred while the process is paused and never fire after it exits.
 *
 * @module
 */

import type { Clock } from "../../../../src/node/mod.ts";
import type { RandomStream } from "../../../../src/sim/world/random.ts";
import type { Host } from "../../../../src/sim/cluster/host.ts";
import type { World } from "../../../../src/sim/world/world.ts";
import { PACE } from "./lease_times.ts";

/** Maximum simulated event loop delay, in microseconds. */
const LATE_MAX_US = 300;

/** The clock of one process. */
export class MemberClock implements Clock {
  readonly #host: Host;
  readonly #incarnation: number;
  readonly #world: World;
  readonly #random: RandomStream;
  readonly #enter: (run: () => void) => void;

  /** @param enter Runs a timer callback in the context of the process. */
  constructor(host: Host, world: World, random: RandomStream, enter: (run: () => void) => void) {
    this.#host = host;
    this.#incarnation = host.incarnation;
    this.#world = world;
    this.#random = random;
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
    let isCancelled = false;
    const delayUs = delayMs * 1_000 / PACE / this.#host.clock.rate;
    this.#schedule(Math.round(delayUs), () => {
      if (!isCancelled) this.#enter(run);
    });
    return () => isCancelled = true;
  }

  #schedule(delayUs: number, run: () => void): void {
    this.#world.schedule(delayUs + this.#random.below(LATE_MAX_US), () => this.#whenAwake(run));
  }

  #whenAwake(run: () => void): void {
    const hasEnded = (): boolean => this.#host.incarnation !== this.#incarnation;
    if (hasEnded()) return;
    if (this.#host.isAwake) return run();
    const holds = (): boolean => hasEnded() || this.#host.isAwake;
    this.#world.watch(holds, Infinity, () => this.#schedule(0, run));
  }
}
