/**
 * Recovers a replica that is out of service but keeps its log and vote. It requests a snapshot from the
 * leader, as in tikv/raft-rs. It still votes and stores entries, since the others may need it for a
 * quorum.
 *
 * Any snapshot that the log continues is enough: the replica restores it and replays the rest. A
 * leader that had to take a new one could lose its leadership each time, and never send it.
 *
 * If its log is the longest, no other member may be electable. It therefore campaigns as a last
 * resort, replicates its log, and transfers leadership to a voter that has state. This is an
 * ordinary election: Raft's safety depends on logs, votes and configurations, which the replica
 * keeps up to date, and not on the state machine.
 *
 * @module
 */

import {
  createMessage,
  type Message,
  NO_PEER,
  type PeerId,
  SnapshotRequestDroppedError,
} from "../../raft/mod.ts";
import type { PeerContext } from "./context.ts";
import { mostAdvancedVoter } from "./disk_watchdog.ts";

/** Election timeouts that members with state are given to elect a leader among themselves. */
const CAMPAIGN_DELAY_TIMEOUTS = 4;

/** Election timeouts after which a leader without state resigns if it cannot catch a member up. */
const RESIGN_TIMEOUTS = 5;

/** Dependencies of a `SnapshotRequests`. */
interface SnapshotRequestsDeps extends PeerContext {
  /** Whether this replica is backing off after a failed snapshot. */
  readonly isSnapshotFailing: () => boolean;
}

/** Requests a snapshot for a replica without state, and declines requests that it cannot serve. */
export class SnapshotRequests {
  readonly #deps: SnapshotRequestsDeps;
  /** Whether this replica was the last leader that it knows of. */
  #hasLed = false;
  /** Ticks during which the request may have blocked a commit. */
  #blockingTicks = 0;
  /** The last index of the leader's latest append, and the ticks since it arrived. */
  #offered = { index: 0, ticks: 0 };
  /** The term of each request that was declined since the last tick, by sender. */
  readonly #declined = new Map<PeerId, number>();
  /** Followers that requested a snapshot from this leader, and so cannot succeed it. */
  readonly #stateless = new Set<PeerId>();
  /** Followers to which this leader has tried to transfer leadership. */
  readonly #tried = new Set<PeerId>();
  /** Ticks for which this leader without state has had a live member behind its log. */
  #stuckTicks = 0;

  constructor(deps: SnapshotRequestsDeps) {
    this.#deps = deps;
  }

  /** Returns whether the core may process a message. */
  admits(message: Message): boolean {
    const { type, from, requestSnapshot } = message;
    const { core, peer, state, isSnapshotFailing } = this.#deps;
    if (!state.serves) {
      if (type === "append" || type === "heartbeat") this.#hasLed = false;
      if (type === "append") {
        this.#offered = { index: message.index + message.entries.length, ticks: 0 };
      }
      if (type === "timeout-now") return false;
      // The core would answer this heartbeat with its snapshot request instead of confirming the
      // leader's reads, which would stall if the quorum needs this replica.
      if (type === "heartbeat" && message.context?.length) core.withdrawSnapshotRequest();
      // This leader has no state and is stuck, but responses would keep it the leader. Without
      // them, it steps down at its next quorum check.
      const isResponse = type === "append-response" || type === "heartbeat-response";
      if (isResponse && this.#isResigning) return false;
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
    if (!state.serves) this.#stateless.add(from);
    return false;
  }

  /** Ticks the core, unless that would let a replica without state campaign too early. */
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
      core.tick();
    } else if (core.basicStatus().softState.role === "leader") this.#lead();
    else this.#follow();
  }

  /** Returns whether a follower may not know yet that its rebuild has ended. */
  #missesRebuildEnd(peerId: PeerId): boolean {
    const { core, peer: { members, confStateIndex } } = this.#deps;
    return (core.status().progress?.get(peerId)?.matchIndex ?? 0) < confStateIndex &&
      !!members.repairs?.rebuilds.some((it) => it.peerId === peerId && !it.isRunning);
  }

  get #isResigning(): boolean {
    return this.#stuckTicks > RESIGN_TIMEOUTS * this.#deps.electionTick;
  }

  /** Ends the wait of followers that requested a snapshot, since the quorum may need them. */
  #resumeAppends(): void {
    const { core } = this.#deps;
    for (const [peerId, { pendingRequestSnapshot }] of core.status().progress ?? []) {
      if (pendingRequestSnapshot !== 0) core.reportSnapshot(peerId, "failure");
    }
  }

  /** Transfers leadership to each voter that may have state in turn. */
  #lead(): void {
    const { id, core, peer } = this.#deps;
    this.#hasLed = true;
    core.tick();
    const { progress, firstIndex } = core.status();
    if (progress === undefined || core.basicStatus().leadTransferee !== NO_PEER) return;
    const to = mostAdvancedVoter(
      id,
      progress,
      (peerId) => peer.isAlive(peerId) && !this.#stateless.has(peerId) && !this.#tried.has(peerId),
    );
    if (to !== NO_PEER) {
      this.#tried.add(to);
      return core.transferLeader(to);
    }
    this.#tried.clear();
    const isStuck = [...progress]
      .some(([peerId, { nextIndex }]) => peer.isAlive(peerId) && nextIndex < firstIndex);
    if (isStuck || this.#isResigning) this.#stuckTicks++;
  }

  /** Repeats the snapshot request, and forgets a silent leader so that this replica can vote. */
  #follow(): void {
    const { core, peer: { leaderlessTicks }, electionTick, state, isSnapshotFailing } = this.#deps;
    this.#stuckTicks = 0;
    this.#stateless.clear();
    this.#tried.clear();
    this.#offered.ticks++;
    if (leaderlessTicks > electionTick) core.forgetLeader();
    // After its own term, this replica waits longer. Otherwise it could keep winning against
    // another replica without state, whose log may begin earlier.
    const delayTicks = (this.#hasLed ? 2 : 1) * CAMPAIGN_DELAY_TIMEOUTS * electionTick;
    if (leaderlessTicks > delayTicks) core.tick();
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
