/**
 * Decides which regions are ticked. Without quiescence, all are. With it, a region is in one of
 * three states; see `docs/contributing/regions.md`.
 *
 * - *Ticking*: it has work, or holds one of the slots for elections.
 * - *Queued*: it has no leader and waits for a slot. It still handles messages.
 * - *Idle*: it costs nothing until its next input.
 *
 * @module
 */

import { type Message, NO_PEER, type PeerId } from "../../raft/mod.ts";
import { Random } from "../common/random.ts";
import type { PeerEffects } from "../contract/events.ts";
import type { MemberMonitor } from "../membership/monitor.ts";
import { wakeUp } from "../peer/quiescence.ts";
import type { NodeContext } from "../context/node_context.ts";
import type { Region } from "../region/region.ts";
import type { SnapshotSender } from "../snapshots/sender.ts";
import { Liveness, type LivenessListener } from "./liveness.ts";
import { TrialSlots } from "./trial_slots.ts";

/** Election timeouts after which a region without a leader gives its slot to a queued one. */
const SLOT_TIMEOUTS = 3;

/** Ticks between losing a leader and campaigning, so that the other followers notice the loss too. */
const DETECTION_SKEW_TICKS = 2;

/** Campaigns per tick after a leader is lost. A turn should cover a round trip and a sync. */
const TURNS_PER_TICK = 5;

/** Election timeouts for which an unacknowledged wake-up is repeated. */
const REPEAT_TIMEOUTS = 4;

/** Ticking regions above which a leader sends only `HEARTBEATS_MIN` per election timeout. */
export const BUSY_REGIONS = 64;
const HEARTBEATS_MIN = 3;

/** Dependencies of a `Scheduler`. */
interface SchedulerDeps extends NodeContext {
  readonly monitor: MemberMonitor;
  readonly sender: SnapshotSender;
}

/** A region's place in the election queue. */
interface Queued {
  /** Whether the region may campaign without an election slot. */
  isUrgent: boolean;
  /** Earliest tick at which the region may campaign if a request is waiting. */
  readonly urgentAt: number;
  /** Earliest tick at which the region may campaign if no request is waiting. */
  readonly dueAt: number;
}

interface RepeatedWakeUp {
  readonly nodeId: number;
  readonly regionId: number;
  readonly message: Message;
  readonly lastTick: number;
}

/** Ticks the regions of a node that need it, and paces their elections. */
export class Scheduler implements LivenessListener {
  /** Undefined if regions never quiesce. */
  readonly liveness: Liveness | undefined;
  readonly trials: TrialSlots;
  readonly #deps: SchedulerDeps;
  readonly #random: Random;
  readonly #ticking = new Set<Region>();
  /** Leaderless regions that hold an election slot, with the tick at which they acquired it. */
  readonly #electing = new Map<Region, number>();
  readonly #queued = new Map<Region, Queued>();
  /** Quiesced leaders that wait to be woken. */
  readonly #recovering = new Set<Region>();
  /** Idle regions with a scheduled tick, and its monotonic time. */
  readonly #alarms = new Map<Region, number>();
  #wakeUps: RepeatedWakeUp[] = [];
  #ticks = 0;

  constructor(deps: SchedulerDeps) {
    this.#deps = deps;
    this.#random = new Random(deps.seed);
    this.trials = new TrialSlots(deps.electionTick * deps.tickMs);
    this.liveness = deps.quiesce ? new Liveness(deps, this) : undefined;
  }

  /** The regions that are being ticked. Only they can have messages in flight. */
  get ticking(): Iterable<Region> {
    return this.#ticking;
  }

