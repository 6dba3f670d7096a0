/**
 * Keeps slow disks from causing elections. Heartbeats never wait for a write, so a leader with a
 * slow disk stays in office unless a quorum of its followers is much faster. It then transfers
 * leadership and stops its heartbeats, so that they elect a new leader even if the transfer fails.
 *
 * Votes do wait for writes. The election timer therefore pauses for the replica's own write, and
 * runs more slowly after each term without a leader, until it allows for the voters' writes.
 *
 * @module
 */

import { NO_PEER, type PeerId } from "../../raft/mod.ts";
import { isMajority } from "../common/quorum.ts";
import type { PeerContext } from "./context.ts";

/**
 * How many times faster a follower must write to replace the leader. Among equal disks, a write
 * that queues behind another sync already takes twice as long as one that does not.
 */
const SPEEDUP_MIN = 4;

/**
 * Largest factor by which the election timer slows down. Terms also pass for other reasons, such as
 * a voter that keeps restarting on a full disk, and the timer then delays the recovery.
 */
const SLOWDOWN_MAX = 10;

/** Detects disk stalls from the age of the oldest in-flight write, and paces the core's timers. */
export class DiskWatchdog {
  readonly #deps: PeerContext;
  #isStalled = false;
  /** The term at the last tick. */
  #term: number;
  /** Number of terms that this replica has entered since it last knew a leader. */
  #leaderlessTerms = 0;
  #ticks = 0;

  constructor(deps: PeerContext) {
    this.#deps = deps;
    this.#term = deps.core.basicStatus().hardState.currentTerm;
  }

  /** Whether a write has been in flight for an election timeout. */
  get isStalled(): boolean {
    return this.#isStalled;
  }

  /** Counts a tick, and returns whether it may reach the core. */
  admitsTick(): boolean {
    const { core, appends } = this.#deps;
    const { softState: { role, leader }, hardState: { currentTerm } } = core.basicStatus();
    if (leader !== NO_PEER) this.#leaderlessTerms = 0;
    else if (currentTerm !== this.#term) this.#leaderlessTerms++;
    this.#term = currentTerm;
    if (role === "leader") return true;
    if (leader !== NO_PEER) return !this.#isStalled;
    const slowdown = Math.min(Math.max(1, this.#leaderlessTerms), SLOWDOWN_MAX);
    return appends.oldestTicks === 0 && ++this.#ticks % slowdown === 0;
  }

  /** Updates the stall state. */
  check(): void {
    const { appends: { oldestTicks }, electionTick, counters, logger } = this.#deps;
    const wasStalled = this.#isStalled;
    this.#isStalled = oldestTicks >= electionTick;
    if (!this.#isStalled) {
      if (wasStalled) logger.info("the disk has recovered from a stall");
      return;
    }
    if (!wasStalled) {
      logger.warn(`disk stall: a write has been in flight for ${oldestTicks} ticks`);
      counters.diskStalls++;
    }
  }

  /** Returns the followers with faster disks, if they can form a quorum on their own. */
  fasterFollowers(): PeerId[] {
    const { id, core, peer, appends, followers } = this.#deps;
    const { progress, confState } = core.status();
    if (progress === undefined) return [];
    const faster = [...followers]
      .filter(([peerId, { contact, writeTicks }]) =>
        contact === "responding" && peer.isAlive(peerId) &&
        SPEEDUP_MIN * writeTicks <= appends.oldestTicks
      )
      .map(([peerId]) => peerId);
    if (!isMajority(confState, faster)) return [];
    // An idle disk reports no slow writes either, so leadership could move to one that is just as
    // slow. Require that the successor has stored entries that this disk has not.
    const durableIndex = progress.get(id)?.matchIndex ?? 0;
    return faster.filter((peerId) => (progress.get(peerId)?.matchIndex ?? 0) > durableIndex);
  }
}
