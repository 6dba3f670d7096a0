/**
 * Merges the leader's consecutive appends to a voter. The core emits one for each forwarded proposal
 * and each new commit index, and each would get its own response.
 *
 * *Spare* followers are those that respond only after a quorum has. No commit waits for them, so they
 * get at most one append per `PACE_MS`, and write and sync once for all entries of that interval. With
 * three members and few writes in flight, this saves about a fifth of the cluster's CPU time.
 *
 * If a faster follower stalls, commits are delayed by at most `PACE_MS`. A spare follower then
 * responds first, and the roles change. A follower with waiting clients is never spare.
 *
 * Pacing only delays and merges messages, so it cannot affect safety.
 *
 * @module
 */

import { entriesSize, type Message, type PeerId } from "../../raft/mod.ts";
import type { PeerEffects } from "../contract/events.ts";
import type { PeerCounters } from "../contract/status.ts";

/** Minimum interval between appends to a spare follower. */
export const PACE_MS = 5;

/** Size of held entries beyond which batching saves little. */
const HELD_BYTES_MAX = 128 * 1024;

/** The leader's pacing state for one follower. */
interface Follower {
  /** Highest acknowledged log index. */
  index: number;
  /** Whether a quorum did not need its latest acknowledgement. */
  isLate: boolean;
  /** See `commit_notifier.ts`. */
  hasWaiters: boolean;
  sentAt: number;
  heldAppend: Message | undefined;
  heldBytes: number;
}

/** Merges appends, and holds back those to spare followers. */
export class FollowerPacing {
  readonly #currentVoters: () => readonly PeerId[];
  readonly #bytesMax: number;
  readonly #counters: PeerCounters;
  /** The voters of `#term`. The leader's own entry is unused. */
  #voters = new Map<PeerId, Follower>();
  /** Term in which this peer last led, or 0 after a configuration change. */
  #term = 0;

  /**
   * @param currentVoters Returns the voters, including the leader.
   * @param appendBytesMax Size limit of an append.
   */
  constructor(
    currentVoters: () => readonly PeerId[],
    appendBytesMax: number,
    counters: PeerCounters,
  ) {
    this.#counters = counters;
    this.#currentVoters = currentVoters;
    this.#bytesMax = Math.min(HELD_BYTES_MAX, appendBytesMax);
  }

  /** Records a message that this peer received as the leader of `term`. */
  received({ type, from, reject, index, context }: Message, term: number): void {
    if (term !== this.#term) {
      this.#term = term;
      this.#voters = new Map(this.#currentVoters().map((id) => [id, createFollower()]));
    }
    const follower = this.#voters.get(from);
    if (follower === undefined) return;
    if (type === "append-response" && !reject) {
      follower.hasWaiters = context === undefined;
      this.#acknowledged(follower, index);
    } else if (type !== "heartbeat-response") follower.hasWaiters = true;
  }

  /**
   * Removes the messages to hold back from `effects`, and adds those that are due.
   *
   * @param now Monotonic time in milliseconds.
   */
  pace(effects: PeerEffects, now: number): void {
    if (this.#term === 0) return;
    const { messages } = effects;
    for (const message of messages.splice(0)) {
      const follower = this.#voters.get(message.to);
      if (follower === undefined) messages.push(message);
      else if (message.term !== this.#term || !this.#hold(follower, message)) {
        release(follower, messages);
        messages.push(message);
        follower.sentAt = now;
      }
    }
    for (const follower of this.#voters.values()) {
      if (follower.heldAppend === undefined) continue;
      const dueAt = follower.sentAt + PACE_MS;
      // A configuration change may disconnect the follower.
      if (isSpare(follower) && now < dueAt && effects.apply?.type !== "configuration") {
        effects.wakeAt = Math.min(effects.wakeAt, dueAt);
      } else {
        release(follower, messages);
        follower.sentAt = now;
      }
    }
    if (effects.apply?.type === "configuration") this.#term = 0;
  }

  #acknowledged(follower: Follower, index: number): void {
    if (index <= follower.index) return;
    let earlier = 0;
    for (const other of this.#voters.values()) if (other.index >= index) earlier++;
    // The leader counts too.
    follower.isLate = 1 + earlier > this.#voters.size / 2;
    follower.index = index;
  }

  /** Merges a message into the held append, or returns false if it must be sent. */
  #hold(follower: Follower, message: Message): boolean {
    if (message.type !== "append") return false;
    const held = follower.heldAppend;
    if (held !== undefined && message.index !== held.index + held.entries.length) return false;
    follower.heldBytes += entriesSize(message.entries);
    if (follower.heldBytes > this.#bytesMax) return false;
    if (held !== undefined) this.#counters.appendsMerged++;
    follower.heldAppend = held === undefined
      ? message
      : { ...held, entries: held.entries.concat(message.entries), commit: message.commit };
    return true;
  }
}

function createFollower(): Follower {
  return {
    index: 0,
    isLate: false,
    hasWaiters: true,
    sentAt: -Infinity,
    heldAppend: undefined,
    heldBytes: 0,
  };
}

function isSpare(follower: Follower): boolean {
  return follower.isLate && !follower.hasWaiters;
}

function release(follower: Follower, messages: Message[]): void {
  if (follower.heldAppend !== undefined) messages.push(follower.heldAppend);
  follower.heldAppend = undefined;
  follower.heldBytes = 0;
}
