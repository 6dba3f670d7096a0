/**
 * Validates incoming messages before they reach the Raft core. Rejected messages are counted and
 * reported, and change no state. In addition to the core's own checks, this module rejects:
 *
 * - Forwarded proposals that could be applied twice, would stop the members that apply them, or
 *   would reuse a removed member's ID.
 * - Snapshot messages that did not arrive with their data on a snapshot stream.
 * - Responses with no term or with the receiver as sender, which the core would mistake for its own
 *   storage acknowledgements.
 * - Whatever the `LostStateGuard` refuses.
 *
 * @module
 */

import {
  ConfChangeError,
  createMessage,
  decodeConfChange,
  type Message,
  type MessageType,
  NO_PEER,
  type PeerId,
  type RaftError,
  type RaftLogEntry,
  toConfChangeV2,
} from "../../raft/mod.ts";
import type { MemberList } from "../../base/members.ts";
import { EnvelopeError, PeerMessageError } from "../contract/errors.ts";
import type { PeerEffects } from "../contract/events.ts";
import { ForwardedProposals } from "./forwarded_proposals.ts";
import type { CommittedHistory } from "../lost_state/history.ts";
import type { LostStateGuard } from "../lost_state/guard.ts";
import { sessionPartOf, setTime } from "../common/envelope.ts";
import { decodeSessionEntry } from "../sessions/operation.ts";
import { reusedId } from "../common/member_list.ts";
import type { PeerContext } from "./context.ts";
import type { LeadershipPolicy } from "./leadership/policy.ts";

/** Message types that must carry a term. A pre-vote rejection may come from a peer at term 0. */
const REQUIRES_TERM: ReadonlySet<MessageType> = new Set<MessageType>([
  "append-response",
  "heartbeat-response",
  "vote-response",
  "timeout-now",
]);

/** Response types that a peer also sends to itself. */
const SELF_ADDRESSED: ReadonlySet<MessageType> = new Set<MessageType>([
  "append-response",
  "vote-response",
  "pre-vote-response",
]);

/** Dependencies of a `CoreInput`. */
interface CoreInputDeps extends PeerContext {
  readonly guard: LostStateGuard;
  readonly leadership: LeadershipPolicy;
  readonly history: CommittedHistory;
}

/** Validates incoming messages and passes them to the Raft core. */
export class CoreInput {
  readonly #deps: CoreInputDeps;
  readonly #forwarded = new ForwardedProposals();
  /** Term of the last heartbeat that this replica acknowledged. */
  #acknowledgedTerm = 0;

  constructor(deps: CoreInputDeps) {
    this.#deps = deps;
  }

  /**
   * Whether this replica acknowledged a heartbeat in the current term, and so can count toward a
   * ReadIndex quorum. False if its log is empty or has lost entries.
   */
  get hasAcknowledgedLeader(): boolean {
    return this.#deps.guard.confirmsReads &&
      this.#acknowledgedTerm === this.#deps.core.basicStatus().hardState.currentTerm;
  }

  /** Handles a message from another peer. */
  receive(message: Message, effects: PeerEffects): void {
    const { counters, guard } = this.#deps;
    counters.messagesReceived++;
    const rejection = guard.rejectionOf(message) ?? this.#rejectionOfForged(message);
    if (rejection !== undefined) return this.#reject(rejection, effects);
    if (message.type === "propose") return this.#receiveProposals(message, effects);
    for (const admitted of guard.receive(message, effects)) this.step(admitted, effects);
  }

  /** Handles a snapshot message once its data has fully arrived. */
  receiveSnapshot(message: Message, effects: PeerEffects): void {
    this.#deps.counters.messagesReceived++;
    if (!this.#deps.guard.isSuperseded) this.step(message, effects);
  }

  /**
   * Passes a local or already validated message to the Raft core.
   *
   * @throws BootstrapError `HISTORY_CONFLICT` if it contradicts a committed entry.
   */
  step(message: Message, effects: PeerEffects): void {
    const { core, storage, guard, history } = this.#deps;
    const conflict = history.conflictWith(message);
    const error = core.step(message);
    if (error === undefined) {
      // A conflict stops the node. Throw only after the core has accepted the message, or a
      // malformed one could stop a healthy member. The core's response is never sent.
      if (conflict !== undefined) throw conflict;
      if (message.type === "heartbeat" && guard.confirmsReads) {
        this.#acknowledgedTerm = message.term;
      }
      return;
    }
    if (message.type !== "heartbeat" || message.commit <= storage.lastIndex()) {
      return this.#reject(error, effects);
    }
    // A heartbeat's commit index never exceeds what the follower acknowledged, so this log has lost
    // entries.
    guard.fallBehind(message.term, effects);
  }

  /** Counts and reports a rejected message. */
  #reject(error: RaftError, effects: PeerEffects): void {
    this.#deps.counters.messagesRejected++;
    effects.messageErrors.push(error);
  }

