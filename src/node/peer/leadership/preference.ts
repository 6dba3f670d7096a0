/**
 * The leader's side of leader priorities. A *candidate* is a voter whose priority is higher than the
 * leader's. A transfer pauses writes, so a candidate first passes two stages, which pause nothing:
 *
 * 1. *Probation*: it stays healthy for a period that doubles with each repeated *setback*, which is
 *    a lost leadership or a failed transfer.
 * 2. A *trial*: it reaches every member that the leader reaches, and stores a new entry in time.
 *
 * Periods are measured on the clock instead of in ticks, so that the region can quiesce meanwhile.
 * See `docs/contributing/leadership.md`.
 *
 * @module
 */

import {
  type Message,
  NO_PEER,
  type PeerId,
  ProposalDroppedError,
  type Status,
} from "../../../raft/mod.ts";
import { runningRebuild } from "../../common/repairs.ts";
import type { PreferredLeader } from "../../contract/status.ts";
import type { PeerContext } from "../context.ts";
import { createProbe } from "./probe.ts";

/** Election timeouts of a probation after at most one setback. */
const PROBATION_TIMEOUTS = 5;

/** Number of setbacks beyond which the probation no longer doubles. */
const SETBACKS_MAX = 7;

/** Election timeouts after which a setback is forgotten. */
const SETBACK_TIMEOUTS = 3_600;

/** Election timeouts for the probes, which take a connection setup and two round trips. */
const PROBE_TIMEOUTS = 3;

/** Election timeouts for which a leader that an operator has chosen ignores priorities. */
const HOLD_TIMEOUTS = 300;

/** Dependencies of a `Preference`. */
export interface PreferenceDeps extends PeerContext {
  readonly leaderPriority: number;
  readonly tickMs: number;
  readonly isStopping: () => boolean;
  readonly hasTrialSlot: () => boolean;
  readonly relaysProbes: (peerId: PeerId) => boolean;
}

interface Trial {
  readonly peerId: PeerId;
  readonly startedAt: number;
  expiresAt: number;
  /** When probes were last sent. */
  probedAt: number;
  /** The members whose probe has returned. */
  readonly reached: Set<PeerId>;
  /** Index of the entry that the candidate must store, once it is appended. */
  index?: number;
}

/** Finds the voter that should lead instead of this replica. Times are monotonic milliseconds. */
export class Preference {
  readonly #deps: PreferenceDeps;
  readonly #timeoutMs: number;
  /** Followers record setbacks too, because any of them may be the next leader. */
  #setbacks: { readonly peerId: PeerId; readonly expiresAt: number }[] = [];
  /** The latest leader that this replica has known. */
  #leader = NO_PEER;
  /** The end of the hold after a requested transfer, or 0. */
  #heldUntil = 0;
  #trial: Trial | undefined;

  constructor(deps: PreferenceDeps) {
    this.#deps = deps;
    this.#timeoutMs = deps.electionTick * deps.tickMs;
  }

