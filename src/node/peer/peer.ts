/**
 * `Peer` is one replica of one region. It drives a `RawNode` synchronously and deterministically:
 * events and the current time go in, and effects come out. It has no clock, I/O or randomness of
 * its own. `Node` executes the effects in production, and the simulator does in tests.
 *
 * All events of one call are handled before a `Ready` is taken, which batches writes, messages and
 * applies without a timer. See `disk_watchdog.ts` for behaviour during a disk stall.
 *
 * @module
 */

import {
  CompactedError,
  CONFIG_OPTIONS,
  type Message,
  NO_PEER,
  type PeerId,
  ProposalDroppedError,
  RaftError,
  type RaftLogEntry,
  type RawNode,
  type Role,
  SILENT_LOGGER,
  type SnapshotMetadata,
  UnavailableError,
} from "../../raft/mod.ts";
import {
  encodeMemberList,
  type MemberList,
  type MemberRecord,
  type Versions,
} from "../../base/members.ts";
import { LeadershipPolicy, type Occasion } from "./leadership/policy.ts";
import { isProbe } from "./leadership/probe.ts";
import { SHARED_OPTIONS } from "../contract/options.ts";
import { Followers } from "./followers.ts";
import { SendPolicy } from "./send_policy.ts";
import { AppendQueue } from "./append_queue.ts";
import { ApplyQueue } from "./apply_queue.ts";
import { createCore } from "./core.ts";
import type { CallerQueue, ErrorOf, PeerContext } from "./context.ts";
import { CoreInput } from "./core_input.ts";
import { CoreOutput } from "./core_output.ts";
import { DiskWatchdog } from "./disk_watchdog.ts";
import { encodeProposalId } from "../common/envelope.ts";
import { agreedVersions, isUnversioned, NO_VERSIONS } from "../common/versions.ts";
import {
  CancelledError,
  DivergedError,
  InternalError,
  StoppedError,
  TimedOutError,
} from "../contract/errors.ts";
import {
  createPeerEffects,
  type LeaderState,
  MemberChangeRequest,
  type PeerEffects,
  type PeerEvent,
  ProposalRequest,
  turnIntoFailure,
} from "../contract/events.ts";
import { checkLimits } from "../contract/limits.ts";
import { CommittedHistory } from "../lost_state/history.ts";
import { LostStateGuard } from "../lost_state/guard.ts";
import { isNewLog } from "./new_log.ts";
import { MemberChanges } from "./member_changes.ts";
import type { PeerOptions } from "../contract/peer_options.ts";
import { ProposalQueue } from "./proposals.ts";
import { Quiescence } from "./quiescence.ts";
import { ReadQueue } from "./reads.ts";
import { type Damage, type Phase, ReplicaState } from "./replica_state.ts";
import { SnapshotRequests } from "./snapshot_request.ts";
import { PeerCounters, type PeerStatus } from "../contract/status.ts";
import { type Describe, describeById } from "../common/member_names.ts";

/** Events that wake a quiesced replica, apart from messages. */
const WAKING_EVENTS: ReadonlySet<PeerEvent["type"]> = new Set<PeerEvent["type"]>([
  "proposals",
  "reads",
  "change-members",
  "transfer-leader",
  "session-clock",
  "campaign",
  "snapshot-received",
  "unquiesce",
]);

/** One replica of one region. Applications see only its IDs, as the public `Peer`. */
export class Peer {
  /** ID of the replica within its region. */
  readonly id: PeerId;
  /** ID of the node that hosts the replica. */
  readonly nodeId: number;
  /** ID of the replica's region. */
  readonly regionId: number;
  /** Formats the region's members in log lines and errors. */
  readonly describe: Describe;
  /** The versions that this replica supports. */
  readonly versions: Versions;
  /**
   * Replica counters since startup.
   * @internal
   */
  readonly counters: Readonly<PeerCounters>;

