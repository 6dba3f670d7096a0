/**
 * A replica whose log has lost what it acknowledged, as when its disk was put back to an earlier state.
 * It cannot catch up: the leader goes on after what was acknowledged, the replica refuses that, and
 * they would repeat this as fast as the network allows. Here the leader repeats it once a tick, and
 * both say what is wrong.
 *
 * Such a replica has no say in elections, as its vote could bring a leader that lacks what was committed
 * with its help (thesis §11.7.2). Only a later leader, elected without it, gives it all it lacks.
 *
 * @module
 */

import type { Logger, Message, MessageType, PeerId, Status } from "../../raft/mod.ts";
import type { AppendWork, PeerEffects } from "../contract/events.ts";
import type { PeerStorage } from "../contract/peer_options.ts";

/** For how many ticks a follower refuses before the leader warns: a network may repeat messages. */
const REJECTIONS_TOLD = 5;

const ADVICE =
  "Remove it from its region, and add a new member with an id never used and an empty folder";

/** What is said of a replica that lacks what it has acknowledged. */
const PROBLEM = `part of its log is lost, which it had acknowledged: it cannot catch up. ${ADVICE}`;

/** Kinds by which a leader is elected. */
const ELECTING: ReadonlySet<MessageType> = new Set<MessageType>([
  "vote",
  "pre-vote",
  "timeout-now",
]);

/** A follower that refuses what it has acknowledged. */
interface LostFollower {
  /** The refusal that waits for the next tick. */
  held: Message | undefined;
  refusals: number;
}

/** Watches the log of one replica, and those of its followers while it leads. */
export class LostLogWatch {
  readonly #logger: Logger;
  readonly #name: string;
  readonly #followers = new Map<PeerId, LostFollower>();
  readonly #storage: PeerStorage;
  readonly #save: (lostTerm: number) => AppendWork;
  #lostTerm: number;

  /**
   * @param name of the replica, at the beginning of a line.
   * @param save the write that saves the term of a leader that has counted on entries which are lost.
   */
  constructor(
    logger: Logger,
    name: string,
    storage: PeerStorage,
    save: (lostTerm: number) => AppendWork,
  ) {
    this.#logger = logger;
    this.#name = name;
    this.#storage = storage;
    this.#save = save;
    this.#lostTerm = storage.lostTerm();
    if (this.#isLost) this.#logger.error(`${name} ${PROBLEM}`);
  }

  /** Why this replica cannot catch up, and what to do; undefined when it can. */
  get problem(): string | undefined {
    return this.#isLost ? PROBLEM : undefined;
  }

  /**
   * Whether this replica lacks what it has acknowledged. An entry of a later leader ends that: all that was
   * committed before stands in front of it.
   */
  get #isLost(): boolean {
    if (this.#lostTerm === 0) return false;
    return this.#storage.term(this.#storage.lastIndex()) <= this.#lostTerm;
  }

  /** Whether the core may see a message now; a leader's sees a refusal that is repeated at the next tick. */
  admits(message: Message, status: () => Status): boolean {
    if (ELECTING.has(message.type)) return !this.#isLost;
    if (message.type !== "append-response") return true;
    const { from, index, reject } = message;
    if (!reject) {
      if (this.#followers.size > 0) this.#followers.delete(from);
      return true;
    }
    const { progress, hardState } = status();
    const isNews = message.term !== hardState.currentTerm || message.requestSnapshot !== 0 ||
      index > (progress?.get(from)?.matchIndex ?? 0);
    if (isNews) return true;
    const follower = this.#followers.get(from);
    if (follower === undefined) {
      this.#followers.set(from, { held: undefined, refusals: 1 });
      return true;
    }
    follower.held = message;
    return false;
  }

  /** A tick has passed: the refusals that the core may see now. */
  tick(): Message[] {
    const due: Message[] = [];
    for (const [peerId, follower] of this.#followers) {
      const { held } = follower;
      if (held === undefined) continue;
      follower.held = undefined;
      due.push(held);
      if (++follower.refusals !== REJECTIONS_TOLD) continue;
      this.#logger.warn(
        `${this.#name} peer ${peerId} lacks entries that it has acknowledged, up to ${held.index}: part ` +
          `of its log is lost, and it cannot catch up. ${ADVICE}`,
      );
    }
    return due;
  }

  /** Whether a message of this replica may leave. */
  mayLeave({ type }: Message): boolean {
    return !ELECTING.has(type) || !this.#isLost;
  }

  /**
   * The leader of `term` has committed entries because this replica has them, which it has not. That is
   * saved, as a restart would forget it, and might come when votes are asked for. Nothing less proves a loss:
   * a healthy replica refuses one append many times where a network has held back what the leader repeated.
   */
  lost(term: number, effects: PeerEffects): void {
    if (term <= this.#lostTerm) return;
    if (!this.#isLost) this.#logger.error(`${this.#name} ${PROBLEM}`);
    this.#lostTerm = term;
    effects.appends.push(this.#save(term));
  }
}
