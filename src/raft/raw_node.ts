/**
 * `RawNode`, the public API of the Raft core. It owns one replica's state and exchanges plain data
 * with the host. See `mod.ts` for usage.
 *
 * @module
 */

import type { Config } from "./config.ts";
import {
  LocalMessageError,
  MessageRejectedError,
  PeerNotFoundError,
  type RaftError,
  RaftInvariantError,
  SnapshotRequestDroppedError,
} from "./errors.ts";
import {
  encodeConfChange,
  encodeConfChangeV2,
  isConfChangeV2,
  toConfChangeV2,
} from "./membership/codec.ts";
import { checkMessage } from "./message_check.ts";
import { Raft, TERM_MAX } from "./raft.ts";
import type { Ready } from "./ready.ts";
import { advanceCommit } from "./roles/commit.ts";
import { defaultCampaign, startCampaign } from "./roles/election.ts";
import { forgetLeader, sendSnapshotRequest } from "./roles/follower.ts";
import { noteRejected, noteSnapshotSent, noteUnreachable } from "./roles/leader.ts";
import { becomeFollower } from "./roles/transitions.ts";
import { applyConfChange } from "./roles/conf_change.ts";
import { entriesSize } from "./size.ts";
import { type BasicStatus, basicStatus, type Status, status } from "./status.ts";
import { step } from "./step.ts";
import {
  needsAppend,
  type StableWrite,
  storageAppend,
  storageAppendResponse,
  storageApply,
  storageApplyResponse,
} from "./storage_messages.ts";
import { tick } from "./tick.ts";
import {
  APPEND_THREAD,
  APPLY_THREAD,
  type ConfChange,
  type ConfChangeV2,
  type ConfState,
  createEntry,
  createMessage,
  type HardState,
  type Message,
  type MessageType,
  NO_PEER,
  type PeerId,
  type RaftLogEntry,
  type ReadState,
  type SoftState,
} from "./types.ts";
import { checkInteger } from "./option_table.ts";

/** One proposed command. */
export interface Proposal {
  /** The payload of the entry. */
  readonly command: Uint8Array;
  /** Opaque bytes stored with the entry. See `RaftLogEntry.context`. */
  readonly context?: Uint8Array;
}

/** Local-only message types. `step` rejects them; the host calls `RawNode` methods instead. */
const LOCAL_TYPES: ReadonlySet<MessageType> = new Set<MessageType>([
  "hup",
  "beat",
  "unreachable",
  "snapshot-status",
  "check-quorum",
  "forget-leader",
]);

/** Message types exchanged only with the storage threads. */
const STORAGE_TYPES: ReadonlySet<MessageType> = new Set<MessageType>([
  "storage-append",
  "storage-append-response",
  "storage-apply",
  "storage-apply-response",
]);

/** Response types, whose sender must be a member. */
const RESPONSE_TYPES: ReadonlySet<MessageType> = new Set<MessageType>([
  "append-response",
  "vote-response",
  "heartbeat-response",
  "read-index-response",
  "pre-vote-response",
]);

/** `read-index` context that makes the request also count as a heartbeat acknowledgement. */
const CONFIRMS = Uint8Array.of(1);

const NO_READ_STATES: readonly ReadState[] = Object.freeze([]);
const NO_MESSAGES: readonly Message[] = Object.freeze([]);

/** A replica of one Raft group. Not reentrant: do not call it from its event sink or logger. */
export class RawNode {
  readonly #raft: Raft;
  readonly #async: boolean;
  #softState: SoftState;
  #hardState: HardState;
  /**
   * Messages that `advance` will step (synchronous writes). Undefined if no Ready is outstanding.
   */
  #onAdvance: Message[] | undefined = undefined;

  /**
   * Creates a replica from the state in storage.
   *
   * @throws ConfigError if an option is invalid.
   * @throws RaftInvariantError or ConfChangeError if the stored state is inconsistent.
   */
  constructor(config: Config) {
    this.#raft = new Raft(config);
    this.#async = this.#raft.config.asyncStorageWrites;
    this.#softState = { leader: this.#raft.leader, role: this.#raft.role };
    this.#hardState = this.#raft.hardState();
  }

  /** This replica's id. */
  get id(): PeerId {
    return this.#raft.id;
  }

