/**
 * Recovers a replica that is out of service but keeps its log and vote. It requests a snapshot from the
 * leader, as in tikv/raft-rs. It still votes and stores entries, since the others may need it for a
 * quorum.
 *
 * Any snapshot that the log continues is enough: the replica restores it and replays the rest. A
 * leader that had to take a new one could lose its leadership each time, and never send it.
 *
 * `leadership/policy.ts` decides when such a replica campaigns.
 *
 * @module
 */

import {
  createMessage,
  type Message,
  type PeerId,
  SnapshotRequestDroppedError,
} from "../../raft/mod.ts";
import type { PeerContext } from "./context.ts";
import type { LeadershipPolicy } from "./leadership/policy.ts";

/** Dependencies of a `SnapshotRequests`. */
interface SnapshotRequestsDeps extends PeerContext {
  readonly leadership: LeadershipPolicy;
  /** Whether this replica is backing off after a failed snapshot. */
  readonly isSnapshotFailing: () => boolean;
}

/** Requests a snapshot for a replica without state, and declines requests that it cannot serve. */
export class SnapshotRequests {
  readonly #deps: SnapshotRequestsDeps;
  /** Ticks during which the request may have blocked a commit. */
  #blockingTicks = 0;
  /** The last index of the leader's latest append, and the ticks since it arrived. */
  #offered = { index: 0, ticks: 0 };
  /** The term of each request that was declined since the last tick, by sender. */
  readonly #declined = new Map<PeerId, number>();

  constructor(deps: SnapshotRequestsDeps) {
    this.#deps = deps;
  }

  /** Returns whether the core may process a message. */
  admits(message: Message): boolean {
    const { type, from, requestSnapshot } = message;
    const { core, peer, state, isSnapshotFailing } = this.#deps;
    if (!state.serves) {
      if (!this.#deps.leadership.admitsWithoutState(message)) return false;
      if (type === "append") {
        this.#offered = { index: message.index + message.entries.length, ticks: 0 };
      }
      // The core would answer this heartbeat with its snapshot request instead of confirming the
      // leader's reads, which would stall if the quorum needs this replica.
      if (type === "heartbeat" && message.context?.length) core.withdrawSnapshotRequest();
    }
    if (requestSnapshot === 0) return true;
    // Only the complete log shows a follower that the region is new. After a snapshot, it would not
    // hold commands back until the first version is recorded.
    const canSend = state.serves && !isSnapshotFailing() && !peer.awaitsVersion;
    if (canSend && !this.#missesRebuildEnd(from)) return true;
    const { softState, hardState } = core.basicStatus();
    if (softState.role !== "leader" || message.term !== hardState.currentTerm) return true;
    // If the core saw the request, it would send this follower no entries until it has had a
    // snapshot. None is coming, so commits that need the follower would stall.
    this.#declined.set(from, message.term);
    if (!state.serves) this.#deps.leadership.lacksState(from);
    return false;
  }

  /** Counts a tick. */
  tick(): void {
    const { id, core, state, isSnapshotFailing } = this.#deps;
    for (const [from, term] of this.#declined) {
      core.step(createMessage({ type: "heartbeat-response", from, to: id, term }));
    }
    this.#declined.clear();
    if (state.serves) {
      // A rebuild can end without a snapshot. A replica that still requested one would store no
      // entries while it waits.
      core.withdrawSnapshotRequest();
      if (isSnapshotFailing()) this.#resumeAppends();
    } else if (core.basicStatus().softState.role !== "leader") this.#request();
  }

  /** Returns whether a follower may not know yet that its rebuild has ended. */
  #missesRebuildEnd(peerId: PeerId): boolean {
    const { core, peer: { members, confStateIndex } } = this.#deps;
    return (core.status().progress?.get(peerId)?.matchIndex ?? 0) < confStateIndex &&
      !!members.repairs?.rebuilds.some((it) => it.peerId === peerId && !it.isRunning);
  }

  /** Ends the wait of followers that requested a snapshot, since the quorum may need them. */
  #resumeAppends(): void {
    const { core } = this.#deps;
    for (const [peerId, { pendingRequestSnapshot }] of core.status().progress ?? []) {
      if (pendingRequestSnapshot !== 0) core.reportSnapshot(peerId, "failure");
    }
  }

  /** Repeats the snapshot request. */
  #request(): void {
    const { core, state, isSnapshotFailing } = this.#deps;
    this.#offered.ticks++;
    const isWanted = state.wantsSnapshotFrom(core.basicStatus().softState.leader);
    if (!isWanted || isSnapshotFailing() || this.#mayBlockCommit()) {
      return core.withdrawSnapshotRequest();
    }
    try {
      core.requestSnapshot();
    } catch (error) {
      if (!(error instanceof SnapshotRequestDroppedError)) throw error;
    }
  }

  /**
   * Returns whether to pause the request and acknowledge entries instead. The leader's state must
   * cover this replica's whole log, and it may need an acknowledgement to commit that far. A
   * leader that keeps sending entries has declined the request.
   */
  #mayBlockCommit(): boolean {
    const { core, electionTick } = this.#deps;
    const { hardState, lastIndex } = core.status();
    const isDeclined = this.#offered.index > lastIndex && this.#offered.ticks < electionTick;
    if (hardState.commitIndex >= lastIndex && !isDeclined) return false;
    return Math.floor(this.#blockingTicks++ / electionTick) % 2 === 1;
  }
}
