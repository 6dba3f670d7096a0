/**
 * Disk stall detection. When a leader's oldest write has been in flight for an election timeout, it
 * transfers leadership to the most up-to-date voter and stops sending heartbeats and appends, so
 * that the others elect a new leader. The core does not tick during the stall and therefore cannot
 * campaign. Normal operation resumes when the write completes.
 *
 * @module
 */

import { NO_PEER, type PeerId, type ReplicationStatus } from "../../raft/mod.ts";
import type { PeerContext } from "./context.ts";

/** Detects disk stalls from the age of the oldest in-flight write. */
export class DiskWatchdog {
  readonly #deps: PeerContext;
  #isStalled = false;

  constructor(deps: PeerContext) {
    this.#deps = deps;
  }

  /** Whether the disk is currently stalled. */
  get isStalled(): boolean {
    return this.#isStalled;
  }

  /** Whether a stall suppresses all messages except `timeout-now`. */
  get isSilent(): boolean {
    return this.#isStalled && this.#deps.core.basicStatus().softState.role === "leader";
  }

  /** Updates the stall state, and transfers leadership when a stall begins. */
  check(): void {
    const { peer, core, appends, electionTick, counters, logger, name } = this.#deps;
    const { oldestTicks } = appends;
    const isStalled = oldestTicks >= electionTick;
    if (isStalled === this.#isStalled) return;
    this.#isStalled = isStalled;
    if (!isStalled) return logger.info(`${name} the disk has recovered from a stall`);
    logger.warn(`${name} disk stall: a write has been in flight for ${oldestTicks} ticks`);
    counters.diskStalls++;
    const { successor } = peer;
    if (successor !== NO_PEER) core.transferLeader(successor);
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
