/**
 * Disk stall detection. When a leader's oldest write has been in flight for an election timeout, it
 * transfers leadership to the most up-to-date voter and stops sending heartbeats and appends, so
 * that the others elect a new leader. The core does not tick during the stall and therefore cannot
 * campaign. Normal operation resumes when the write completes.
 *
 * @module
 */

import { type Logger, NO_PEER, type PeerId, type ReplicationStatus } from "../../raft/mod.ts";

/** Detects disk stalls from the age of the oldest in-flight write. */
export class DiskWatchdog {
  readonly #ticksMax: number;
  readonly #logger: Logger;
  readonly #name: string;
  #isStalled = false;

  /**
   * @param ticksMax Write age that counts as a stall: one election timeout.
   * @param name Prefix for log lines.
   */
  constructor(ticksMax: number, logger: Logger, name: string) {
    this.#ticksMax = ticksMax;
    this.#logger = logger;
    this.#name = name;
  }

  /** Whether the disk is currently stalled. */
  get isStalled(): boolean {
    return this.#isStalled;
  }

  /** Updates the stall state from the oldest write's age, and returns the transition, if any. */
  observe(oldestTicks: number): "stalled" | "recovered" | undefined {
    const isStalled = oldestTicks >= this.#ticksMax;
    if (isStalled === this.#isStalled) return undefined;
    this.#isStalled = isStalled;
    if (isStalled) {
      this.#logger.warn(
        `${this.#name} disk stall: a write has been in flight for ${oldestTicks} ticks`,
      );
    } else {
      this.#logger.info(`${this.#name} the disk has recovered from a stall`);
    }
    return isStalled ? "stalled" : "recovered";
  }
}

/** Returns the active voter with the highest match index, excluding the leader, or 0 if none. */
export function mostAdvancedVoter(
  leader: PeerId,
  progress: ReadonlyMap<PeerId, ReplicationStatus> | undefined,
  isAlive: (id: PeerId) => boolean,
): PeerId {
  let best = NO_PEER;
  let bestIndex = -1;
  for (const [id, replica] of progress ?? []) {
    // A follower outside the `replicate` state is unreachable or far behind.
    if (id === leader || replica.learner || replica.state !== "replicate") continue;
    if (!isAlive(id)) continue;
    if (replica.matchIndex <= bestIndex) continue;
    best = id;
    bestIndex = replica.matchIndex;
  }
  return best;
}
