/**
 * Replica state and the primitives shared by all roles: sending messages, appending entries and
 * resetting for a term. The protocol rules in `roles/` operate on this state.
 *
 * @module
 */

import { checkConfig, type CheckedConfig, type Config } from "./config.ts";
import { RaftInvariantError } from "./errors.ts";
import { type EventName, messageEventName } from "./events.ts";
import { RaftLog } from "./log/raft_log.ts";
import type { Membership } from "./membership/changer.ts";
import { restoreMembership } from "./membership/restore.ts";
import { ReadOnly } from "./read_only.ts";
import type { ReplicationState } from "./replication/replication_state.ts";
import { Tracker } from "./replication/tracker.ts";
import { commandsSize } from "./size.ts";
import {
  type ConfChangeSingle,
  createMessage,
  type HardState,
  isEmptyHardState,
  type Message,
  NO_PEER,
  type PeerId,
  type RaftLogEntry,
  type ReadState,
  type Role,
} from "./types.ts";

/** The largest valid term. A replica at this term no longer campaigns. */
export const TERM_MAX = Number.MAX_SAFE_INTEGER - 1;

/** The largest index an entry may have. */
export const INDEX_MAX = Number.MAX_SAFE_INTEGER - 1;

type Writable<T> = { -readonly [K in keyof T]: T[K] };

/** Argument of `send`, which fills in the sender and, for most message types, the term. */
export type Outgoing = Partial<Omit<Message, "from">> & Pick<Message, "type" | "to">;

/** The Raft state of one replica (Raft figure 2). */
export class Raft {
  readonly id: PeerId;
  readonly config: CheckedConfig;
  readonly log: RaftLog;
  readonly tracker: Tracker;

  term = 0;
  vote: PeerId = NO_PEER;
  role: Role = "follower";
  leader: PeerId = NO_PEER;
  /** Election priority; see `Config.priority`. */
  priority: number;

  /** The peer that leadership is being transferred to (thesis §3.10), or none. */
  leadTransferee: PeerId = NO_PEER;
  /**
   * Upper bound on the index of the last unapplied configuration change. A new change is accepted
   * only after this index is applied (thesis §4.1: one change at a time).
   */
  pendingConfIndex = 0;
  /**
   * Leader only: command bytes appended in this term but not yet applied. May underestimate, but
   * never overestimates.
   */
  uncommittedSize = 0;
  /** Follower only: minimum index of the snapshot requested from the leader, or 0. */
  pendingRequestSnapshot = 0;

  /**
   * The configuration replaced by a snapshot that is not yet applied. Changes delivered to the host
   * before the snapshot arrived apply to this configuration.
   */
  replaced: Membership | undefined = undefined;

  /** Reads that wait for a quorum's confirmation. */
  readOnly: ReadOnly = new ReadOnly();
  /**
   * Reads received before the leader committed an entry in its term. If leadership is lost first,
   * they wait until this replica leads again, which is still linearizable.
   */
  postponedReads: Message[] = [];
  /** Reads that are confirmed, for the next Ready. */
  readStates: ReadState[] = [];

  /** Messages for the next Ready that can be sent immediately. */
  messages: Message[] = [];
  /**
   * Messages for the next Ready that must wait until the current unstable state is durable.
   * Includes self-addressed messages.
   */
  messagesAfterAppend: Message[] = [];

  /** Ticks since the last message from the leader or, on a leader, since the last quorum check. */
  electionElapsed = 0;
  /** On a leader: ticks since the last heartbeats. */
  heartbeatElapsed = 0;
  /** Election timeout in ticks, drawn from [electionTick, 2·electionTick) for each term. */
  randomizedElectionTimeout = 0;

  constructor(options: Config) {
    const config = checkConfig(options);
    this.config = config;
    this.id = config.id;
    this.priority = config.priority;
    this.log = new RaftLog(config.storage, config.maxCommittedSizePerReady);
    this.tracker = new Tracker(
      { countMax: config.maxInflightMessages, bytesMax: config.maxInflightBytes },
      config.groupCommit,
    );
    const { hardState, confState } = config.storage.initialState();
    const { confState: restored, progress } = restoreMembership(confState, this.newPeers());
    this.tracker.use(restored, progress);
    if (!isEmptyHardState(hardState)) this.#load(hardState);
    this.#loadApplied(config.applied);
    this.startTerm(this.term);
    this.emit("InitState");
  }

  /** Returns this replica's replication state, or undefined if it is not in the configuration. */
  self(): ReplicationState | undefined {
    return this.tracker.get(this.id);
  }

  hardState(): HardState {
    return { currentTerm: this.term, votedFor: this.vote, commitIndex: this.log.committed };
  }

  /** Returns the initial replication settings for added peers. */
  newPeers(): { lastIndex: number; limits: Tracker["limits"] } {
    return { lastIndex: this.log.lastIndex(), limits: this.tracker.limits };
  }

  /** Whether this replica can become leader: it is a voter and has no pending snapshot. */
  isPromotable(): boolean {
    const self = this.self();
    return self !== undefined && !self.isLearner && this.log.unstable.snapshot === undefined;
  }

  /**
   * Whether an entry of the current term is committed. Until then, a leader's commit index may be
   * stale (Raft §8).
   */
  hasCommittedInTerm(): boolean {
    return this.log.term(this.log.committed) === this.term;
  }

