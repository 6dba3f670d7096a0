/**
 * The leadership policy: decides when a replica campaigns, transfers leadership or steps down. Other
 * components report facts to it. Only this file calls the core's methods for these, or ticks the
 * core's timers, which `tests/project/leadership_test.ts` enforces.
 *
 * | Situation | Decision | Method |
 * | --- | --- | --- |
 * | An `Occasion` | Campaign at once | `campaignsOn` |
 * | The leader's node is gone | Campaign in turn | `advance` |
 * | The leader or the quorum is silent | Campaign or step down | `tickCore` |
 * | The replica has no state | Campaign last, then transfer or step down | `tickCore` |
 * | The leader's disk stalls | Transfer to a faster voter | `checkDisk` |
 * | The leader's entries reach no quorum | Step down, then campaign last | `tickCore` |
 * | A request, a rebuild, or the leader's removal | Transfer | `transferOnceCaughtUp` |
 * | A voter with a higher priority has passed its trial | Transfer | `followPriorities` |
 * | The leader's node stops | Transfer to `successor` | `transferNow` |
 * | The replica has lost entries or its disk | Step down | `leaveTerm` |
 * | The leader needs a new term | Step down and campaign | `reelection` |
 *
 * A replica without state may have the only electable log. It therefore campaigns as a last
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
  type ReplicationStatus,
} from "../../../raft/mod.ts";
import type { PeerEffects, PeerEvent } from "../../contract/events.ts";
import type { PreferredLeader } from "../../contract/status.ts";
import { runningRebuild } from "../../common/repairs.ts";
import type { DiskWatchdog } from "../disk_watchdog.ts";
import { LinkWatchdog } from "../link_watchdog.ts";
import { Failover } from "./failover.ts";
import { Candidacy, type CandidacyDeps } from "./candidacy.ts";
import { Preference, type PreferenceDeps } from "./preference.ts";
import { nextHop, probedMember } from "./probe.ts";

/** Election timeouts that members with state are given to elect a leader among themselves. */
const CAMPAIGN_DELAY_TIMEOUTS = 4;

/** Election timeouts after which a leader without state resigns if it cannot catch a member up. */
const RESIGN_TIMEOUTS = 5;

/** Election timeouts for which a leader whose entries vanished leaves the election to the others. */
const ABSTAIN_TIMEOUTS = 6;

/** Ticks that a transfer waits for a target that appears to be down. */
const SILENT_TICKS = 2;

/** An event on the node after which a replica may campaign before its election timeout. */
export type Occasion =
  /** The node has started. */
  | { readonly kind: "started" }
  /** The region was created on a running node. */
  | { readonly kind: "created" }
  /** The region has no leader, and has left the election queue. */
  | { readonly kind: "election-slot" }
  /** An election among `rivals` had no winner. All of them list each other in the same order. */
  | { readonly kind: "split-vote"; readonly rivals: readonly PeerId[] }
  /** The application called `Node.campaign`. */
  | { readonly kind: "requested" };

/** A request's wait for a peer to catch up. */
export interface CatchUp {
  readonly peerId: PeerId;
  /** The index that the peer must acknowledge. */
  readonly index: number;
  ticks: number;
  hasResponded: boolean;
}

/** The decision on a requested transfer. `problem` says why the target cannot lead. */
type Verdict = "started" | "wait" | { readonly problem: string };

/** Dependencies of a `LeadershipPolicy`. */
interface PolicyDeps extends CandidacyDeps, PreferenceDeps {
  readonly disk: DiskWatchdog;
}

/** The leadership decisions of one replica. */
export class LeadershipPolicy {
  readonly #deps: PolicyDeps;
  readonly #failover: Failover;
  readonly #links: LinkWatchdog;
  /** Ticks left until this replica campaigns again. Its log is the longest, so it would win. */
  #abstainTicks = 0;
  readonly #preference: Preference;
  /** Undefined if this replica has no priority. */
  readonly #candidacy: Candidacy | undefined;
  /** The target of a transfer for its priority, until the outcome is known. */
  #preferredTarget = NO_PEER;
  /** The target of an operator's transfer, while that runs. */
  #requestedTarget = NO_PEER;
  #isHandingOver = false;

  // The remaining fields apply while the replica has no state.

  /** Whether this replica was the last leader that it knows of. */
  #hasLed = false;
  /** Followers that requested a snapshot from this leader, and so cannot succeed it. */
  readonly #stateless = new Set<PeerId>();
  /** Followers to which this leader has tried to transfer leadership. */
  readonly #tried = new Set<PeerId>();
  /** Ticks for which this leader without state has had a live member behind its log. */
  #stuckTicks = 0;

