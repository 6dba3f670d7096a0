/**
 * What reaches a peer's core from outside. What other peers send is checked first; what is refused is
 * counted and reported, and changes nothing. Rejected are, besides what the core refuses itself:
 *
 * - forwarded proposals that could be applied twice, or use the id of a removed member again,
 * - snapshots without their state, which comes by a call of its own,
 * - responses that the core would take for its own: without a term, or in its own name, by which it
 *   acknowledges to itself what is durable,
 * - all that would give a say to a voter that lost its data. Whoever joins begins as a learner, so a
 *   replica without a log that is asked for its vote, or offered a snapshot in which it votes, was a
 *   voter before and has forgotten what it voted and acknowledged. Its voice could elect a second leader
 *   in one term, or commit what nobody else holds (thesis §11.7.2).
 *
 * @module
 */

import {
  ConfChangeError,
  createMessage,
  decodeConfChange,
  type MemberList,
  type Message,
  type MessageType,
  type PeerId,
  type RaftError,
  type RaftLogEntry,
  type RawNode,
  toConfChangeV2,
} from "../../raft/mod.ts";
import { MessageRejectedError } from "../contract/errors.ts";
import type { CommitNews } from "./commit_notifier.ts";
import type { PeerEffects } from "../contract/events.ts";
import { ForwardedProposals } from "./forwarded_proposals.ts";
import type { LostLogWatch } from "./log_loss.ts";
import { reusedId } from "../common/member_list.ts";
import type { PeerStorage } from "../contract/peer_options.ts";
import type { PeerCounters } from "../contract/status.ts";

/** Kinds whose sender always has a term; a refused pre-vote may come from a peer that has seen none. */
const IN_A_TERM: ReadonlySet<MessageType> = new Set<MessageType>([
  "append-response",
  "heartbeat-response",
  "vote-response",
  "timeout-now",
]);

/** Kinds by which a peer answers itself as well. */
const TO_ITSELF: ReadonlySet<MessageType> = new Set<MessageType>([
  "append-response",
  "vote-response",
  "pre-vote-response",
]);

/** What a `CoreInput` is made of. */
export interface CoreInputParts {
  readonly id: PeerId;
  readonly core: RawNode;
  readonly storage: Pick<PeerStorage, "lastIndex">;
  /** The members as the log has recorded them. */
  readonly members: () => MemberList;
  readonly counters: PeerCounters;
  readonly lostLog: LostLogWatch;
  readonly news: CommitNews;
}

/** The incoming side of a peer's core. */
export class CoreInput {
  readonly #parts: CoreInputParts;
  readonly #forwarded = new ForwardedProposals();
  #hasLog: boolean;
  /** The term of the last heartbeat that this replica has answered. */
  #answeredTerm = 0;

  constructor(parts: CoreInputParts) {
    this.#parts = parts;
    this.#hasLog = parts.storage.lastIndex() > 0;
  }

  /**
   * Whether it has answered a heartbeat of this term, so that its word confirms the leader. Without a log, or
   * with a part of it lost, it does not answer in full.
   */
  get hasAnsweredLeader(): boolean {
    return this.#answeredTerm === this.#parts.core.basicStatus().hardState.currentTerm;
  }

  /** Takes a message of another peer. */
  receive(message: Message, effects: PeerEffects): void {
    const { core, counters, lostLog, news } = this.#parts;
    counters.messagesReceived++;
    if (!lostLog.admits(message, () => core.status())) return;
    const refusal = this.rejectionOf(message) ?? this.#rejectionOfForged(message);
    if (refusal !== undefined) return this.refuse(refusal, effects);
    if (message.type === "propose") return this.#receiveProposals(message, effects);
    news.heard(message, effects.messages);
    // The response of a replica without a log must not confirm a leader to those who read.
    const isSilenced = !this.#hasLog && message.type === "heartbeat";
    this.step(isSilenced ? createMessage({ ...message, context: undefined }) : message, effects);
  }

  /** Takes the message of a snapshot whose state has arrived whole. */
  receiveSnapshot(message: Message, effects: PeerEffects): void {
    this.#parts.counters.messagesReceived++;
    this.step(message, effects);
  }

