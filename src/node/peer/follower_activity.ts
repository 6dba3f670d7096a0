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
  /** Tick of each follower's last response, or else at which the wait for one began. */
  readonly #lastHeard = new Map<PeerId, number>();
  /** The last leader that this replica followed, and the tick of its last message. */
  #leader = { id: 0, heard: 0 };

  constructor(electionTick: number) {
    this.#electionTick = electionTick;
  }

  /** Samples follower activity. `progress` is undefined unless this replica is the leader. */
  tick(progress: ReadonlyMap<PeerId, ReplicationStatus> | undefined): void {
    this.#ticks++;
    const lastActive = this.#lastActive;
    for (const id of lastActive.keys()) if (!progress?.has(id)) lastActive.delete(id);
    for (const id of this.#lastHeard.keys()) if (!progress?.has(id)) this.#lastHeard.delete(id);
    for (const [id, { recentActive }] of progress ?? []) {
      if (!this.#lastHeard.has(id)) {
        this.#lastHeard.set(id, id === this.#leader.id ? this.#leader.heard : this.#ticks);
      }
      // A newly tracked follower starts as active.
      if (recentActive || !lastActive.has(id)) lastActive.set(id, this.#ticks);
    }
    if (progress !== undefined) this.#leader.id = 0;
  }

  /** Records a message from a peer. */
  heard(id: PeerId, isLeader: boolean): void {
    if (isLeader) this.#leader.id = id;
    if (id === this.#leader.id) this.#leader.heard = this.#ticks;
    if (this.#lastHeard.has(id)) this.#lastHeard.set(id, this.#ticks);
  }

  /** Returns the ticks for which the leader has expected a message from a follower. */
  silentTicks(id: PeerId): number {
    return this.#ticks - (this.#lastHeard.get(id) ?? this.#ticks);
  }

  /** Returns whether a follower was active within the last `timeouts` election timeouts. */
  isAlive(id: PeerId, timeouts: number): boolean {
    const lastActive = this.#lastActive.get(id);
    return lastActive === undefined || this.#ticks - lastActive <= timeouts * this.#electionTick;
  }
}
