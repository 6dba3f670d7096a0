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
  #lastActive = new Map<PeerId, number>();

  constructor(electionTick: number) {
    this.#electionTick = electionTick;
  }

  /** Samples follower activity. `progress` is undefined unless this replica is the leader. */
  tick(progress: ReadonlyMap<PeerId, ReplicationStatus> | undefined): void {
    this.#ticks++;
    const lastActive = new Map<PeerId, number>();
    for (const [id, { recentActive }] of progress ?? []) {
      // A newly tracked follower starts as active.
      const before = this.#lastActive.get(id) ?? this.#ticks;
      lastActive.set(id, recentActive ? this.#ticks : before);
    }
    this.#lastActive = lastActive;
  }

  /** Returns whether a follower was active within the last `timeouts` election timeouts. */
  isAlive(id: PeerId, timeouts: number): boolean {
    const lastActive = this.#lastActive.get(id);
    return lastActive === undefined || this.#ticks - lastActive <= timeouts * this.#electionTick;
  }
}
