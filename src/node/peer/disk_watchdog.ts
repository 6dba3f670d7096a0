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

import { NO_PEER, type PeerId, type ReplicationStatus } from "../../raft/mod.ts";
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
  #isHandingOver = false;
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

  /** Whether this leader is giving way to a faster follower, and must send no heartbeats. */
  get isHandingOver(): boolean {
    return this.#isHandingOver;
  }

  /** Counts a tick, and returns whether it may reach the core. */
  admitsTick(): boolean {
    const { core, appends } = this.#deps;
    const { softState: { role, leader }, hardState: { currentTerm } } = core.basicStatus();
    if (leader !== NO_PEER) this.#leaderlessTerms = 0;
    else if (currentTerm !== this.#term) this.#leaderlessTerms++;
    this.#term = currentTerm;
    if (role === "leader") return !this.#isHandingOver;
    if (leader !== NO_PEER) return !this.#isStalled;
    const slowdown = Math.min(Math.max(1, this.#leaderlessTerms), SLOWDOWN_MAX);
    return appends.oldestTicks === 0 && ++this.#ticks % slowdown === 0;
  }

  /** Updates the stall state, and transfers leadership during a stall if that helps. */
  check(): void {
    const { core, appends: { oldestTicks }, electionTick, counters, logger } = this.#deps;
    const wasStalled = this.#isStalled;
    this.#isStalled = oldestTicks >= electionTick;
    if (!this.#isStalled) {
      if (wasStalled) logger.info("the disk has recovered from a stall");
      this.#isHandingOver = false;
      return;
    }
    if (!wasStalled) {
      logger.warn(`disk stall: a write has been in flight for ${oldestTicks} ticks`);
      counters.diskStalls++;
    }
    if (core.basicStatus().leadTransferee !== NO_PEER) return;
    const successor = this.#fasterVoter();
    this.#isHandingOver = successor !== NO_PEER;
    if (this.#isHandingOver) core.transferLeader(successor);
  }

  /** Returns the best successor if faster followers can form a quorum on their own. Otherwise 0. */
  #fasterVoter(): PeerId {
    const { id, core, peer, appends, followers } = this.#deps;
    const { progress, confState } = core.status();
    if (progress === undefined) return NO_PEER;
    const faster = [...followers]
      .filter(([peerId, { contact, writeTicks }]) =>
        contact === "responding" && peer.isAlive(peerId) &&
        SPEEDUP_MIN * writeTicks <= appends.oldestTicks
      )
      .map(([peerId]) => peerId);
    if (!isMajority(confState, faster)) return NO_PEER;
    // An idle disk reports no slow writes either, so leadership could move to one that is just as
    // slow. Require that the successor has stored entries that this disk has not.
    const durableIndex = progress.get(id)?.matchIndex ?? 0;
    return mostAdvancedVoter(
      id,
      progress,
      (peerId) => faster.includes(peerId) && progress.get(peerId)!.matchIndex > durableIndex,
    );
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
    // A follower outside the `replicate` state is unreachable or far behind. A transfer to it would
    // pause writes while it catches up.
    if (id === leader || replica.learner || replica.state !== "replicate") continue;
    if (!isAlive(id)) continue;
    if (replica.matchIndex <= bestIndex) continue;
    best = id;
    bestIndex = replica.matchIndex;
  }
  return best;
}
