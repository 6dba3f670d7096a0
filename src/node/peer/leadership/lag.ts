/**
 * Measures lag in time. Under continuous load a healthy replica is always some entries behind, and
 * their number depends on the load.
 *
 * @module
 */

/** How long one index takes to reach an earlier value of another. */
export class Lag {
  /** Ticks since the goal was set. */
  ticks = 0;
  #goal = 0;

  /** Counts a tick. Once `reached` has passed the goal, `latest` becomes the next one. */
  tick(reached: number, latest: number): void {
    if (reached < this.#goal) this.ticks++;
    else [this.ticks, this.#goal] = [0, latest];
  }
}
