/**
 * Handles a replica that lost acknowledged entries, for example after a disk rollback. It cannot
 * catch up, because the leader keeps sending from its match index and it keeps rejecting. This
 * module throttles that loop to once per tick and logs the problem on both sides.
 *
 * The replica is excluded from elections, because its vote could elect a leader that lacks
 * committed entries (thesis §11.7.2). Only a later leader, elected without it, can repair its log.
 *
 * @module
 */

import type { Message, MessageType, PeerId } from "../../raft/mod.ts";
import type { PeerEffects } from "../contract/events.ts";
import type { PeerContext } from "./context.ts";

/** Ticks of repeated rejections before the leader warns. A few may be network duplicates. */
const REJECTIONS_BEFORE_WARNING = 5;

const ADVICE = "Remove it and add a new member with an unused ID and an empty data directory";

/** Log and status message of a replica that lost acknowledged entries. */
const PROBLEM = `the replica has lost acknowledged log entries and cannot catch up. ${ADVICE}`;

const ELECTION_MESSAGES: ReadonlySet<MessageType> = new Set<MessageType>([
  "vote",
  "pre-vote",
  "timeout-now",
]);

/** A follower that rejects appends at an index it already acknowledged. */
interface LostFollower {
  /** The rejection deferred to the next tick. */
  deferred: Message | undefined;
  rejections: number;
}

/** Detects lost log entries on this replica and, on a leader, on its followers. */
export class LogLossDetector {
  readonly #deps: PeerContext;
  readonly #followers = new Map<PeerId, LostFollower>();
  #lostTerm: number;

  constructor(deps: PeerContext) {
    this.#deps = deps;
    this.#lostTerm = deps.storage.facts().lostTerm;
    if (this.#isLost) deps.logger.error(PROBLEM);
  }

  /** If this replica cannot catch up, the reason and the fix. */
  get problem(): string | undefined {
    return this.#isLost ? PROBLEM : undefined;
  }

  /**
   * Whether this replica is missing acknowledged entries. An entry from a later term clears the
   * condition, because all previously committed entries precede it.
   */
  get #isLost(): boolean {
    if (this.#lostTerm === 0) return false;
    return this.#deps.storage.term(this.#deps.storage.lastIndex()) <= this.#lostTerm;
  }

  /** Returns whether the core may process a message now. Repeated rejections wait for `tick`. */
  admits(message: Message): boolean {
    if (ELECTION_MESSAGES.has(message.type)) return !this.#isLost;
    if (message.type !== "append-response") return true;
    const { from, index, reject } = message;
    if (!reject) {
      if (this.#followers.size > 0) this.#followers.delete(from);
      return true;
    }
    const { progress, hardState } = this.#deps.core.status();
    const isExpected = message.term !== hardState.currentTerm || message.requestSnapshot !== 0 ||
      index > (progress?.get(from)?.matchIndex ?? 0);
    if (isExpected) return true;
    const follower = this.#followers.get(from);
    if (follower === undefined) {
      this.#followers.set(from, { deferred: undefined, rejections: 1 });
      return true;
    }
    follower.deferred = message;
    return false;
  }

  /** Returns the deferred append rejections, at most one per follower. */
  tick(): Message[] {
    const due: Message[] = [];
    for (const [peerId, follower] of this.#followers) {
      const { deferred } = follower;
      if (deferred === undefined) continue;
      follower.deferred = undefined;
      due.push(deferred);
      if (++follower.rejections !== REJECTIONS_BEFORE_WARNING) continue;
      this.#deps.logger.warn(
        `${this.#deps.describe("peer", peerId)} has lost acknowledged log entries up to ` +
          `${deferred.index} and cannot catch up. ${ADVICE}`,
      );
    }
    return due;
  }

  /** Returns whether this replica may send a message. Log loss blocks election messages. */
  maySend({ type }: Message): boolean {
    return !ELECTION_MESSAGES.has(type) || !this.#isLost;
  }

  /**
   * Records that the leader of `term` committed entries that this replica acknowledged but no
   * longer has. The term is persisted so that the replica still abstains after a restart. Repeated
   * rejections alone prove no loss: delayed retransmissions cause them on healthy replicas too.
   */
  lost(term: number, effects: PeerEffects): void {
    if (term <= this.#lostTerm) return;
    if (!this.#isLost) this.#deps.logger.error(PROBLEM);
    this.#lostTerm = term;
    effects.appends.push(this.#deps.appends.saveLostTerm(term));
  }
}