  /** Advances the logical clock by one tick. Call at a fixed interval. */
  tick(): void {
    tick(this.#raft);
  }

  /** Starts an election, unless this replica is already the leader or is ineligible. */
  campaign(): void {
    startCampaign(this.#raft, defaultCampaign(this.#raft));
  }

  /**
   * Proposes a command. If it commits, it appears in `Ready.committedEntries`; it may also be lost
   * without notice.
   *
   * @param context Opaque bytes stored with the entry.
   * @throws ProposalDroppedError if the proposal is not accepted.
   */
  propose(command: Uint8Array, context?: Uint8Array): void {
    this.#propose([createEntry({ command, context })]);
  }

  /**
   * Proposes several commands in one message. Either all are appended or none.
   *
   * @throws ProposalDroppedError if the batch is not accepted.
   * @throws MessageRejectedError if the batch is empty.
   */
  proposeBatch(proposals: readonly Proposal[]): void {
    this.#propose(proposals.map(({ command, context }) => createEntry({ command, context })));
  }

  /**
   * Proposes a configuration change. The leader replaces an invalid change with an empty entry.
   * Call {@linkcode applyConfChange} when applying the committed change.
   *
   * @throws ProposalDroppedError if the proposal is not accepted.
   * @throws ConfChangeError if the change cannot be encoded.
   */
  proposeConfChange(change: ConfChange | ConfChangeV2): void {
    const entry = isConfChangeV2(change)
      ? createEntry({ type: "conf-change-v2", command: encodeConfChangeV2(change) })
      : createEntry({ type: "conf-change", command: encodeConfChange(change) });
    this.#propose([entry]);
  }

  /**
   * Applies a committed configuration change and returns the configuration to persist. Call this
   * for every such entry, unless the application cancels the change identically on all replicas.
   *
   * @throws ConfChangeError if the change is invalid. The configuration is left unchanged.
   */
  applyConfChange(change: ConfChange | ConfChangeV2): ConfState {
    return applyConfChange(this.#raft, toConfChangeV2(change));
  }

  /**
   * Handles a message from a peer or a response from a storage thread. Invalid or dropped messages
   * return an error instead of throwing.
   *
   * @returns undefined, or PeerNotFoundError, LocalMessageError, MessageRejectedError,
   * ProposalDroppedError or ConfChangeError.
   * @throws RaftInvariantError on a bug in the core, or if storage broke its contract.
   */
  step(message: Message): RaftError | undefined {
    const { type, from } = message;
    const fromStorage = from === APPEND_THREAD || from === APPLY_THREAD;
    if (LOCAL_TYPES.has(type) || STORAGE_TYPES.has(type) !== fromStorage) {
      return new LocalMessageError();
    }
    if (RESPONSE_TYPES.has(type) && !this.#mayRespond(type, from)) {
      return new PeerNotFoundError();
    }
    return checkMessage(this.#raft, message) ?? step(this.#raft, message);
  }

  /**
   * Becomes a follower in `term`, if that is higher than the current term.
   * @internal
   */
  advanceTerm(term: number): void {
    if (term > this.#raft.term && term <= TERM_MAX) becomeFollower(this.#raft, term, NO_PEER);
  }

  /**
   * Makes a leader a follower in the same term, as a failed quorum check does.
   * @internal
   */
  stepDown(): void {
    if (this.#raft.role === "leader") becomeFollower(this.#raft, this.#raft.term, NO_PEER);
  }

  /** Whether there is work for the host. */
  hasReady(): boolean {
    const raft = this.#raft;
    return raft.messages.length > 0 || raft.messagesAfterAppend.length > 0 ||
      raft.log.unstable.hasNextEntries() || raft.log.hasNextCommitted(!this.#async) ||
      raft.readStates.length > 0 || raft.log.unstable.nextSnapshot() !== undefined ||
      raft.role !== this.#softState.role || raft.leader !== this.#softState.leader ||
      !this.#isHardStateSaved();
  }

  /**
   * Returns the pending work. With synchronous storage writes, process it and call {@linkcode
   * advance} before the next call.
   *
   * @throws RaftInvariantError if `advance` was not called for the previous Ready.
   */
  ready(): Ready {
    if (this.#onAdvance !== undefined) {
      throw new RaftInvariantError("two accepted Ready structs without a call to advance");
    }
    const raft = this.#raft;
    const write: StableWrite = {
      entries: raft.log.unstable.nextEntries(),
      hardState: this.#isHardStateSaved() ? undefined : raft.hardState(),
      snapshot: raft.log.unstable.nextSnapshot(),
    };
    const committedEntries = raft.log.nextCommitted(!this.#async);
    const ready: Ready = {
      softState: this.#takeSoftState(),
      hardState: write.hardState,
      readStates: raft.readStates.length > 0 ? raft.readStates : NO_READ_STATES,
      entries: write.entries,
      snapshot: write.snapshot,
      committedEntries,
      messages: this.#async ? this.#messagesWithStorage(write, committedEntries) : raft.messages,
      messagesAfterAppend: this.#async
        ? NO_MESSAGES
        : raft.messagesAfterAppend.filter((message) => message.to !== raft.id),
      mustSync: write.entries.length > 0 || raft.term !== this.#hardState.currentTerm ||
        raft.vote !== this.#hardState.votedFor,
    };
    if (!this.#async) this.#onAdvance = this.#stepsOnAdvance(write, committedEntries);
    this.#accept(write, committedEntries);
    return ready;
  }

  /**
   * Reports that the last Ready is persisted and applied. Synchronous storage writes only.
   *
   * @throws RaftInvariantError if no Ready is outstanding, or writes are asynchronous.
   */
  advance(): void {
    const messages = this.#onAdvance;
    if (messages === undefined) {
      throw new RaftInvariantError(
        this.#async
          ? "advance must not be called with asynchronous storage writes"
          : "advance was called without an outstanding Ready",
      );
    }
    this.#onAdvance = undefined;
    for (const message of messages) step(this.#raft, message);
  }

  /**
   * Requests a linearizable read. When `context` appears in `Ready.readStates`, wait until its
   * index is applied, then read. The request may be dropped silently if there is no leader or the
   * leader changes, so retry after a timeout.
   *
   * @param context Unique request ID. Never reuse an ID, even across restarts: a delayed response
   * would give the later read a stale index.
   * @param confirms Whether a follower's request also counts as its heartbeat acknowledgement,
   * which saves the heartbeat round with three voters. Must be false on a replica that lost its
   * data, which may have forgotten a newer leader. Defaults to false.
   */
  readIndex(context: Uint8Array, confirms = false): void {
    const entries = [createEntry({ command: context })];
    const message = {
      type: "read-index",
      entries,
      context: confirms ? CONFIRMS : undefined,
    } as const;
    step(this.#raft, createMessage(message));
  }

  /**
   * Transfers leadership to `to` (thesis §3.10). Ignored if `to` is not a voter or there is no
   * leader.
   */
  transferLeader(to: PeerId): void {
    if (to === NO_PEER) return;
    step(this.#raft, createMessage({ type: "transfer-leader", from: to }));
  }

  /**
   * Makes a follower forget its leader, so it can grant votes before its election timeout. Ignored
   * on non-followers and with lease-based reads.
   */
  forgetLeader(): void {
    forgetLeader(this.#raft);
  }

  /** Reports that messages to a peer were lost. */
  reportUnreachable(peer: PeerId): void {
    noteUnreachable(this.#raft, peer);
  }

  /**
   * Reports that a peer rejected the append after `index`. If that is its match index, its
   * uncommitted entries stop counting and are sent again. A stale report costs only that transfer.
   * @internal
   */
  reportRejected(peer: PeerId, index: number): void {
    noteRejected(this.#raft, peer, index);
  }

  /**
   * Reports the outcome of sending a snapshot. Required: replication to the peer stays paused until
   * then.
   */
  reportSnapshot(peer: PeerId, outcome: "finish" | "failure"): void {
    noteSnapshotSent(this.#raft, peer, outcome === "finish");
  }

  /**
   * Requests a snapshot from the leader although the log is intact, to replace a corrupt state
   * machine (as in tikv/raft-rs). Appends are rejected until the snapshot arrives. Withdraw the
   * request if commits stall: when the quorum needs this replica, the leader may never have a
   * recent enough snapshot.
   *
   * @throws SnapshotRequestDroppedError if this replica is the leader, has no leader, has a pending
   * snapshot, or has no entry of the current term.
   */
  requestSnapshot(): void {
    const raft = this.#raft;
    const reason = raft.role === "leader"
      ? "this replica is the leader"
      : raft.leader === NO_PEER
      ? "no leader is known"
      : raft.log.unstable.snapshot !== undefined || raft.pendingRequestSnapshot !== 0
      ? "a snapshot is already pending"
      : raft.log.lastTerm() !== raft.term
      ? "no entry of the current term has arrived"
      : undefined;
    if (reason !== undefined) throw new SnapshotRequestDroppedError(reason);
    raft.pendingRequestSnapshot = raft.log.lastIndex();
    sendSnapshotRequest(raft);
  }

  /** Cancels any pending snapshot request, so that appends are accepted again. */
  withdrawSnapshotRequest(): void {
    this.#raft.pendingRequestSnapshot = 0;
  }

  /**
   * Assigns peers to commit groups (see `Config.groupCommit`), skipping unknown peers. Assignments
   * are not persisted: repeat them after a restart or snapshot installation.
   *
   * @throws ConfigError if a group is not a positive integer.
   */
  assignCommitGroups(groups: readonly (readonly [peer: PeerId, group: number])[]): void {
    for (const [peer, group] of groups) checkInteger(`the group of peer ${peer}`, group, 1);
    for (const [peer, group] of groups) {
      const state = this.#raft.tracker.get(peer);
      if (state !== undefined) state.commitGroup = group;
    }
    if (this.#raft.role === "leader" && this.#raft.tracker.groupCommit) advanceCommit(this.#raft);
  }

  /** Changes the election priority; see `Config.priority`. */
  setPriority(priority: number): void {
    checkInteger("priority", priority, -Number.MAX_SAFE_INTEGER);
    this.#raft.priority = priority;
  }

  /** Fixes the election timeout of the current term, in ticks; for tests and simulation. */
  setRandomizedElectionTimeout(ticks: number): void {
    this.#raft.randomizedElectionTimeout = ticks;
  }

  /**
   * Returns the retained log entries from `index` on, committed or not, within `bytesMax` but at
   * least one if any exists. They must not be modified.
   */
  logEntries(index: number, bytesMax: number): readonly RaftLogEntry[] {
    const { log } = this.#raft;
    return log.entries(Math.max(index, log.firstIndex()), bytesMax);
  }

  /** Returns the role, term and log indexes. Cheaper than `status`. */
  basicStatus(): BasicStatus {
    return basicStatus(this.#raft);
  }

  /** Returns the full status, including the leader's progress for each peer. */
  status(): Status {
    return status(this.#raft);
  }

  /** Accepts responses from members, and read responses from a removed leader that still leads. */
  #mayRespond(type: MessageType, from: PeerId): boolean {
    const { leader, tracker } = this.#raft;
    return tracker.get(from) !== undefined ||
      (type === "read-index-response" && from !== NO_PEER && from === leader);
  }

  #propose(entries: readonly RaftLogEntry[]): void {
    if (entries.length === 0) throw new MessageRejectedError("a proposal needs an entry");
    const message = createMessage({ type: "propose", from: this.id, entries });
    const rejection = step(this.#raft, message);
    if (rejection !== undefined) throw rejection;
  }

  #isHardStateSaved(): boolean {
    const raft = this.#raft;
    const saved = this.#hardState;
    return raft.term === saved.currentTerm && raft.vote === saved.votedFor &&
      raft.log.committed === saved.commitIndex;
  }

  #takeSoftState(): SoftState | undefined {
    const { leader, role } = this.#raft;
    if (leader === this.#softState.leader && role === this.#softState.role) return undefined;
    this.#softState = { leader, role };
    return this.#softState;
  }

  #messagesWithStorage(write: StableWrite, committed: readonly RaftLogEntry[]): Message[] {
    const raft = this.#raft;
    const { messages } = raft;
    if (needsAppend(raft, write)) messages.push(storageAppend(raft, write));
    if (committed.length > 0) messages.push(storageApply(raft, committed));
    return messages;
  }

  #stepsOnAdvance(write: StableWrite, committed: readonly RaftLogEntry[]): Message[] {
    const raft = this.#raft;
    const messages = raft.messagesAfterAppend.filter((message) => message.to === raft.id);
    const stored = storageAppendResponse(raft, write);
    if (stored !== undefined) messages.push(stored);
    if (committed.length > 0) messages.push(storageApplyResponse(raft, committed));
    return messages;
  }

  #accept(write: StableWrite, committedEntries: readonly RaftLogEntry[]): void {
    const raft = this.#raft;
    if (write.hardState !== undefined) this.#hardState = write.hardState;
    raft.readStates = [];
    raft.messages = [];
    raft.messagesAfterAppend = [];
    raft.log.unstable.acceptInProgress();
    const last = committedEntries.at(-1);
    if (last !== undefined) {
      raft.log.acceptApplying(last.index, entriesSize(committedEntries), !this.#async);
    }
    raft.emit("Ready");
  }
}
