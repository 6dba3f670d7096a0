/**
 * `Peer`: one replica of one region. It drives a `RawNode` and is synchronous and deterministic:
 * events and the time go in, effects come out; it has no clock, timer, promise, stream or randomness
 * of its own. A `Node` carries the effects out in production, a simulator in tests.
 *
 * All events of a call are handled before a Ready is taken: what has arrived together is written, sent
 * and applied together. That is where batching comes from; nothing waits for a timer. What a
 * peer does while its disk hangs is told in `disk_watchdog.ts`.
 *
 * @module
 */

import {
  type BasicStatus,
  type Logger,
  type LogStorage,
  type MemberList,
  type MemberRecord,
  type Message,
  NO_PEER,
  type PeerId,
  ProposalDroppedError,
  RaftError,
  type RawNode,
  type Role,
  SILENT_LOGGER,
  type SnapshotMetadata,
} from "../../raft/mod.ts";
import { Activity } from "./follower_activity.ts";
import { AppendQueue } from "./append_queue.ts";
import { ApplyQueue } from "./apply_queue.ts";
import { coreStorage, createCore, describeSnapshot, ELECTION_TICK_DEFAULT } from "./core.ts";
import { CommitNews } from "./commit_notifier.ts";
import { CoreInput } from "./core_input.ts";
import { CoreOutput } from "./core_output.ts";
import { DiskWatch, mostAdvancedVoter } from "./disk_watchdog.ts";
import { encodeProposalId } from "../common/envelope.ts";
import { InternalError, StoppedError } from "../contract/errors.ts";
import {
  createPeerEffects,
  type LeaderState,
  type PeerEffects,
  type PeerEvent,
  ProposalRequest,
  turnIntoFailure,
} from "../contract/events.ts";
import { checkLimits } from "../contract/limits.ts";
import { LostLogWatch } from "./log_loss.ts";
import { MemberChanges } from "./member_changes.ts";
import type { PeerOptions } from "../contract/peer_options.ts";
import { ProposalQueue } from "./proposals.ts";
import { ReadQueue } from "./reads.ts";
import { StateRequest } from "./snapshot_request.ts";
import { describeCore, PeerCounters, type PeerStatus } from "../contract/status.ts";

/** One replica of one region. */
export class Peer {
  /** The replica. */
  readonly id: PeerId;
  /** The node it lives on. */
  readonly nodeId: number;
  /** The region it belongs to. */
  readonly regionId: number;
  /** Counters since the start. */
  readonly counters: Readonly<PeerCounters>;

  readonly #counters: PeerCounters = new PeerCounters();
  readonly #core: RawNode;
  readonly #disk: DiskWatch;
  readonly #storage: LogStorage;
  readonly #nodeOf: (peerId: PeerId) => number;
  readonly #logger: Logger;
  readonly #proposals: ProposalQueue;
  readonly #reads: ReadQueue;
  readonly #appends: AppendQueue;
  readonly #applies: ApplyQueue;
  readonly #news: CommitNews;
  readonly #output: CoreOutput;
  readonly #input: CoreInput;
  readonly #lostLog: LostLogWatch;
  readonly #activity: Activity;
  readonly #stateRequest: StateRequest;
  readonly #changes: MemberChanges;
  #basic: BasicStatus;
  #reported: LeaderState | undefined;
  /** The highest term among applied entries. */
  #appliedTerm = 0;
  #stopped = false;