  #rejectionOfForged({ type, from, term }: Message): RaftError | undefined {
    if (from === this.#deps.id && SELF_ADDRESSED.has(type)) {
      return new PeerMessageError(
        "SENDER_IS_RECEIVER",
        `${type} names the receiver as its sender`,
      );
    }
    if (term === 0 && REQUIRES_TERM.has(type)) {
      return new PeerMessageError("TERM_MISSING", `${type} from ${from} has no term`);
    }
    if (type !== "snapshot") return undefined;
    const text = "a snapshot message arrived without its data";
    return new PeerMessageError("SNAPSHOT_UNSUPPORTED", text);
  }

  /** Validates and deduplicates forwarded proposals against the current role and term. */
  #receiveProposals(message: Message, effects: PeerEffects): void {
    const { softState, hardState } = this.#deps.core.basicStatus();
    if (softState.role !== "leader") {
      const text = "a proposal was forwarded to a member that is not the leader";
      return this.#reject(new PeerMessageError("NOT_LEADING", text), effects);
    }
    const { members } = this.#deps.peer;
    const reused = message.entries.map((entry) => reusedBy(entry, members)).find(Boolean);
    if (reused !== undefined) {
      const text = `the membership change reuses ID ${reused} of a removed member`;
      return this.#reject(new PeerMessageError("PEER_ID_USED", text), effects);
    }
    if (!message.entries.every(hasKnownEnvelope)) {
      const text = "a forwarded proposal has a malformed or unknown envelope";
      return this.#reject(new PeerMessageError("ENVELOPE_UNKNOWN", text), effects);
    }
    const fresh = this.#forwarded.filter(message, hardState.currentTerm);
    if (this.#forwarded.isFull) return this.#renewTerm(message, hardState.currentTerm, effects);
    if (fresh !== message) {
      const text = "a forwarded proposal is a duplicate or belongs to another term";
      this.#reject(new PeerMessageError("STALE_PROPOSAL", text), effects);
    }
    if (fresh === undefined) return;
    const isTransferring = this.#deps.core.basicStatus().leadTransferee !== NO_PEER;
    if (isTransferring && this.#forwarded.hold(fresh)) return;
    this.releaseProposals(effects);
    this.step(this.#withLocalTime(fresh), effects);
  }

  /**
   * Makes this leader step down and campaign at once, as the target of a transfer does. Unlike a
   * transfer, this needs no other voter. Origins resubmit their lost proposals in the new term.
   */
  #renewTerm({ from }: Message, term: number, effects: PeerEffects): void {
    this.#deps.logger.info(
      "starting a new term because members have restarted many times in this one",
    );
    this.step(this.#deps.leadership.reelection(from, term + 1), effects);
  }

  /** Appends the forwarded proposals that were held during a leadership transfer, if it failed. */
  releaseProposals(effects: PeerEffects): void {
    if (!this.#forwarded.isHolding) return;
    const { softState, hardState, leadTransferee } = this.#deps.core.basicStatus();
    if (leadTransferee !== NO_PEER) return;
    const held = this.#forwarded.release(hardState.currentTerm);
    if (softState.role !== "leader") return;
    for (const message of held) this.step(this.#withLocalTime(message), effects);
  }

  /** Replaces the timestamps of forwarded proposals, so that only the leader's clock counts. */
  #withLocalTime(message: Message): Message {
    const timeMs = this.#deps.wallMs();
    const entries = message.entries.map((entry) => {
      if (entry.type !== "normal" || entry.context === undefined) return entry;
      const context = new Uint8Array(entry.context);
      setTime(context, timeMs);
      return { ...entry, context };
    });
    return createMessage({ ...message, entries });
  }
}

/** Returns the ID of a removed member that the entry would reuse, if any. */
function reusedBy(entry: RaftLogEntry, members: MemberList): PeerId | undefined {
  if (entry.type === "normal") return undefined;
  try {
    return reusedId(members, toConfChangeV2(decodeConfChange(entry.type, entry.command)));
  } catch (error) {
    // Throwing here would let a malformed proposal stop this replica. The core rejects it later.
    if (error instanceof ConfChangeError) return undefined;
    throw error;
  }
}

/**
 * Returns whether this release can apply an entry's envelope. A leader supports the agreed version,
 * so no correct member sends it another one. Once committed, it would stop every member for good.
 */
function hasKnownEnvelope({ index, context }: RaftLogEntry): boolean {
  try {
    const session = sessionPartOf(index, context);
    if (session !== undefined) decodeSessionEntry(index, session);
    return true;
  } catch (error) {
    if (error instanceof EnvelopeError) return false;
    throw error;
  }
}
