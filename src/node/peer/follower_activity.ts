/**
 * Tracks when each follower was last active. The core's `recentActive` flag is not enough, because
 * CheckQuorum resets it every election timeout.
 *
 * @module
 */

import type { PeerId, ReplicationStatus } from "../../raft/mod.ts";

/** The last active tick of each follower. */
export class FollowerActivity {
  readonly #electionTick: number;
  #ticks = 0;
  readonly #lastActive = new Map<PeerId, number>();

  constructor(electionTick: number) {
    this.#electionTick = electionTick;
  }

  /** Samples follower activity. `progress` is undefined unless this replica is the leader. */
  tick(progress: ReadonlyMap<PeerId, ReplicationStatus> | undefined): void {
    this.#ticks++;
    const lastActive = this.#lastActive;
    for (const id of lastActive.keys()) if (!progress?.has(id)) lastActive.delete(id);
    for (const [id, { recentActive }] of progress ?? []) {
      // A newly tracked follower starts as active.
      if (recentActive || !lastActive.has(id)) lastActive.set(id, this.#ticks);
    }
  }

  /** Returns whether a follower was active within the last `timeouts` election timeouts. */
  isAlive(id: PeerId, timeouts: number): boolean {
    const lastActive = this.#lastActive.get(id);
    return lastActive === undefined || this.#ticks - lastActive <= timeouts * this.#electionTick;
  }
}
