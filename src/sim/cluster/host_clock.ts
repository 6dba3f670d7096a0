/**
 * A simulated node's monotonic clock, which can drift from virtual time and jump forward.
 *
 * @module
 */

import type { World } from "../world/world.ts";

/** A monotonic clock with adjustable drift. */
export class HostClock {
  /** Size of each clock jump so far, in milliseconds. */
  readonly jumps: number[] = [];
  /** Error of the wall clock, in milliseconds. It survives restarts. */
  wallErrorMs = 0;
  readonly #world: World;
  #rate = 1;
  #baseUs = 0;
  #baseMs: number;

  /** @param startMs Initial clock reading, in milliseconds. */
  constructor(world: World, startMs: number) {
    this.#world = world;
    this.#baseMs = startMs;
  }

  /** Current clock reading, in milliseconds. */
  get nowMs(): number {
    return this.#baseMs + (this.#world.now - this.#baseUs) * this.#rate / 1000;
  }

  /** Clock speed relative to virtual time. 1 means no drift. */
  get rate(): number {
    return this.#rate;
  }

  set rate(rate: number) {
    this.#baseMs = this.nowMs;
    this.#baseUs = this.#world.now;
    this.#rate = rate;
  }

  /** Moves the clock forward by `ms` milliseconds. */
  jump(ms: number): void {
    this.jumps.push(ms);
    this.#baseMs += ms;
  }
}