  /**
   * Starts from what the storage holds.
   *
   * @throws ConfigError when an option is invalid, RaftInvariantError when the storage is.
   */
  constructor(options: PeerOptions) {
    this.id = options.id;
    this.nodeId = options.nodeId;
    this.regionId = options.regionId;
    this.counters = this.#counters;
    this.#logger = options.logger ?? SILENT_LOGGER;
    const electionTick = options.electionTick ?? ELECTION_TICK_DEFAULT;
    this.#disk = new DiskWatch(electionTick, this.#logger, this.#name);
    this.#activity = new Activity(electionTick);
    this.#stateRequest = new StateRequest(electionTick);
    this.#nodeOf = options.nodeOf ?? (() => 0);
    const limits = checkLimits(options.limits);
    const counters = this.#counters;
    this.#proposals = new ProposalQueue({
      peerId: options.id,
      epoch: options.epoch,
      limits,
      counters,
    });
    this.#reads = new ReadQueue(options.epoch, limits, counters);
    const base = options.storage.firstIndex() - 1;
    const lastApplied = Math.max(options.lastApplied, base);
    const describe = () => this.snapshotMetadata(this.lastApplied);
    const storage = coreStorage(options.storage, lastApplied, describe);
    this.#storage = storage;
    this.#changes = new MemberChanges(options.id, options.epoch, () => this.#core, {
      nodeOf: this.#nodeOf,
      isAlive: (peerId) => this.isAlive(peerId),
      list: () => this.members,
    });
    this.#appends = new AppendQueue(storage.initialState().hardState, counters);
    const applied = {
      lastApplied,
      lacksState: options.lastApplied < base,
      confStateIndex: options.storage.confStateIndex(),
      members: options.storage.members(),
      servesSessions: options.servesSessions ?? false,
    };
    this.#applies = new ApplyQueue(applied, counters);
    this.#core = createCore({ ...options, lastApplied }, storage, limits);
    this.#lostLog = new LostLogWatch(
      this.#logger,
      this.#name,
      options.storage,
      (term) => this.#appends.saveLostTerm(term),
    );
    const { isWatched = () => false } = options;
    this.#news = new CommitNews(() =>
      this.#proposals.count > 0 || this.#reads.count > 0 || isWatched()
    );
    this.#input = new CoreInput({
      id: options.id,
      core: this.#core,
      storage: options.storage,
      members: () => this.members,
      counters,
      lostLog: this.#lostLog,
      news: this.#news,
    });
    this.#output = new CoreOutput({
      id: options.id,
      core: this.#core,
      appends: this.#appends,
      applies: this.#applies,
      news: this.#news,
      reads: this.#reads,
      changes: this.#changes,
      lostLog: this.#lostLog,
      isSilent: () => this.#isSilent(),
      step: (message, effects) => this.#input.step(message, effects),
    });
    this.#basic = this.#core.basicStatus();
  }

  /** Its role. */
  get state(): Role {
    return this.#basic.softState.role;
  }

  /** The latest term it has seen. */
  get term(): number {
    return this.#basic.hardState.currentTerm;
  }

  /** The highest index known to be committed. */
  get commitIndex(): number {
    return this.#basic.hardState.commitIndex;
  }

  /** The last index the state machine has applied. */
  get lastApplied(): number {
    return this.#applies.lastApplied;
  }

  /**
   * Whether the state is gone that the log goes on from: this peer votes and keeps the log, but neither
   * leads nor applies anything until its leader has sent a snapshot.
   */
  get lacksState(): boolean {
    return this.#applies.lacksState;
  }

  /** The peer that leads as far as this one knows, or 0. */
  get leader(): PeerId {
    return this.#basic.softState.leader;
  }

  /**
   * Handles what has happened, and says what is to be done.
   *
   * @param now the monotonic clock, in milliseconds; never less than at the call before.
   * @returns what is to be done; with `failure` set when the peer has ended by itself.
   */
  handle(events: readonly PeerEvent[], now: number): PeerEffects {
    const effects = createPeerEffects();
    let position = 0;
    try {
      for (; position < events.length; position++) {
        if (this.#stopped) this.#rejectLate(events[position], effects);
        else this.#take(events[position], now, effects);
      }
      if (!this.#stopped) this.#act(effects);
    } catch (error) {
      this.#fail(error, events.slice(position + 1), effects);
    }
    return effects;
  }

  /** What follows from the events: proposals and reads go out, and what the core says is carried out. */
  #act(effects: PeerEffects): void {
    this.#refresh();
    // The snapshot that a replica without a state gets might hold its commands, and not their results.
    if (this.lastApplied > 0) this.#handOutProposals();
    this.#output.takeReady(effects);
    this.#refresh();
    this.#beginReads(effects);
    this.#changes.settleRejected(effects);
    effects.apply = this.#applies.next((change) => {
      this.#news.tellAll(effects.messages);
      return this.#core.applyConfChange(change);
    });
    this.#reads.settleApplied(this.lastApplied, effects);
    this.#counters.messagesSent += effects.messages.length + effects.snapshots.length;
    effects.leaderState = this.#leaderNews();
  }

  /** Leader, role and term when one of them has changed. */
  #leaderNews(): LeaderState | undefined {
    const before = this.#reported;
    const { leader, state: role, term } = this;
    if (leader === before?.leaderPeerId && role === before.role && term === before.term) {
      return undefined;
    }
    return this.#reported = { leaderPeerId: leader, role, term };
  }

  /** Proposes what waits, as far as it can go out now. */
  #handOutProposals(): void {
    if (!this.#proposals.hasWaiting) return;
    const { leader } = this;
    const isHandedOver = this.#basic.leadTransferee !== NO_PEER;
    if (leader === NO_PEER || isHandedOver || this.#isSilent()) return;
    try {
      this.#proposals.handOut(this.term, (entries) => this.#core.proposeBatch(entries));
    } catch (error) {
      if (!(error instanceof ProposalDroppedError)) throw error;
      this.#logger.debug(`${this.#name} proposals wait: ${error.reason}`);
    }
  }

  /** Reads begin after what has arrived has confirmed others, which makes room for them at once. */
  #beginReads(effects: PeerEffects): void {
    if (this.leader !== NO_PEER) {
      const confirms = this.#input.hasAnsweredLeader;
      const readIndex = (context: Uint8Array) => this.#core.readIndex(context, confirms);
      this.#reads.beginRound(this.leader, this.term, readIndex);
    }
    this.#output.takeReady(effects);
    this.#refresh();
  }

  /**
   * What a snapshot stands for that holds what the state machine has applied up to `index`, which must
   * have been handed to it; undefined while that cannot be said: nothing is applied, a configuration
   * change is on its way into the state machine, or a snapshot is being installed.
   */
  snapshotMetadata(index: number): SnapshotMetadata | undefined {
    if (index === 0 || this.#output.installsSnapshot || index < this.#applies.confStateIndex) {
      return undefined;
    }
    return describeSnapshot(this.#storage, index, this.#core.status().confState, this.members);
  }

  /** The members as the log has recorded them; another object whenever they have changed. */
  get members(): MemberList {
    return this.#applies.members;
  }

  /** What the log has recorded of a member. */
  recordOf(peerId: PeerId): MemberRecord | undefined {
    return this.members.records.find((record) => record.peerId === peerId);
  }

  /** Whether this leader has heard from a follower within so many election timeouts. */
  isAlive(peerId: PeerId, timeouts = 1): boolean {
    return this.#activity.isAlive(peerId, timeouts);
  }

  /** The voter that can best take over from this leader; 0 when there is none, or it does not lead. */
  get successor(): PeerId {
    return mostAdvancedVoter(this.id, this.progress, (id) => this.isAlive(id));
  }

  /** Whether an id belonged to a member that was removed. */
  isRemoved(peerId: PeerId): boolean {
    return this.members.removed.includes(peerId);
  }

  /** Whether a removed member has no say any more: one that is replaced votes until that is done. */
  hasLeft(peerId: PeerId): boolean {
    return this.isRemoved(peerId) &&
      !this.#core.status().confState.votersOutgoing.includes(peerId);
  }

  /** The progress of its followers on the leader. */
  get progress(): PeerStatus["progress"] {
    return this.#core.status().progress;
  }

  /** A full picture of the peer. */
  status(): PeerStatus {
    return {
      regionId: this.regionId,
      peerId: this.id,
      nodeId: this.nodeId,
      ...describeCore(this.#core.status(), this.#nodeOf),
      lastApplied: this.lastApplied,
      pendingProposals: this.#proposals.count,
      pendingProposalBytes: this.#proposals.bytes,
      pendingReads: this.#reads.count,
      pendingAppends: this.#appends.count,
      diskHangs: this.#disk.hangs,
      problem: this.#lostLog.problem,
      counters: { ...this.#counters },
    };
  }

  #refresh(): void {
    this.#basic = this.#core.basicStatus();
  }

  #take(event: PeerEvent, now: number, effects: PeerEffects): void {
    switch (event.type) {
      case "proposals":
        for (const proposal of event.proposals) this.#proposals.add(proposal, effects);
        return;
      case "proposals-unsent":
        return this.#proposals.takeBack(event.entries);
      case "reads":
        for (const read of event.reads) this.#reads.add(read, effects);
        return;
      case "cancel": {
        const { request, reason } = event;
        return request instanceof ProposalRequest
          ? this.#proposals.cancel(request, reason, effects)
          : this.#reads.cancel(request, reason, effects);
      }
      case "change-members":
        return this.#changes.add(event.request, effects);
      case "tick":
        return this.#tick(now, effects);
      case "messages":
        for (const message of event.messages) {
          if (!this.lacksState || this.#stateRequest.admits(message)) {
            this.#input.receive(message, effects);
          }
        }
        return;
      case "appended":
        return this.#appended(event.id, effects);
      case "snapshot-received":
        return this.#input.receiveSnapshot(event.message, effects);
      case "applied":
        this.#applies.pace(event.heldMs ?? 0);
        return this.#applied(event.results, effects);
      case "configuration-saved":
        return this.#applies.configurationSaved();
      case "unreachable":
        return this.#core.reportUnreachable(event.peerId);
      case "snapshot-sent":
        return this.#core.reportSnapshot(event.peerId, event.ok ? "finish" : "failure");
      case "transfer-leader":
        return this.#core.transferLeader(event.to);
      case "session-clock":
        return this.#appendSessionClock(event.term, event.session);
      case "campaign":
        return this.lacksState ? undefined : this.#core.campaign();
      case "stop":
        return this.#stop(event.cause, effects);
    }
  }

  #tick(now: number, effects: PeerEffects): void {
    for (const waiting of [this.#proposals, this.#reads, this.#changes]) {
      waiting.expire(now, effects);
    }
    this.#reads.tick();
    const write = this.#appends.tick();
    if (write !== undefined) effects.appends.push(write);
    this.#watchDisk();
    this.#activity.tick(this.progress);
    if (this.#disk.hangs) return;
    for (const message of this.#lostLog.tick()) this.#input.step(message, effects);
    if (this.lacksState) return this.#stateRequest.tick(this.#core);
    this.#core.tick();
  }

  #watchDisk(): void {
    if (this.#disk.observe(this.#appends.oldestTicks) !== "hangs") return;
    this.#counters.diskHangs++;
    const { successor } = this;
    if (successor !== NO_PEER) this.#core.transferLeader(successor);
  }

  /** Why a snapshot that another member offers to stream must not come; undefined when it may. */
  rejectionOf(message: Message): RaftError | undefined {
    return this.#input.rejectionOf(message);
  }

  #isSilent(): boolean {
    return this.#disk.hangs && this.#core.basicStatus().softState.role === "leader";
  }

  /** That time does not pass when nobody takes proposals now. */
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
    this.#output.appended(id, () => this.#proposals.forgetCertainty(), effects);
    if (this.#disk.hangs) this.#watchDisk();
  }

  #applied(commandResults: readonly unknown[], effects: PeerEffects): void {
    const { batch, entries, results, responses } = this.#applies.applied(commandResults);
    effects.appliedBatch = batch;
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
    for (const waiting of [this.#proposals, this.#reads, this.#changes]) {
      waiting.stop(cause, effects);
    }
  }

  /** Rejects what is asked for after the end. */
  #rejectLate(event: PeerEvent, effects: PeerEffects): void {
    if (event.type === "change-members") {
      const error = new StoppedError(false);
      effects.rejected.push({ request: event.request, error });
    } else if (event.type === "proposals" || event.type === "reads") {
      this.#take(event, 0, effects);
      this.#stop(undefined, effects);
    }
  }

  /** Ends the peer because of an error. */
  #fail(error: unknown, rest: readonly PeerEvent[], effects: PeerEffects): void {
    const failure = error instanceof RaftError
      ? error
      : new InternalError(`an unexpected error in ${this.#name} ${error}`, { cause: error });
    this.#logger.error(`${this.#name} ends: ${failure.message}`);
    turnIntoFailure(effects, failure);
    this.#stop(failure, effects);
    for (const event of rest) this.#rejectLate(event, effects);
  }

  get #name(): string {
    return `region ${this.regionId} peer ${this.id}:`;
  }
}
