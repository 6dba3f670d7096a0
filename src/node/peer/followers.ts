/**
 * The leader's one record per follower, beside the core's replication progress. It lasts for a
 * term. `Peer.isAlive` derives liveness from it; the core's `recentActive` flag cannot, because
 * CheckQuorum resets it every election timeout.
 *
 * @module
 */

import { type Message, NO_PEER, type PeerId } from "../../raft/mod.ts";
import { Lag } from "./leadership/lag.ts";

/** The leader's record of one follower. */
export class Follower {
  /** Ticks since its last message, or else since the wait for one began. */
  silentTicks = 0;
  /**
   * `interrupted` if the transport has lost messages to it since its last response. That does not
   * affect its liveness: it may just have restarted.
   */
  contact: "none" | "responding" | "interrupted" = "none";
  /** Whether it has campaigned, or missed the last heartbeats before quiescence, since then. */
  isSuspect = false;
  /** Its `AppendQueue.slowestTicks`, from its last heartbeat response. */
  writeTicks = 0;

  // These fields belong to `leadership/preference.ts`. Times are monotonic milliseconds.

  /** Its leader priority and its own view of its health, as of `reportedAt`. */
  priority = 0;
  isHealthy = false;
  reportedAt = -Infinity;
  /** When its current probation began. */
  probationAt = -Infinity;
  /** How far its log trails the commit index. */
  readonly lag: Lag = new Lag();
  /** A member that it did not reach in its last trial, or 0. */
  unreached: PeerId = NO_PEER;

  // The remaining fields belong to `send_policy.ts`.

  /** Highest acknowledged log index. */
  index = 0;
  /** Whether a quorum did not need its latest acknowledgement. */
  isLate = false;
  /** Whether requests or watchers on the follower wait for commits. */
  hasWaiters = true;
  /** Number of empty appends since its last append response. */
  notifications = 0;
  /** Number of periodic heartbeats, including the skipped ones. */
  heartbeats = 0;
  sentAt = -Infinity;
  heldAppend: Message | undefined;
  heldBytes = 0;
  /** The `index` of the last append that was sent, or -1 if there has been a response since. */
  unansweredIndex = -1;
  /** The commit index of that append, or Infinity if it had entries. */
  unansweredCommit = 0;
  /** A value of `LinkStatus.deliveredBytes` by which that append has left the link. */
  unansweredEnd = Infinity;
}

/** The followers by peer ID. Empty unless this replica leads. */
export class Followers extends Map<PeerId, Follower> {
  /** Returns a follower's record, which is created if there is none. */
  of(id: PeerId): Follower {
    let follower = this.get(id);
    if (follower === undefined) this.set(id, follower = new Follower());
    return follower;
  }

  /** Counts a tick. `members` are those of the region if this replica leads it. */
  tick(self: PeerId, members: ReadonlyMap<PeerId, unknown> | undefined): void {
    for (const id of this.keys()) if (!members?.has(id)) this.delete(id);
    for (const id of members?.keys() ?? []) if (id !== self) this.of(id).silentTicks++;
  }

  /** Records a message to the leader. */
  received({ type, from, index }: Message): void {
    const follower = this.of(from);
    follower.silentTicks = 0;
    if (type === "heartbeat-response") follower.writeTicks = index;
    if (type === "append-response" || type === "heartbeat-response") {
      follower.contact = "responding";
      follower.isSuspect = false;
    } else if (type === "pre-vote") follower.isSuspect = true;
  }

  /** Records what `leadership/candidacy.ts` has added to a heartbeat response. */
  reported({ from, priority, rejectHint: healthyMs }: Message, now: number): void {
    const follower = this.of(from);
    // This leader has not watched a follower before it learns its priority, so that time cannot count.
    const healthySince = priority === follower.priority ? now - healthyMs : now;
    follower.probationAt = Math.max(follower.probationAt, healthySince);
    follower.priority = priority;
    follower.isHealthy = healthyMs > 0;
    follower.reportedAt = now;
  }

  /** Records that messages were lost. */
  unreachable(id: PeerId): void {
    const follower = this.get(id);
    if (follower?.contact === "responding") follower.contact = "interrupted";
  }
}