  /**
   * Resets volatile state for `term`, and the vote if the term changes. The caller sets the role.
   */
  startTerm(term: number): void {
    if (this.term !== term) {
      this.term = term;
      this.vote = NO_PEER;
    }
    this.leader = NO_PEER;
    this.electionElapsed = 0;
    this.heartbeatElapsed = 0;
    this.drawElectionTimeout();
    this.leadTransferee = NO_PEER;
    this.tracker.resetVotes();
    const lastIndex = this.log.lastIndex();
    for (const peer of this.tracker.peers) {
      peer.reset(lastIndex);
      if (peer.id === this.id) peer.matchIndex = lastIndex;
    }
    this.pendingConfIndex = 0;
    this.uncommittedSize = 0;
    this.readOnly = new ReadOnly();
  }

  /** Draws a new election timeout (Raft §5.2: randomized, so that votes are rarely split). */
  drawElectionTimeout(): void {
    const { electionTick, random } = this.config;
    const drawn = random(electionTick);
    if (!Number.isSafeInteger(drawn) || drawn < 0 || drawn >= electionTick) {
      throw new RaftInvariantError(
        `random(${electionTick}) must return an integer from 0 to ${electionTick - 1}: got ` +
          `${drawn}`,
      );
    }
    this.randomizedElectionTimeout = electionTick + drawn;
  }

  /**
   * Queues a message. Vote and append responses wait until the current unstable state is durable,
   * because a vote or entry that could be lost must not count toward a quorum (thesis §3.8).
   * Rejections also wait: they are rare, and this keeps the safety argument simple.
   */
  send(fields: Outgoing): void {
    const message = createMessage(fields) as Writable<Message>;
    message.from = this.id;
    const { type } = message;
    switch (type) {
      case "vote":
      case "pre-vote":
        message.priority = this.priority;
        break;
      case "vote-response":
      case "pre-vote-response":
        break;
      default:
        message.term = this.term;
    }
    if (this.#waitsForAppend(message)) {
      this.messagesAfterAppend.push(message);
    } else {
      if (message.to === this.id) {
        throw new RaftInvariantError(`replica attempted to send ${type} to itself`);
      }
      this.messages.push(message);
    }
    if (this.config.events !== undefined) this.emit(messageEventName("Send", type), message);
  }

  /**
   * Whether a message must wait for unstable state to become durable. This includes vote requests,
   * which imply the candidate's term and vote. With asynchronous writes the host delays those
   * instead.
   */
  #waitsForAppend(message: Message): boolean {
    const { type } = message;
    return type === "append-response" || type === "vote-response" ||
      type === "pre-vote-response" || (type === "vote" && !this.config.asyncStorageWrites);
  }

  /**
   * Forwards a request to the leader, preserving the original sender. Proposals and reads carry no
   * term, so a leader of any term may accept them.
   */
  forward(request: Message, leader: PeerId): void {
    const message = createMessage(request) as Writable<Message>;
    message.to = leader;
    if (request.from === NO_PEER) message.from = this.id;
    message.term = request.type === "transfer-leader" ? this.term : 0;
    this.messages.push(message);
    if (this.config.events !== undefined) {
      this.emit(messageEventName("Send", request.type), message);
    }
  }

  /**
   * Assigns indexes and the current term to entries, appends them to the leader's log, and queues a
   * self-acknowledgement for when they are durable. Returns false, appending nothing, if
   * `maxUncommittedSize` or `INDEX_MAX` would be exceeded. Empty commands are exempt from the size
   * limit, because a new leader's first entry and the entry that leaves a joint configuration must
   * not fail.
   */
  appendEntries(proposed: readonly RaftLogEntry[]): boolean {
    const size = commandsSize(proposed);
    const total = this.uncommittedSize + size;
    if (this.uncommittedSize > 0 && size > 0 && total > this.config.maxUncommittedSize) {
      return false;
    }
    const lastIndex = this.log.lastIndex();
    if (lastIndex + proposed.length > INDEX_MAX) return false;
    this.uncommittedSize = total;
    const entries: RaftLogEntry[] = [];
    for (let i = 0; i < proposed.length; i++) {
      const { type, command, context } = proposed[i];
      entries.push({ index: lastIndex + 1 + i, term: this.term, type, command, context });
      if (type === "normal") this.emit("Replicate");
    }
    this.log.append(entries);
    this.send({ type: "append-response", to: this.id, index: lastIndex + entries.length });
    return true;
  }

  /** Reports an event to the sink, if there is one. */
  emit(
    name: EventName,
    message?: Message,
    changes?: readonly ConfChangeSingle[],
  ): void {
    const { events } = this.config;
    if (events === undefined) return;
    const { voters, votersOutgoing } = this.tracker.confState;
    events({
      name,
      id: this.id,
      role: this.role,
      term: this.term,
      vote: this.vote,
      commit: this.log.committed,
      logLength: this.log.lastIndex(),
      configuration: [voters, votersOutgoing],
      message,
      changes,
    });
  }

  #load(state: HardState): void {
    if (state.commitIndex > this.log.lastIndex()) {
      throw new RaftInvariantError(
        `stored commit index ${state.commitIndex} is beyond the last index ` +
          `${this.log.lastIndex()}: the log was lost, truncated or replaced`,
      );
    }
    // A stored commit index below the first entry is just stale: only committed entries are
    // compacted.
    this.log.commitTo(state.commitIndex);
    this.term = state.currentTerm;
    this.vote = state.votedFor;
  }

  /** Applied entries are committed, even if the stored commit index lags behind them. */
  #loadApplied(applied: number): void {
    if (applied <= this.log.applied) return;
    if (applied > this.log.lastIndex()) {
      throw new RaftInvariantError(
        `applied index ${applied} is beyond the last index ${this.log.lastIndex()}: ` +
          "the log was lost, truncated or replaced",
      );
    }
    this.log.commitTo(applied);
    this.log.appliedTo(applied, 0);
  }
}
