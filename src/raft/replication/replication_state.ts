/**
 * A peer's replication progress as seen by the leader. Its state (probe, replicate or snapshot)
 * determines what to send next and when to pause.
 *
 * @module
 */

import { RaftInvariantError } from "../errors.ts";
import type { PeerId } from "../types.ts";
import { Inflights } from "./inflights.ts";

/**
 * How the leader replicates to a peer.
 *
 * - `probe`: one append per heartbeat interval, to find where the logs match.
 * - `replicate`: pipelined appends, limited by the in-flight window.
 * - `snapshot`: appends are paused while a snapshot is in flight.
 * @ignore
 */
export type ReplicationMode = "probe" | "replicate" | "snapshot";

/** The limits of a peer's in-flight window. */
export interface WindowLimits {
  /** Maximum number of in-flight messages. */
  readonly countMax: number;
  /** Maximum in-flight command bytes. */
  readonly bytesMax: number;
}

/** The leader's view of one peer, itself included. Kept in memory only. */
export class ReplicationState {
  /** Peer ID. */
  readonly id: PeerId;
  /** The highest index known to be stored, and to match, on the peer (Raft figure 2). */
  matchIndex = 0;
  /**
   * Next index to send, always above `matchIndex`. Entries between the two are in flight. Equals
   * `pendingSnapshot + 1` in snapshot mode.
   */
  nextIndex: number;
  /** Current replication mode. */
  state: ReplicationMode = "probe";
  /** Index of the in-flight snapshot in snapshot mode, otherwise 0. */
  pendingSnapshot = 0;
  /** Whether the peer responded since the last quorum check. Always true for the leader. */
  recentActive = false;
  /**
   * Whether appends are paused because a probe is in flight or the window is full. A heartbeat
   * response clears the flag, so replication resumes even if all appends were lost.
   */
  appendPaused = false;
  /** Whether the peer is a non-voting learner. */
  isLearner: boolean;
  /** The peer's commit group (see `Config.groupCommit`), or 0 if unassigned. */
  commitGroup = 0;
  /** Minimum index of the snapshot that the peer requested, or 0. */
  pendingRequestSnapshot = 0;
  /**
   * In-flight appends in replicate mode.
   * @internal
   */
  inflights: Inflights;
  /** Highest commit index sent to the peer. */
  #sentCommit = 0;

  /**
   * Creates a peer's state in probe mode, with no known match.
   * @internal
   */
  constructor(id: PeerId, nextIndex: number, isLearner: boolean, limits: WindowLimits) {
    this.id = id;
    this.nextIndex = nextIndex;
    this.isLearner = isLearner;
    this.inflights = new Inflights(limits.countMax, limits.bytesMax);
  }

  /** Returns a shallow copy for use in a configuration change. The in-flight window is shared. */
  copy(): ReplicationState {
    const copy = new ReplicationState(this.id, this.nextIndex, this.isLearner, this.inflights);
    Object.assign(copy, this);
    copy.#sentCommit = this.#sentCommit;
    return copy;
  }

  /** Resets progress for a new term, to probe from the end of the leader's log. */
  reset(lastIndex: number): void {
    this.#enter("probe");
    this.matchIndex = 0;
    this.nextIndex = lastIndex + 1;
    this.recentActive = false;
    this.pendingRequestSnapshot = 0;
    this.#sentCommit = 0;
  }

  /** Whether replication to the peer is paused. */
  isPaused(): boolean {
    return this.state === "snapshot" || this.appendPaused;
  }

  /** Enters probe mode, starting after the match index or the delivered snapshot. */
  becomeProbe(): void {
    const snapshot = this.state === "snapshot" ? this.pendingSnapshot : 0;
    this.#enter("probe");
    this.nextIndex = Math.max(this.matchIndex, snapshot) + 1;
    this.#sentCommit = Math.min(this.#sentCommit, this.nextIndex - 1);
  }

  /** Enters replicate mode, which pipelines appends. */
  becomeReplicate(): void {
    this.#enter("replicate");
    this.nextIndex = this.matchIndex + 1;
  }

  /** Enters snapshot mode until the snapshot at `index` is delivered. */
  becomeSnapshot(index: number): void {
    this.#enter("snapshot");
    this.pendingSnapshot = index;
    this.nextIndex = index + 1;
    this.#sentCommit = index;
  }

  /**
   * Records that `count` entries with `bytes` command bytes were sent, starting at `nextIndex`.
   *
   * @throws RaftInvariantError in snapshot mode, where appends are not allowed.
   */
  sentEntries(count: number, bytes: number): void {
    if (this.state === "replicate") {
      if (count > 0) {
        this.nextIndex += count;
        this.inflights.add(this.nextIndex - 1, bytes);
      }
      // The message that fills the window, or any sent while it is full, is a probe.
      this.appendPaused = this.inflights.isFull();
    } else if (this.state === "probe") {
      if (count > 0) this.appendPaused = true;
    } else {
      throw new RaftInvariantError(`sent an append to peer ${this.id} while it awaits a snapshot`);
    }
  }

  /** Records the commit index sent to the peer. */
  sentCommit(commit: number): void {
    this.#sentCommit = commit;
  }

  /**
   * Whether sending `commit` could raise the peer's commit index, which is capped at `nextIndex -
   * 1`.
   */
  canRaiseCommit(commit: number): boolean {
    return commit > this.#sentCommit && this.#sentCommit < this.nextIndex - 1;
  }

  /** Records an acknowledgement up to `index`. Returns false if it is stale. */
  maybeUpdate(index: number): boolean {
    if (index <= this.matchIndex) return false;
    this.matchIndex = index;
    this.nextIndex = Math.max(this.nextIndex, index + 1);
    this.appendPaused = false;
    return true;
  }

  /**
   * Lowers `nextIndex` after the peer rejected the append at `rejected`, using the peer's match
   * hint. Returns false if the rejection is stale (delayed, duplicated or reordered).
   */
  maybeDecreaseTo(rejected: number, matchHint: number): boolean {
    if (this.state === "replicate") {
      if (rejected <= this.matchIndex) return false;
      this.nextIndex = this.matchIndex + 1;
    } else {
      // Only one probe is in flight at a time, so a rejection of any other index is stale.
      if (this.nextIndex - 1 !== rejected) return false;
      this.nextIndex = Math.max(Math.min(rejected, matchHint + 1), this.matchIndex + 1);
      this.appendPaused = false;
    }
    this.#sentCommit = Math.min(this.#sentCommit, this.nextIndex - 1);
    return true;
  }

  /**
   * Records a peer's request for a snapshot at `index` or later, as in tikv/raft-rs. Returns false
   * if the request is stale.
   */
  maybeRequestSnapshot(rejected: number, index: number): boolean {
    if (this.state === "replicate" && rejected < this.matchIndex) return false;
    if (this.pendingRequestSnapshot === 0 || this.state === "replicate") {
      this.pendingRequestSnapshot = index;
    }
    this.appendPaused = false;
    return true;
  }

  #enter(state: ReplicationMode): void {
    this.state = state;
    this.appendPaused = false;
    this.pendingSnapshot = 0;
    this.inflights.reset();
  }
}