  readonly #context: PeerContext;
  readonly #core: RawNode;
  readonly #disk: DiskWatchdog;
  readonly #proposals: ProposalQueue;
  readonly #reads: ReadQueue;
  readonly #applies: ApplyQueue;
  readonly #sendPolicy: SendPolicy;
  readonly #output: CoreOutput;
  readonly #input: CoreInput;
  readonly #guard: LostStateGuard;
  readonly #followers = new Followers();
  readonly #snapshotRequests: SnapshotRequests;
  readonly #changes: MemberChanges;
  readonly #leadership: LeadershipPolicy;
  readonly #leaderPriority: number;
  readonly #tickMs: number;
  /** Monotonic time of the last tick. */
  #tickedAt = Infinity;
  readonly #quiescence: Quiescence | undefined;
  /**
   * The core's status after the last batch. Updated in place: with thousands of idle peers, V8 would
   * otherwise allocate every status object in its old generation.
   */
  readonly #basic = {
    role: "follower" as Role,
    leader: NO_PEER,
    term: 0,
    commitIndex: 0,
    leadTransferee: NO_PEER,
  };
  #reported: LeaderState | undefined;
  /** The highest term among applied entries. */
  #appliedTerm = 0;
  /** The highest term among entries that were skipped for lack of state. */
  #skippedTerm = 0;
  #leaderlessTicks = 0;
  /** The last leader, unless it has sent anything within `#leaderlessTicks`. */
  #lastLeader = NO_PEER;
  /** False once the region is known not to be new. */
  #mayBeNew = true;
  /** The last term whose leader was found to record no first version. */
  #unversionedTerm = -1;
  readonly #state: ReplicaState;
  /** The last problem of `#state` that was logged. */
  #loggedProblem: string | undefined;
  #stopped = false;

  /**
   * Creates a peer from its stored state.
   *
   * @throws ConfigError if an option is invalid.
   * @throws RaftInvariantError if the storage is inconsistent.
   * @internal
   */
  constructor(options: PeerOptions) {
    const { id, epoch, storage } = options;
    const { electionTick = CONFIG_OPTIONS.electionTick.default } = options;
    const { heartbeatTick = CONFIG_OPTIONS.heartbeatTick.default } = options;
    const { logger = SILENT_LOGGER, nodeOf = () => 0, wallMs = () => 0 } = options;
    const { isWatched = () => false, isSnapshotFailing = () => false } = options;
    const { linkTo = () => undefined, hasTrialSlot = () => true } = options;
    const { isStopping = () => false, relaysProbes = () => false } = options;
    const { tickMs = SHARED_OPTIONS.tickMs.default } = options;
    const { leaderPriority = SHARED_OPTIONS.leaderPriority.default } = options;
    this.#leaderPriority = leaderPriority;
    this.#tickMs = tickMs;
    this.id = id;
    this.nodeId = options.nodeId;
    this.regionId = options.regionId;
    const describe = this.describe = options.describe ?? describeById;
    const counters = this.counters = new PeerCounters();
    const limits = checkLimits(options.limits);
    const base = storage.firstIndex() - 1;
    const lastApplied = Math.max(options.lastApplied, base);
    const versions = this.versions = options.versions ?? NO_VERSIONS;
    const appends = new AppendQueue(storage.initialState().hardState, counters);
    const members = storage.members();
    const state = this.#state = new ReplicaState(id, options.lastApplied < base, members, describe);
    const applied = {
      lastApplied,
      limit: () => state.applyLimit,
      confStateIndex: storage.confStateIndex(),
      members,
      servesSessions: options.servesSessions ?? false,
      appliesAlone: options.appliesAlone,
      versions,
    };
    const applies = this.#applies = new ApplyQueue(applied, counters);
    const metadata = () => this.snapshotMetadata(this.lastApplied);
    const core = this.#core = createCore({ ...options, lastApplied }, limits, metadata);
    const settings = { id, epoch, electionTick, heartbeatTick, limits, nodeOf, wallMs, logger };
    const parts = { core, state, storage, appends, followers: this.#followers };
    const context = { peer: this, counters, describe, linkTo, ...parts, ...settings };
    this.#context = context;
    this.#logProblem();
    const history = new CommittedHistory(context);
    const disk = this.#disk = new DiskWatchdog(context);
    const reads = this.#reads = new ReadQueue(context, history);
    const leadership = this.#leadership = new LeadershipPolicy({
      ...context,
      leaderPriority,
      tickMs,
      isStopping,
      isSnapshotFailing,
      relaysProbes,
      hasTrialSlot,
      disk,
    });
    this.#changes = new MemberChanges(context, leadership);
    const guard = this.#guard = new LostStateGuard({
      ...context,
      leadership,
      disk: options.disk ?? 0,
    });
    const input = this.#input = new CoreInput({ history, guard, leadership, ...context });
    this.#output = new CoreOutput({ applies, reads, history, leadership, input, ...context });
    this.#proposals = new ProposalQueue(context);
    this.#sendPolicy = new SendPolicy({
      ...context,
      appendBytesMax: limits.appendBytesMax,
      skipsHeartbeat: options.skipsHeartbeat,
      voters: () => core.status().confState.voters,
      hasWaiters: () => this.#proposals.count > 0 || reads.count > 0 || isWatched(),
    });
    this.#snapshotRequests = new SnapshotRequests({ isSnapshotFailing, leadership, ...context });
    this.#quiescence = options.liveness && new Quiescence(context, options.liveness);
    this.#refresh();
  }

  /** The current Raft role. */
  get state(): Role {
    return this.#basic.role;
  }

  /**
   * The current term if this peer leads and has applied an entry of that term, and so all earlier
   * entries. Otherwise 0.
   */
  get establishedTerm(): number {
    const isEstablished = this.state === "leader" && this.#appliedTerm === this.term;
    return isEstablished && !this.lacksState && !this.isRemoved(this.id) ? this.term : 0;
  }

  /**
   * Whether an entry of the current term was applied or skipped, and so all earlier entries.
   * @internal
   */
  get hasAppliedTerm(): boolean {
    return this.#appliedTerm === this.term || this.#skippedTerm === this.term;
  }

  /** The current term. */
  get term(): number {
    return this.#basic.term;
  }

  /** The highest index known to be committed. */
  get commitIndex(): number {
    return this.#basic.commitIndex;
  }

  /** The last index the state machine has applied, or 0 while the replica `lacksState`. */
  get lastApplied(): number {
    return this.#state.serves ? this.#applies.lastApplied : 0;
  }

  /**
   * The replica's current use of its state. See `replica_state.ts`.
   * @internal
   */
  get phase(): Phase {
    return this.#state.phase;
  }

  /** Whether the state is lost or out of service. The peer still votes and stores entries. */
  get lacksState(): boolean {
    return !this.#state.serves;
  }

  /**
   * Whether the other members know this replica with another disk or history.
   * @internal
   */
  get isSuperseded(): boolean {
    return this.#guard.isSuperseded;
  }

  /** Whether a state that is out of service has yet to reach the entry at which it stopped. */
  get isReplaying(): boolean {
    return this.lacksState && this.#applies.isApplying;
  }

  /** The index at which the state diverged, if the log has taken it out of service. Otherwise 0. */
  get divergedIndex(): number {
    return this.#state.divergedIndex;
  }

  /**
   * The damage that the state machine has reported, until a snapshot replaces its state.
   * @internal
   */
  get damage(): Damage | undefined {
    return this.#state.damage;
  }

  /** Peer ID of the leader, or 0 if unknown. */
  get leader(): PeerId {
    return this.#basic.leader;
  }

  /** Ticks since this replica last led or heard from a leader. Quiesced ticks do not count. */
  get leaderlessTicks(): number {
    return this.#leaderlessTicks;
  }

  /** The leader, or 0 if it has been silent for an election timeout. A learner never forgets it. */
  get activeLeader(): PeerId {
    return this.#leaderlessTicks < this.#context.electionTick ? this.leader : NO_PEER;
  }

  /** Whether a local proposal, read or membership change is pending. */
  get hasCallers(): boolean {
    return this.#proposals.count > 0 || this.#reads.count > 0 || this.#changes.isPending;
  }

  /**
   * Whether a membership change or a requested transfer is pending on this replica.
   * @internal
   */
  get isChangingMembers(): boolean {
    return this.#changes.isPending;
  }

  /**
   * Monotonic time from which the trial of a preferred leader is due, or `Infinity`.
   * @internal
   */
  get trialAt(): number {
    return this.#leadership.dueAt;
  }

  /** Whether the commit index is durable and applied, and no write is in flight. */
  get isSettled(): boolean {
    return this.#context.appends.isIdle && this.lastApplied === this.commitIndex;
  }

  /** Whether ticks no longer reach the Raft core. Once `isSettled` too, they can be omitted. */
  get isQuiesced(): boolean {
    return this.#quiescence?.isQuiesced ?? false;
  }

  /** The leader, if it sends this follower no heartbeats because it has quiesced. Otherwise 0. */
  get quiescedLeader(): PeerId {
    return this.#quiescence?.quiescedLeader ?? NO_PEER;
  }

  /** False if `PeerOptions.liveness` reports too many voters' nodes as down for a quorum. */
  get hasLiveQuorum(): boolean {
    return this.#quiescence?.hasQuorum ?? true;
  }

  /**
   * Processes a batch of events.
   *
   * @param now Monotonic time in milliseconds. Must never decrease.
   * @returns The effects to execute. `failure` is set if a fatal error stopped the peer.
   * @internal
   */
  handle(events: readonly PeerEvent[], now: number): PeerEffects {
    const effects = createPeerEffects();
    let position = 0;
    try {
      for (; position < events.length; position++) {
        if (this.#stopped) this.#rejectLate(events[position], effects);
        else this.#handleEvent(events[position], now, effects);
      }
      if (!this.#stopped) this.#advance(now, effects);
    } catch (error) {
      this.#fail(error, events.slice(position + 1), effects);
    }
    return effects;
  }

  /** Submits queued proposals and reads, and collects the core's output as effects. */
  #advance(now: number, effects: PeerEffects): void {
    this.#input.releaseProposals(effects);
    if (this.#leadership.forgetLostLeader(now)) this.#quiescence?.wake();
    this.#leadership.advance(now, effects);
    this.#refresh();
    this.#followOrders(effects);
    const skipped = this.#applies.skip();
    if (skipped !== undefined) {
      this.#skippedTerm = skipped.entries[skipped.entries.length - 1].term;
      this.#changes.settleApplied(skipped.entries, effects);
      this.#output.deliver(skipped.responses, effects);
    }
    // Delay proposals until the replica has state. Otherwise its first snapshot could cover them,
    // and their results would be lost.
    if (this.lastApplied > 0 && !this.awaitsVersion) this.#submitProposals(effects);
    this.#changes.advance(effects);
    this.#output.takeReady(effects);
    this.#refresh();
    this.#beginReads(now, effects);
    effects.apply = this.#applies.next((change) => this.#core.applyConfChange(change));
    this.#reads.settleApplied(this.lastApplied, effects);
    this.#sendPolicy.pace(effects, now);
    this.#leadership.send(effects, now);
    this.#guard.send(effects);
    this.#context.counters.messagesSent += effects.messages.length + effects.snapshots.length;
    effects.leaderState = this.#leaderStateChange();
  }

  /** Takes the replica out of service or back into it. */
  #followOrders(effects: PeerEffects): void {
    if (this.#state.follow(this.members)) this.#replayAfter(this.#applies.lastApplied);
    this.#logProblem();
    if (this.divergedIndex > 0) {
      const errorOf: ErrorOf = (_, hasBegun) => new DivergedError(this.divergedIndex, hasBegun);
      rejectDue([this.#proposals, this.#reads], Infinity, errorOf, effects);
    }
  }

  #logProblem(): void {
    const { problem, phase } = this.#state;
    const level = phase === "rebuilding" ? "info" : "error";
    if (problem && problem !== this.#loggedProblem) this.#context.logger[level](problem);
    this.#loggedProblem = problem;
  }

  /** Returns the leader, role and term if any changed since the last call. */
  #leaderStateChange(): LeaderState | undefined {
    const before = this.#reported;
    const { leader, state: role, term } = this;
    if (leader === before?.leaderPeerId && role === before.role && term === before.term) {
      return undefined;
    }
    return this.#reported = { leaderPeerId: leader, role, term };
  }

  /** Submits queued proposals if a leader can accept them. */
  #submitProposals(effects: PeerEffects): void {
    if (!this.#proposals.hasWaiting) return;
    this.#proposals.rejectUnsupported(this.agreedVersions.version, effects);
    const { leader } = this;
    const isTransferring = this.#basic.leadTransferee !== NO_PEER;
    if (leader === NO_PEER || isTransferring) return;
    try {
      this.#proposals.submit(this.term);
    } catch (error) {
      if (!(error instanceof ProposalDroppedError)) throw error;
      this.#context.logger.debug(`proposals are delayed: ${error.reason}`);
    }
  }

  /** Starts a ReadIndex round. Runs after incoming confirmations, which end the previous round. */
  #beginReads(now: number, effects: PeerEffects): void {
    if (this.leader !== NO_PEER) {
      const context = this.#reads.beginRound(this.leader, this.term, now);
      if (context !== undefined) this.#core.readIndex(context, this.#input.hasAcknowledgedLeader);
      effects.wakeAt = this.#reads.nextRoundAt;
    }
    this.#output.takeReady(effects);
    this.#refresh();
  }

  /**
   * Returns the metadata of a snapshot at `index`, which must already have been passed to the state
   * machine. Returns undefined if nothing is applied, a later configuration change is being
   * applied, a snapshot is being installed, or the log lacks that index.
   */
  snapshotMetadata(index: number): SnapshotMetadata | undefined {
    if (index === 0 || this.phase !== "serving" || index < this.#applies.confStateIndex) {
      return undefined;
    }
    const { confState } = this.#core.status();
    try {
      return {
        index,
        term: this.#context.storage.term(index),
        confState,
        members: encodeMemberList(this.members),
      };
    } catch (error) {
      if (error instanceof CompactedError || error instanceof UnavailableError) return undefined;
      throw error;
    }
  }

  /** See `RawNode.logEntries`. */
  logEntries(index: number, bytesMax: number): readonly RaftLogEntry[] {
    return this.#core.logEntries(index, bytesMax);
  }

  /** The replicated member list. Every change creates a new object. */
  get members(): MemberList {
    return this.#applies.members;
  }

  /** The region's agreed versions, as of `confStateIndex`. */
  get agreedVersions(): Versions {
    return agreedVersions(this.members);
  }

  /**
   * Whether proposals and membership changes wait for the leader to record a new region's first
   * version. A command thus precedes it only if some member sets no version.
   */
  get awaitsVersion(): boolean {
    return this.#mayBeNew && !isUnversioned(this.versions) &&
      this.#unversionedTerm !== this.term && this.#isNew;
  }

  /**
   * Whether the region has a version, or waits for its first one.
   * @internal
   */
  get isVersioned(): boolean {
    return this.members.upgrades !== undefined || this.awaitsVersion;
  }

  /** Whether the region has neither a version nor a command yet. */
  get #isNew(): boolean {
    return this.#mayBeNew &&= this.members.upgrades === undefined &&
      isNewLog(this.#context.storage, this.#core);
  }

  /**
   * Ends `awaitsVersion` for a term whose leader records none, as when it sets no version itself.
   * @internal
   */
  stopAwaitingVersion(term: number): void {
    this.#unversionedTerm = term;
  }

  /**
   * The index up to which configuration changes are applied and durable.
   * @internal
   */
  get configuredIndex(): number {
    return this.#applies.skippedIndex;
  }

  /** Log index of the last applied configuration change. */
  get confStateIndex(): number {
    return this.#applies.confStateIndex;
  }

  /**
   * Returns a member's record from the replicated member list.
   * @internal
   */
  recordOf(peerId: PeerId): MemberRecord | undefined {
    return this.members.records.find((record) => record.peerId === peerId);
  }

  /**
   * Returns whether a follower was heard from within the last `timeouts` election timeouts. For one
   * timeout, it must also not be `isSuspect`, and its node must not be down.
   */
  isAlive(peerId: PeerId, timeouts = 1): boolean {
    const follower = this.#followers.get(peerId);
    if (timeouts === 1 && (follower?.isSuspect || this.#quiescence?.isDown(peerId))) return false;
    return (follower?.silentTicks ?? 0) <= timeouts * this.#context.electionTick;
  }

  /**
   * Returns whether this leader has heard nothing from another member for an election timeout.
   *
   * @param isSuperseded Whether another process answers at its address. Half the time then suffices.
   * @internal
   */
  isSilent(peerId: PeerId, isSuperseded: boolean): boolean {
    const { electionTick, heartbeatTick } = this.#context;
    const ticks = isSuperseded ? Math.max(electionTick / 2, 2 * heartbeatTick) : electionTick;
    return (this.#followers.get(peerId)?.silentTicks ?? 0) > ticks;
  }

  /** The best target for a leadership transfer. 0 if there is none or this peer is not leader. */
  get successor(): PeerId {
    return this.#leadership.successor;
  }

  /**
   * Returns whether this replica should campaign without waiting for its election timeout.
   * @internal
   */
  campaignsOn(occasion: Occasion): boolean {
    return this.#leadership.campaignsOn(occasion);
  }

  /**
   * Returns the time that this peer, as leader, records in commands.
   * @internal
   */
  wallMs(): number {
    return this.#context.wallMs();
  }

  /** Whether an id belonged to a member that was removed. */
  isRemoved(peerId: PeerId): boolean {
    return this.members.removed.includes(peerId);
  }

  /** Returns whether a member was removed and no longer votes in a joint configuration. */
  hasLeft(peerId: PeerId): boolean {
    return this.isRemoved(peerId) &&
      !this.#core.status().confState.votersOutgoing.includes(peerId);
  }

  /**
   * Replication progress of the followers. Set only on the leader.
   * @internal
   */
  get progress(): PeerStatus["progress"] {
    return this.#core.status().progress;
  }

  /** Returns the current status and counters. */
  status(): PeerStatus {
    const { version, build } = this.agreedVersions;
    const { softState, hardState, confState, firstIndex, lastIndex, progress } = this.#core
      .status();
    const { voters, learners, votersOutgoing } = confState;
    // The leader raises the versions without waiting for a replica of a new region, or for one that
    // is still joining. Reporting the agreed versions there could promise an unsafe rollback.
    const isAsked = !this.#isNew && [...voters, ...learners].includes(this.id);
    const limit = isAsked ? this.members.announced ?? this.agreedVersions : this.versions;
    return {
      regionId: this.regionId,
      peerId: this.id,
      nodeId: this.nodeId,
      role: softState.role,
      leaderPeerId: softState.leader,
      leaderNodeId: softState.leader === NO_PEER ? 0 : this.#context.nodeOf(softState.leader),
      leaderPriority: this.#leaderPriority,
      preferredLeader: this.#leadership.preferredLeader,
      term: hardState.currentTerm,
      commitIndex: hardState.commitIndex,
      firstIndex,
      lastIndex,
      voters,
      learners,
      votersOutgoing,
      progress,
      lastApplied: this.lastApplied,
      version: this.versions.version,
      clusterVersion: version,
      machineRelease: { build },
      rollbackLimit: {
        version: limit.version,
        libraryVersion: limit.libraryVersion,
      },
      pendingProposals: this.#proposals.count,
      pendingProposalBytes: this.#proposals.bytes,
      pendingReads: this.#reads.count,
      pendingAppends: this.#context.appends.count,
      isDiskStalled: this.#disk.isStalled,
      isQuiesced: this.isQuiesced,
      problem: this.#problem,
      counters: { ...this.#context.counters },
    };
  }

  get #problem(): string | undefined {
    return this.#guard.problem ?? this.#state.problem ?? this.#guard.electionProblem;
  }

  #refresh(): void {
    const { softState, hardState, leadTransferee } = this.#core.basicStatus();
    const basic = this.#basic;
    if (hardState.currentTerm !== basic.term) this.#followers.clear();
    if (softState.role === "leader") {
      const former = this.#lastLeader;
      if (former !== NO_PEER) this.#followers.of(former).silentTicks = this.#leaderlessTicks;
      this.#heardLeader(NO_PEER);
    }
    basic.role = softState.role;
    basic.leader = softState.leader;
    basic.term = hardState.currentTerm;
    basic.commitIndex = hardState.commitIndex;
    basic.leadTransferee = leadTransferee;
  }

  #heardLeader(leader: PeerId): void {
    this.#lastLeader = leader;
    this.#leaderlessTicks = 0;
  }

  #handleEvent(event: PeerEvent, now: number, effects: PeerEffects): void {
    if (this.#quiescence !== undefined && WAKING_EVENTS.has(event.type)) this.#quiescence.wake();
    switch (event.type) {
      case "proposals":
        for (const proposal of event.proposals) this.#proposals.add(proposal, effects);
        return;
      case "proposals-unsent":
        return this.#proposals.requeue(event.entries);
      case "reads":
        for (const read of event.reads) this.#reads.add(read, effects);
        return;
      case "cancel": {
        const { request, reason: cause } = event;
        const errorOf: ErrorOf = (name, hasBegun) => new CancelledError(name, hasBegun, { cause });
        if (request instanceof MemberChangeRequest) {
          return this.#changes.reject([request], errorOf, effects);
        }
        return request instanceof ProposalRequest
          ? this.#proposals.reject([request], errorOf, effects)
          : this.#reads.reject([request], errorOf, effects);
      }
      case "change-members":
        return this.#changes.add(event.request);
      case "tick":
        return this.#tick(now, effects);
      case "wake":
      case "unquiesce":
        return;
      case "leader-lost":
        return this.#leadership.leaderLost(event);
      case "messages":
        for (const message of event.messages) {
          if (this.isSuperseded) return;
          if (isProbe(message)) {
            this.#leadership.receiveProbe(message, effects);
            continue;
          }
          if (this.#quiescence?.admits(message) === false) continue;
          if (!this.#leadership.admits(message, now)) continue;
          if (isFromLeader(message) && message.term >= this.term) this.#heardLeader(message.from);
          else if (message.from === this.#lastLeader) this.#lastLeader = NO_PEER;
          if (this.#snapshotRequests.admits(message)) this.#input.receive(message, effects);
          this.#quiescence?.received(message);
          if (this.state !== "leader" || message.from === this.id) continue;
          this.#followers.received(message);
          if (message.type === "heartbeat-response") this.#followers.reported(message, now);
          this.#changes.received(message);
          this.#sendPolicy.received(message, this.term);
        }
        return;
      case "unknown-rival":
        return this.#guard.checkSoleVoter(event.message, effects);
      case "appended":
        return this.#appended(event.id, effects);
      case "snapshot-received":
        return this.#input.receiveSnapshot(event.message, effects);
      case "applied":
        this.#applies.adaptBatchSize(event.blockedMs ?? 0);
        return this.#applied(event.results, effects);
      case "state-lost":
        return this.#state.failed();
      case "state-damaged":
        this.#state.damaged({ index: event.index, cause: event.cause });
        // The next event may carry results that were computed on the damaged state.
        return this.#followOrders(effects);
      case "state-restored":
        this.#replayAfter(event.index);
        return this.#restored(event.index);
      case "configuration-saved":
        return this.#applies.configurationSaved();
      case "unreachable":
        if (event.peerId === this.leader) this.#proposals.suspectLoss();
        this.#followers.unreachable(event.peerId);
        return this.#core.reportUnreachable(event.peerId);
      case "snapshot-sent":
        return this.#core.reportSnapshot(event.peerId, event.ok ? "finish" : "failure");
      case "transfer-leader":
        return this.#leadership.transferNow(event.to);
      case "session-clock":
        return this.#appendSessionClock(event.term, event.session);
      case "campaign":
        return this.#leadership.campaignNow();
      case "stop":
        return this.#stop(event.cause, effects);
    }
  }

  #tick(now: number, effects: PeerEffects): void {
    this.#proposals.checkLinks(now);
    const queues = [this.#proposals, this.#reads, this.#changes];
    if (this.hasCallers) {
      const errorOf: ErrorOf = (name, hasBegun) => new TimedOutError(name, hasBegun, this.#problem);
      rejectDue(queues, now, errorOf, effects);
    }
    for (const queue of queues) queue.tick(effects);
    this.#guard.updateMarks();
    if (this.#quiescence !== undefined) {
      this.#context.appends.skipped(Math.floor((now - this.#tickedAt) / this.#tickMs) - 1);
      this.#tickedAt = now;
    }
    const write = this.#context.appends.tick();
    if (write !== undefined) effects.appends.push(write);
    this.#leadership.checkDisk();
    if (this.#leadership.isTrialDue(now)) this.#quiescence?.wake();
    if (!this.isQuiesced) {
      this.#leaderlessTicks++;
      this.#followers.tick(this.id, this.progress);
    }
    this.#leadership.followPriorities(now, effects);
    if (!this.#disk.isStalled) this.#quiescence?.tick(effects.messages);
    if (!this.#leadership.admitsTick() || this.isQuiesced || this.isSuperseded) return;
    this.#snapshotRequests.tick();
    this.#leadership.tickCore();
  }

  /**
   * Returns whether to restore a snapshot that the core has ignored, because the state is lost and
   * the log continues from the snapshot. If so, `state-restored` or `state-lost` must follow.
   */
  beginRestore({ index, term }: SnapshotMetadata): boolean {
    const { storage } = this.#context;
    const isUsable = this.lacksState && !this.#stopped && !this.#state.isReplacing &&
      index >= storage.firstIndex() - 1 && index <= this.#applies.skippedIndex &&
      storage.term(index) === term;
    if (!isUsable) return false;
    this.#state.replacing();
    this.#core.withdrawSnapshotRequest();
    return true;
  }

  #replayAfter(index: number): void {
    const end = this.#applies.skippedIndex + 1;
    const skipped = index + 1 < end ? this.#context.storage.entries(index + 1, end, Infinity) : [];
    this.#applies.replay(index, skipped);
  }

  /** Called when a snapshot has replaced the state. */
  #restored(index: number): void {
    this.#state.restored(index);
    this.#proposals.disableRetries();
  }

  /** Returns an error if this replica must not accept an offered snapshot. */
  rejectionOf(message: Message): RaftError | undefined {
    return this.#guard.rejectionOf(message);
  }

  /** Proposes a session clock advance. If the proposal is dropped, that time is not counted. */
  #appendSessionClock(term: number, session: Uint8Array): void {
    const { softState, hardState } = this.#core.basicStatus();
    if (softState.role !== "leader" || hardState.currentTerm !== term) return;
    try {
      const context = encodeProposalId(0, 0, 0, 0, session);
      this.#core.proposeBatch([{ command: new Uint8Array(0), context }]);
    } catch (error) {
      if (!(error instanceof ProposalDroppedError)) throw error;
    }
  }

  #appended(id: number, effects: PeerEffects): void {
    this.#output.appended(id, (index) => this.#restored(index), effects);
    if (this.#disk.isStalled) this.#leadership.checkDisk();
  }

  #applied(commandResults: readonly unknown[], effects: PeerEffects): void {
    const { entries, results, responses } = this.#applies.applied(commandResults);
    for (let position = 0; position < entries.length; position++) {
      const settled = this.#proposals.settleApplied(entries[position], results[position]);
      if (settled !== undefined) effects.applied.push(settled);
    }
    this.#changes.settleApplied(entries, effects);
    this.#output.deliver(responses, effects);
    const { term } = entries[entries.length - 1];
    if (term > this.#appliedTerm) {
      this.#appliedTerm = term;
      this.#proposals.settleLost(term);
    }
  }

  #stop(cause: RaftError | undefined, effects: PeerEffects): void {
    this.#stopped = true;
    const errorOf: ErrorOf = (_, hasBegun) => new StoppedError(hasBegun, { cause });
    rejectDue([this.#proposals, this.#reads, this.#changes], Infinity, errorOf, effects);
  }

  /** Rejects requests that arrive after the peer has stopped. */
  #rejectLate(event: PeerEvent, effects: PeerEffects): void {
    if (!["change-members", "proposals", "reads"].includes(event.type)) return;
    this.#handleEvent(event, 0, effects);
    this.#stop(undefined, effects);
  }

  /** Stops the peer after a fatal error. */
  #fail(error: unknown, rest: readonly PeerEvent[], effects: PeerEffects): void {
    const failure = error instanceof RaftError
      ? error
      : new InternalError(`unexpected error in region ${this.regionId}: ${error}`, {
        cause: error,
      });
    this.#context.logger.error(`failed: ${failure.message}`);
    turnIntoFailure(effects, failure);
    this.#stop(failure, effects);
    for (const event of rest) this.#rejectLate(event, effects);
  }
}

/** Rejects the pending requests whose deadline is at or before `time`. */
function rejectDue(queues: CallerQueue[], time: number, errorOf: ErrorOf, effects: PeerEffects) {
  for (const queue of queues) {
    queue.reject(queue.pending().filter(({ deadline }) => deadline <= time), errorOf, effects);
  }
}

function isFromLeader({ type }: Message): boolean {
  return type === "append" || type === "heartbeat";
}