  constructor(deps: PolicyDeps) {
    this.#deps = deps;
    this.#links = new LinkWatchdog(deps);
    this.#failover = new Failover(deps);
    this.#preference = new Preference(deps);
    this.#candidacy = deps.leaderPriority > 0 ? new Candidacy(deps) : undefined;
  }

  /** Whether this leader is giving way to a faster follower, and must send no heartbeats. */
  get isHandingOver(): boolean {
    return this.#isHandingOver;
  }

  /** The best target for a transfer. 0 if there is none or this replica does not lead. */
  get successor(): PeerId {
    const { id, core, peer, followers } = this.#deps;
    const { progress } = core.status();
    const rankOf = (peerId: PeerId): number => {
      const { priority = 0, unreached } = followers.get(peerId) ?? {};
      const isFit = priority > 0 && unreached === NO_PEER && !this.#preference.faultOf(peerId);
      return isFit ? priority : 0;
    };
    return mostAdvancedVoter(id, progress, (peerId) => peer.isAlive(peerId), rankOf);
  }

  /** See `PeerStatus.preferredLeader`. */
  get preferredLeader(): PreferredLeader | undefined {
    return this.#preference.status;
  }

  /** Monotonic time from which this leader wants a slot for a trial, or `Infinity`. */
  get dueAt(): number {
    return this.#preference.dueAt;
  }

  /** Returns whether `followPriorities` needs an awake replica. */
  isTrialDue(now: number): boolean {
    return this.#deps.hasTrialSlot() && this.dueAt <= now;
  }

  /** Returns whether an occasion calls for `campaignNow`. */
  campaignsOn(occasion: Occasion): boolean {
    const { id, core, peer } = this.#deps;
    const { voters } = core.status().confState;
    switch (occasion.kind) {
      case "started":
        // The election timeout keeps candidates from splitting the vote. A sole voter has no rival.
        return this.#isSoleVoter;
      case "created":
        // One member campaigns at once, or the new region would wait an election timeout for a
        // leader. It depends on the region ID, or one node would lead all regions.
        return voters[peer.regionId % voters.length] === id;
      case "election-slot":
        return voters.includes(id) && this.#abstainTicks === 0;
      case "split-vote":
        return occasion.rivals[0] === id;
      case "requested":
        return true;
    }
  }

  /** Campaigns, unless this replica could not serve as the leader. */
  campaignNow(): void {
    const { core, peer, state } = this.#deps;
    this.#failover.end();
    if (state.serves && !peer.isSuperseded) core.campaign();
  }

  /** Queues a report that the leader's node is gone. */
  leaderLost(report: Extract<PeerEvent, { type: "leader-lost" }>): void {
    this.#failover.leaderLost(report);
  }