  /**
   * See `PeerOptions.skipsHeartbeat`. No congestion window limits heartbeats, and at the full rate,
   * those of a thousand regions take over 10 Mbit/s. Regions take turns, so that they send no bursts.
   */
  skipsHeartbeat(regionId: number, count: number): boolean {
    if (this.#ticking.size <= BUSY_REGIONS) return false;
    const { electionTick, heartbeatTick } = this.#deps;
    const stride = Math.floor(electionTick / heartbeatTick / HEARTBEATS_MIN);
    return stride > 1 && (regionId % stride + count) % stride !== 0;
  }

  /** Schedules a newly opened region. Returns false if it must wait for an election slot. */
  add(region: Region): boolean {
    this.#ticking.add(region);
    return this.liveness === undefined || this.#holdsSlot(region);
  }

  remove(region: Region): void {
    this.trials.remove(region);
    this.#ticking.delete(region);
    this.#electing.delete(region);
    this.#queued.delete(region);
    this.#recovering.delete(region);
    this.#alarms.delete(region);
  }

  /** Updates a region's state after it has handled input. */
  handled(region: Region, { messages }: PeerEffects): void {
    if (this.#ticking.has(region)) return;
    const { peer } = region;
    if (!this.#queued.has(region) || peer.leader !== NO_PEER) return this.#resume(region);
    if (peer.hasCallers || messages.some(deniesVote)) this.prioritize(region);
  }

  /** Lets a queued region campaign without waiting for a slot. */
  prioritize(region: Region): void {
    const queued = this.#queued.get(region);
    if (queued !== undefined) queued.isUrgent = true;
  }

  /** Sends repeated wake-ups to a peer that may receive nothing else from this replica. */
  wakeRemote({ regionId, peerId }: Region, to: PeerId, nodeId: number): void {
    if ((this.liveness?.stateOf(nodeId) ?? "unsupported") === "unsupported") return;
    const lastTick = this.#ticks + REPEAT_TIMEOUTS * this.#deps.electionTick;
    this.#wakeUps.push({ nodeId, regionId, message: wakeUp(peerId, to), lastTick });
  }

  lost(nodeId: number): void {
    const { regions, directory } = this.#deps;
    for (const region of regions.values()) {
      const { peer, regionId, inbox } = region;
      if (peer.state === "leader") {
        // A quiesced leader does not check its quorum, so its leader tasks would keep running
        // beside a successor's. It skips the election queue, because stepping down needs no
        // election.
        if (peer.isQuiesced && !peer.hasLiveQuorum) inbox.push({ type: "unquiesce" });
      } else if (directory.nodeOf(regionId, peer.quiescedLeader) === nodeId) {
        this.#leaderLost(region, true);
      }
    }
  }

  /** Starts the elections of the regions that a node led, as far as slots are free. */
  gone(nodeId: number): void {
    const { regions, directory, electionsMax } = this.#deps;
    for (const region of regions.values()) {
      if (directory.nodeOf(region.regionId, region.peer.leader) !== nodeId) continue;
      const needsSlot = this.liveness !== undefined && !region.peer.hasCallers;
      const isQueued = needsSlot && this.#electing.size >= electionsMax;
      if (needsSlot && !isQueued) this.#electing.set(region, this.#ticks);
      this.#leaderLost(region, isQueued);
    }
  }

  #leaderLost(region: Region, isQueued: boolean): void {
    const turnMs = this.#deps.tickMs / TURNS_PER_TICK;
    region.inbox.push({ type: "leader-lost", term: region.peer.term, turnMs, isQueued });
    if (isQueued) this.#enqueue(region);
  }

  recovered(nodeId: number): void {
    if (this.liveness === undefined) return;
    const { regions, directory } = this.#deps;
    for (const region of regions.values()) {
      if (region.peer.state !== "leader") continue;
      if (directory.peersOn(region.regionId, nodeId).length > 0) this.#recovering.add(region);
    }
  }

  /** Ticks the regions that need it. `now` is the monotonic time in milliseconds. */
  tick(now: number): void {
    const { liveness } = this;
    const { monitor, sender } = this.#deps;
    this.#ticks++;
    if (liveness !== undefined) {
      liveness.tick();
      this.#sendWakeUps();
      this.#wakeLeaders(now);
    }
    for (const region of this.trials.assign(this.#ticking, now)) this.#resume(region);
    for (const region of this.#ticking) {
      if (liveness !== undefined && (this.#idles(region, now) || !this.#holdsSlot(region))) {
        continue;
      }
      region.tick(now, sender.lowestIndex(region.regionId), this.#deps.backup.agent?.hold());
      monitor.tick(region);
    }
    this.#startElections();
  }

  #resume(region: Region): void {
    this.#queued.delete(region);
    this.#alarms.delete(region);
    this.#ticking.add(region);
  }

  /** Stops ticking a region that has nothing to do, and returns whether it did. */
  #idles(region: Region, now: number): boolean {
    const { monitor } = this.#deps;
    const isRetired = monitor.isRemovalConfirmed(region) && !region.peer.hasCallers;
    if (!isRetired && (!region.isIdle || monitor.hasWork(region))) return false;
    const nextTickAt = Math.min(region.nextTickAt, this.trials.nextTickAt(region));
    if (nextTickAt <= now) return false;
    this.#ticking.delete(region);
    this.#electing.delete(region);
    if (nextTickAt !== Infinity) this.#alarms.set(region, nextTickAt);
    return true;
  }

  /** Returns true if a region holds an election slot or needs none. Otherwise queues it. */
  #holdsSlot(region: Region): boolean {
    const { electionsMax, electionTick } = this.#deps;
    if (region.peer.leader !== NO_PEER || region.peer.hasCallers) {
      this.#electing.delete(region);
      return true;
    }
    const since = this.#electing.get(region);
    if (since === undefined && this.#electing.size < electionsMax) {
      this.#electing.set(region, this.#ticks);
      return true;
    }
    if (since !== undefined) {
      if (this.#queued.size === 0 || this.#ticks - since < SLOT_TIMEOUTS * electionTick) {
        return true;
      }
    }
    this.#enqueue(region);
    return false;
  }

  #enqueue(region: Region): void {
    const { electionTick } = this.#deps;
    this.remove(region);
    const urgentAt = this.#ticks + DETECTION_SKEW_TICKS;
    // Randomized like an election timeout, to avoid split votes.
    const dueAt = urgentAt + 1 + this.#random.below(electionTick);
    this.#queued.set(region, { isUrgent: false, urgentAt, dueAt });
  }

  /** Starts the elections of urgent regions, then of random queued ones while slots are free. */
  #startElections(): void {
    const due: Region[] = [];
    for (const [region, { isUrgent, urgentAt, dueAt }] of this.#queued) {
      if (isUrgent && urgentAt <= this.#ticks) this.#campaign(region);
      else if (dueAt <= this.#ticks) due.push(region);
    }
    while (due.length > 0 && this.#electing.size < this.#deps.electionsMax) {
      this.#campaign(due.splice(this.#random.below(due.length), 1)[0]);
    }
  }

  #campaign(region: Region): void {
    this.#resume(region);
    this.#electing.set(region, this.#ticks);
    region.considerCampaign({ kind: "election-slot" });
  }

  #wakeLeaders(now: number): void {
    for (const [region, time] of this.#alarms) if (time <= now) this.#resume(region);
    let left = this.#deps.electionsMax;
    for (const region of this.#recovering) {
      if (left-- === 0) break;
      this.#recovering.delete(region);
      region.inbox.push({ type: "unquiesce" });
    }
  }

  #sendWakeUps(): void {
    if (this.#wakeUps.length === 0) return;
    const { transport, counters, directory } = this.#deps;
    this.#wakeUps = this.#wakeUps.filter(({ lastTick }) => lastTick >= this.#ticks);
    for (const [nodeId, batch] of Map.groupBy(this.#wakeUps, ({ nodeId }) => nodeId)) {
      // The transport may no longer know a node that shares no region with this one. Node
      // heartbeats to it stop, which wakes its peer as well.
      if (!directory.hosts(nodeId)) continue;
      counters.messagesSent += batch.length;
      transport.send(nodeId, batch);
    }
  }
}

function deniesVote({ type, reject }: Message): boolean {
  return reject && (type === "pre-vote-response" || type === "vote-response");
}