  /**
   * Why this replica must not take part in what a message asks for, as it has lost its data; undefined
   * when it may. Asked about snapshots before their state is sent, too.
   */
  rejectionOf({ type, snapshot }: Message): RaftError | undefined {
    if (this.#hasLog) return undefined;
    const { id, storage } = this.#parts;
    this.#hasLog = storage.lastIndex() > 0;
    if (this.#hasLog) return undefined;
    if (type === "vote" || type === "pre-vote") {
      return lostVoterError(id, "it is asked for its vote");
    }
    const confState = snapshot?.metadata.confState;
    const votes = confState?.voters.includes(id) || confState?.votersOutgoing.includes(id);
    return votes ? lostVoterError(id, "a snapshot has it as a voter") : undefined;
  }

  /** Gives a message to the core, whoever it comes from. */
  step(message: Message, effects: PeerEffects): void {
    const { core, storage, lostLog } = this.#parts;
    const error = core.step(message);
    if (error === undefined) {
      if (message.type === "heartbeat" && this.#hasLog) this.#answeredTerm = message.term;
      return;
    }
    if (message.type !== "heartbeat" || message.commit <= storage.lastIndex()) {
      return this.refuse(error, effects);
    }
    // A leader lets a follower commit only what that has acknowledged.
    this.#answeredTerm = 0;
    lostLog.lost(message.term, effects);
    // It follows all the same, but commits nothing, and confirms no leader to those who read.
    core.step(createMessage({ ...message, commit: 0, context: undefined }));
  }

  /** Counts and reports what was refused. */
  refuse(error: RaftError, effects: PeerEffects): void {
    this.#parts.counters.messagesRejected++;
    effects.refused.push(error);
  }

  #rejectionOfForged({ type, from, term }: Message): RaftError | undefined {
    if (from === this.#parts.id && TO_ITSELF.has(type)) {
      return new MessageRejectedError("OWN_NAME", `a ${type} in its own name`);
    }
    if (term === 0 && IN_A_TERM.has(type)) {
      return new MessageRejectedError("TERM_MISSING", `${type} from ${from} has no term`);
    }
    if (type !== "snapshot") return undefined;
    const text = "a snapshot came as a message, without its state";
    return new MessageRejectedError("SNAPSHOT_UNSUPPORTED", text);
  }

  /** Takes what of a forwarded proposal may be appended, as of the state right now. */
  #receiveProposals(message: Message, effects: PeerEffects): void {
    const { softState, hardState } = this.#parts.core.basicStatus();
    if (softState.role !== "leader") {
      const text = "a forwarded proposal came to a member that does not lead";
      return this.refuse(new MessageRejectedError("NOT_LEADING", text), effects);
    }
    const members = this.#parts.members();
    const reused = message.entries.map((entry) => reusedBy(entry, members)).find(Boolean);
    if (reused !== undefined) {
      const text = `a change would use the id ${reused} of a removed member again`;
      return this.refuse(new MessageRejectedError("PEER_ID_USED", text), effects);
    }
    const fresh = this.#forwarded.filter(message, hardState.currentTerm);
    if (fresh !== message) {
      const text = "a forwarded proposal was repeated, or meant for another term";
      this.refuse(new MessageRejectedError("STALE_PROPOSAL", text), effects);
    }
    if (fresh !== undefined) this.step(fresh, effects);
  }
}

/** The id of a removed member that an entry would use again. */
function reusedBy(entry: RaftLogEntry, members: MemberList): PeerId | undefined {
  if (entry.type === "normal") return undefined;
  try {
    return reusedId(members, toConfChangeV2(decodeConfChange(entry.type, entry.command)));
  } catch (error) {
    // The core refuses what is malformed.
    if (error instanceof ConfChangeError) return undefined;
    throw error;
  }
}

/** What is said of a voter that lost its data. @param how how that was found out. */
export function lostVoterError(peerId: PeerId, how: string): MessageRejectedError {
  const text = `peer ${peerId} has no log, and ${how}: it was a voter and has lost its data, so ` +
    "it takes no part; remove it from its region, and add a new member with an id never used";
  return new MessageRejectedError("VOTER_WITHOUT_LOG", text);
}