  /** Acts on a queued report. Returns whether the replica has forgotten its leader. */
  forgetLostLeader(now: number): boolean {
    if (!this.#failover.takeReport(now)) return false;
    this.#deps.core.forgetLeader();
    return true;
  }

  /** Runs after each batch of events. `now` is the monotonic time in milliseconds. */
  advance(now: number, effects: PeerEffects): void {
    const { core, disk } = this.#deps;
    if (!disk.isStalled && this.#failover.takeTurn(now, effects)) core.campaign();
  }

  /** Returns whether the replica may process a message. */
  admits(message: Message, now: number): boolean {
    const { type, reject: isRequested, term } = message;
    if (type === "timeout-now" && isRequested && term >= this.#deps.peer.term) {
      this.#preference.hold(now);
    }
    return this.#failover.admits(message);
  }

  /** Returns whether the core of a replica without state may process a message. */
  admitsWithoutState({ type }: Message): boolean {
    if (type === "append" || type === "heartbeat") this.#hasLed = false;
    if (type === "timeout-now") return false;
    // This leader has no state and is stuck, but responses would keep it the leader. Without
    // them, it steps down at its next quorum check.
    const isResponse = type === "append-response" || type === "heartbeat-response";
    return !(isResponse && this.#isResigning);
  }

  /** Relays a probe, or records its return. */
  receiveProbe(probe: Message, effects: PeerEffects): void {
    const { peer } = this.#deps;
    if (probe.term !== peer.term) return;
    const [member, next] = [probedMember(probe), nextHop(probe, peer.leader)];
    if (member !== undefined) this.#preference.reached(probe.from, member);
    if (next !== undefined) effects.messages.push(next);
  }

  /** Adds this policy's signals to the messages of a batch. See `wire/signals.ts`. */
  send({ messages }: PeerEffects, now: number): void {
    const { core, peer } = this.#deps;
    this.#preference.observe(peer.leader, now);
    this.#candidacy?.report(messages, now);
    if (this.#requestedTarget === NO_PEER) return;
    for (const [position, message] of messages.entries()) {
      if (message.type !== "timeout-now" || message.to !== this.#requestedTarget) continue;
      messages[position] = createMessage({ ...message, reject: true });
    }
    if (core.basicStatus().leadTransferee !== this.#requestedTarget) {
      this.#requestedTarget = NO_PEER;
    }
  }

  /** Counts a tick, and transfers leadership to a voter with a higher priority once it is fit. */
  followPriorities(now: number, effects: PeerEffects): void {
    const { core, logger, describe } = this.#deps;
    this.#candidacy?.tick();
    if (this.#preferredTarget !== NO_PEER) {
      this.#superviseTransfer(this.#preferredTarget, now, effects);
    }
    const to = this.#preference.tick(now, effects.messages);
    if (to === NO_PEER) return;
    logger.info(`${describe("peer", to)} has a higher leader priority and is ready to lead`);
    this.#preferredTarget = to;
    core.transferLeader(to);
  }

  #superviseTransfer(to: PeerId, now: number, effects: PeerEffects): void {
    const { id, core, followers } = this.#deps;
    const { leadTransferee, softState: { leader } } = core.basicStatus();
    if (leadTransferee === to) {
      // Writes would stay paused for an election timeout, for a target that has just failed. A
      // transfer to the leader itself cancels the running one.
      if (followers.of(to).contact === "interrupted") core.transferLeader(id);
      else this.repeatTransfer(effects);
    } else if (leader !== NO_PEER) {
      if (leader !== to) this.#preference.addSetback(to, now);
      this.#preferredTarget = NO_PEER;
    }
  }

  /** Records that a follower of this leader without state has none either. */
  lacksState(peerId: PeerId): void {
    this.#stateless.add(peerId);
  }

  /** Starts a transfer without checking its target. A follower forwards it to the leader. */
  transferNow(to: PeerId): void {
    this.#deps.core.transferLeader(to);
  }

  /** Sends a heartbeat to the target of a requested transfer, to learn whether it responds. */
  ping(to: PeerId, effects: PeerEffects): void {
    const { id: from, hardState: { currentTerm: term, commitIndex }, progress } = this.#deps.core
      .status();
    const commit = Math.min(progress!.get(to)!.matchIndex, commitIndex);
    effects.messages.push(createMessage({ type: "heartbeat", from, to, term, commit }));
  }

  /** A transfer pauses writes (thesis §3.10), so its target must first respond and catch up. */
  transferOnceCaughtUp(
    { peerId: to, index, ticks, hasResponded }: CatchUp,
    cause: "request" | "removal",
  ): Verdict {
    const { core, peer, followers, electionTick } = this.#deps;
    const { hardState: { commitIndex }, leadTransferee, progress } = core.status();
    const { state, matchIndex } = progress!.get(to)!;
    if (state === "snapshot") return { problem: "needs a snapshot" };
    if (hasResponded && state === "replicate" && matchIndex >= index) {
      if (leadTransferee !== NO_PEER && leadTransferee !== to) return "wait";
      core.transferLeader(to);
      // The source of a rebuild requests the leadership too, but needs it only until that ends.
      if (cause === "request" && runningRebuild(peer.members)?.source !== to) {
        this.#requestedTarget = to;
      }
      return "started";
    }
    // A silent follower may just have restarted, so rejecting it at once could be wrong. It is more
    // likely down, so a whole election timeout would only delay the error.
    const isSilent = !hasResponded &&
      (followers.of(to).contact === "interrupted" || !peer.isAlive(to));
    if (ticks < (isSilent ? SILENT_TICKS : electionTick)) return "wait";
    return {
      problem: hasResponded ? `is ${commitIndex - matchIndex} entries behind` : "does not respond",
    };
  }

  /** Tells the target of the running transfer, if any, to campaign again. */
  repeatTransfer(effects: PeerEffects): void {
    const { id: from, leadTransferee: to, hardState, lastIndex, progress } = this.#deps.core
      .status();
    if (progress?.get(to)?.matchIndex !== lastIndex) return;
    // The target may have missed `timeout-now`, or ignored it because of an unapplied configuration
    // change. Repeat it, or writes would stay paused until the transfer times out.
    const term = hardState.currentTerm;
    effects.messages.push(createMessage({ type: "timeout-now", from, to, term }));
  }

  /** Updates the disk's stall state, and transfers leadership during a stall if that helps. */
  checkDisk(): void {
    const { id, core, disk } = this.#deps;
    disk.check();
    if (!disk.isStalled) this.#isHandingOver = false;
    if (!disk.isStalled || core.basicStatus().leadTransferee !== NO_PEER) return;
    const faster = disk.fasterFollowers();
    const successor = mostAdvancedVoter(id, core.status().progress, (it) => faster.includes(it));
    this.#isHandingOver = successor !== NO_PEER;
    if (this.#isHandingOver) core.transferLeader(successor);
  }

  /** Becomes a follower in the term after `term`. Unconditional, because safety depends on it. */
  leaveTerm(term: number): void {
    this.#deps.core.advanceTerm(term + 1);
  }

  /**
   * Returns the message that makes this leader step down into `term` and campaign at once, as the
   * target of a transfer does. `from` is the member that made the new term necessary.
   */
  reelection(from: PeerId, term: number): Message {
    return createMessage({ type: "timeout-now", from, to: this.#deps.id, term });
  }

  /** Counts a tick, and returns whether `tickCore` may follow. */
  admitsTick(): boolean {
    const { core, disk } = this.#deps;
    return disk.admitsTick() &&
      !(this.#isHandingOver && core.basicStatus().softState.role === "leader");
  }

  /** Advances the core's election, heartbeat and quorum timers. */
  tickCore(): void {
    const { core, peer, state } = this.#deps;
    if (this.#links.tick()) {
      core.stepDown();
      this.#abstainTicks = ABSTAIN_TIMEOUTS * this.#deps.electionTick;
    }
    if (this.#abstainTicks > 0 && core.basicStatus().softState.leader === NO_PEER) {
      this.#abstainTicks--;
      return;
    }
    this.#abstainTicks = 0;
    // This follower replaced the only voter, which had no one to hand over to.
    if (peer.state === "follower" && peer.hasLeft(peer.leader) && this.#isSoleVoter) {
      core.campaign();
    }
    if (state.serves) core.tick();
    else if (core.basicStatus().softState.role === "leader") this.#leadWithoutState();
    else this.#followWithoutState();
  }

  get #isSoleVoter(): boolean {
    const { id, confState: { voters } } = this.#deps.core.status();
    return voters.length === 1 && voters[0] === id;
  }

  get #isResigning(): boolean {
    return this.#stuckTicks > RESIGN_TIMEOUTS * this.#deps.electionTick;
  }

  /** Transfers leadership to each voter that may have state in turn. */
  #leadWithoutState(): void {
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

  /** Forgets a silent leader, so that this replica can vote, and campaigns after all others. */
  #followWithoutState(): void {
    const { core, peer: { leaderlessTicks }, electionTick } = this.#deps;
    this.#stuckTicks = 0;
    this.#stateless.clear();
    this.#tried.clear();
    if (leaderlessTicks > electionTick) core.forgetLeader();
    // After its own term, this replica waits longer. Otherwise it could keep winning against
    // another replica without state, whose log may begin earlier.
    const delayTicks = (this.#hasLed ? 2 : 1) * CAMPAIGN_DELAY_TIMEOUTS * electionTick;
    if (leaderlessTicks > delayTicks) core.tick();
  }
}

/** Returns the active voter with the highest rank and then match index, except the leader, or 0. */
function mostAdvancedVoter(
  leader: PeerId,
  progress: ReadonlyMap<PeerId, ReplicationStatus> | undefined,
  isAlive: (id: PeerId) => boolean,
  rankOf: (id: PeerId) => number = () => 0,
): PeerId {
  let best = NO_PEER;
  let bestIndex = -1;
  for (const [id, replica] of progress ?? []) {
    // A follower outside the `replicate` state is unreachable or far behind. A transfer to it would
    // pause writes while it catches up.
    if (id === leader || replica.learner || replica.state !== "replicate") continue;
    if (!isAlive(id)) continue;
    if ((rankOf(id) - rankOf(best) || replica.matchIndex - bestIndex) <= 0) continue;
    best = id;
    bestIndex = replica.matchIndex;
  }
  return best;
}