  /** The time from which a trial is due, or `Infinity`. */
  get dueAt(): number {
    // A node that returns wakes its regions. Until then, each would wake in vain once per probation.
    const alive = this.#candidates().filter((peerId) => this.#deps.peer.isAlive(peerId));
    return Math.min(...alive.map((peerId) => this.#dueAtOf(peerId)));
  }

  /** The first candidate, and why it does not lead yet. */
  get status(): PreferredLeader | undefined {
    const [peerId] = this.#candidates();
    if (peerId === undefined) return undefined;
    const { priority, unreached } = this.#deps.followers.of(peerId);
    const reason = this.#heldUntil > 0 ? "held" : this.faultOf(peerId) ??
      (unreached !== NO_PEER ? "partitioned" : this.#isBusy ? "busy" : "probation");
    return { peerId, priority, reason };
  }

  /** Returns what currently disqualifies a follower that has a priority, if anything. */
  faultOf(peerId: PeerId): PreferredLeader["reason"] | undefined {
    const { peer, followers, appends, electionTick } = this.#deps;
    const { contact, isHealthy, writeTicks, lag } = followers.of(peerId);
    if (contact !== "responding" || !peer.isAlive(peerId)) return "unresponsive";
    if (!isHealthy) return "unhealthy";
    // Among equal disks, a write takes twice as long behind another one, and any may span a tick.
    if (writeTicks > 2 * appends.slowestTicks + 1) return "slow-disk";
    // A transfer fails unless its target catches up within an election timeout.
    return lag.ticks > electionTick / 2 ? "lagging" : undefined;
  }

  /** Records the current leader, and a setback of its predecessor. */
  observe(leader: PeerId, now: number): void {
    if (leader === NO_PEER || leader === this.#leader) return;
    if (this.#leader !== NO_PEER) this.addSetback(this.#leader, now);
    if (leader !== this.#deps.id) this.#heldUntil = 0;
    this.#leader = leader;
  }

  addSetback(peerId: PeerId, now: number): void {
    const earlier = this.#setbacksOf(peerId);
    if (earlier.length === SETBACKS_MAX) {
      this.#setbacks.splice(this.#setbacks.indexOf(earlier[0]), 1);
    }
    this.#setbacks.push({ peerId, expiresAt: now + SETBACK_TIMEOUTS * this.#timeoutMs });
  }

  /** Suspends priorities, because an operator has chosen this replica as the leader. */
  hold(now: number): void {
    this.#heldUntil = now + HOLD_TIMEOUTS * this.#timeoutMs;
  }

  /** Records that a probe has returned from `member` through `candidate`. */
  reached(candidate: PeerId, member: PeerId): void {
    if (this.#trial?.peerId === candidate) this.#trial.reached.add(member);
  }

  /** Counts a tick, and adds probes to `messages`. Returns the candidate that has passed, or 0. */
  tick(now: number, messages: Message[]): PeerId {
    const { core, followers, hasTrialSlot } = this.#deps;
    while (this.#setbacks[0]?.expiresAt <= now) this.#setbacks.shift();
    if (this.#heldUntil <= now) this.#heldUntil = 0;
    for (const [peerId, follower] of followers) {
      if (follower.priority === 0) continue;
      const { progress, hardState } = core.status();
      follower.lag.tick(progress?.get(peerId)?.matchIndex ?? 0, hardState.commitIndex);
      if (this.faultOf(peerId) !== undefined) follower.probationAt = now;
    }
    // Wait for a better candidate that is almost due, or leadership would move twice in a row.
    const peerId = this.#candidates().find((it) => this.#dueAtOf(it) <= now + this.#timeoutMs);
    if (peerId === undefined || this.#dueAtOf(peerId) > now || !hasTrialSlot() || this.#isBusy) {
      this.#trial = undefined;
      return NO_PEER;
    }
    if (this.#trial?.peerId !== peerId) {
      this.#trial = {
        peerId,
        startedAt: now,
        expiresAt: now + PROBE_TIMEOUTS * this.#timeoutMs,
        probedAt: -Infinity,
        reached: new Set(),
      };
    }
    const hasPassed = this.#advanceTrial(this.#trial, core.status(), now, messages);
    if (hasPassed || now >= this.#trial.expiresAt) {
      this.#trial = undefined;
      followers.of(peerId).probationAt = now;
    }
    return hasPassed ? peerId : NO_PEER;
  }

  /** Returns whether the candidate has passed. */
  #advanceTrial(trial: Trial, status: Status, now: number, messages: Message[]): boolean {
    const { id, peer, followers, relaysProbes, logger, describe } = this.#deps;
    const { peerId, reached, startedAt } = trial;
    const follower = followers.of(peerId);
    const missing = [...followers.keys()].filter((member) =>
      member !== peerId && !reached.has(member) && peer.isAlive(member) && relaysProbes(member)
    );
    if (missing.length > 0) {
      const term = status.hardState.currentTerm;
      // A probe on each tick would queue copies behind one that is merely slow.
      if (now >= trial.probedAt + this.#timeoutMs) {
        trial.probedAt = now;
        for (const member of missing) messages.push(createProbe(id, peerId, member, term));
      }
      if (now >= trial.expiresAt && follower.unreached !== missing[0]) {
        follower.unreached = missing[0];
        logger.warn(
          `${
            describe("peer", peerId)
          } has a higher leader priority, but cannot exchange messages ` +
            `with ${describe("peer", missing[0])}: check the network between them`,
        );
      }
      return false;
    }
    follower.unreached = NO_PEER;
    // After quiescence, the candidate's last report may be as old as its probation.
    if (follower.reportedAt < startedAt) return false;
    // In an idle region, a slow disk or a link that drops entries would show only after the transfer.
    if (trial.index === undefined) {
      trial.index = this.#appendEmptyEntry();
      // Behind a longer backlog, the transfer would pause writes and then time out.
      trial.expiresAt = now + this.#timeoutMs;
    }
    const { state, matchIndex } = status.progress!.get(peerId)!;
    // A new leader has yet to hear from its followers, and could refuse a valid membership change.
    return state === "replicate" && matchIndex >= trial.index && !peer.isChangingMembers;
  }

  /** Returns the last index of the log afterwards. */
  #appendEmptyEntry(): number {
    const { core } = this.#deps;
    try {
      core.proposeBatch([{ command: new Uint8Array(0) }]);
    } catch (error) {
      // A log that takes no more entries has uncommitted ones, which test the candidate as well.
      if (!(error instanceof ProposalDroppedError)) throw error;
    }
    return core.basicStatus().lastIndex;
  }

  /** Whether another rule of the policy, or work that a transfer would undo, comes first. */
  get #isBusy(): boolean {
    const { core, peer, state, isStopping } = this.#deps;
    const { leadTransferee, confState, progress } = core.status();
    if (leadTransferee !== NO_PEER || isStopping() || !state.serves) return true;
    // The source of a rebuild must lead, and would take the leadership back each time.
    if (runningRebuild(peer.members) !== undefined) return true;
    return confState.votersOutgoing.length > 0 ||
      [...progress!].some(([peerId, it]) => it.state === "snapshot" && peer.isAlive(peerId));
  }

  /** Returns the candidates by descending priority. Empty unless this replica leads. */
  #candidates(): PeerId[] {
    const { core, peer, followers, leaderPriority } = this.#deps;
    const higher: PeerId[] = [];
    for (const [peerId, { priority }] of followers) {
      if (priority > leaderPriority) higher.push(peerId);
    }
    if (higher.length === 0) return higher;
    const { progress, confState } = core.status();
    if (progress === undefined) return [];
    const voters = confState.voters.filter((voter) => higher.includes(voter));
    // With the same order in every region, one of several equal nodes would get all leaderships.
    voters.push(...voters.splice(0, peer.regionId % voters.length));
    return voters.sort((a, b) => followers.of(b).priority - followers.of(a).priority);
  }

  #dueAtOf(peerId: PeerId): number {
    const doublings = Math.max(0, this.#setbacksOf(peerId).length - 1);
    const probationMs = 2 ** doublings * PROBATION_TIMEOUTS * this.#timeoutMs;
    return Math.max(this.#heldUntil, this.#deps.followers.of(peerId).probationAt + probationMs);
  }

  #setbacksOf(peerId: PeerId) {
    return this.#setbacks.filter((setback) => setback.peerId === peerId);
  }
}
