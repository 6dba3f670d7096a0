/**
 * Decides when the leader's appends leave. The core emits one for each forwarded proposal and each
 * new commit index, and each would get its own response, so consecutive ones are merged. A follower
 * without pending requests or watchers sets `NO_WAITERS` in its append responses, which allows two
 * further savings:
 *
 * - Empty appends that only announce a commit are *deferred*: the follower learns the commit index
 *   from the next append or heartbeat. With sequential writes, this halves the messages.
 * - A *spare* follower, one that responds only after a quorum has, gets at most one append per
 *   `PACE_MS`, and syncs once for all entries of that interval. With three members and few writes in
 *   flight, this saves about a fifth of the cluster's CPU time. If a faster follower stalls, commits
 *   are delayed by at most `PACE_MS`. The spare one then responds first, and the roles change.
 *
 * The core repeats an unanswered append after every heartbeat response. Heartbeats overtake entries,
 * so the copies would fill a slow link. They are dropped until the original has left it.
 *
 * A node with many active regions skips some of their periodic heartbeats.
 *
 * The policy only delays, merges and drops messages, so it cannot affect safety.
 *
 * @module
 */

import {
  createMessage,
  entriesSize,
  majorityOf,
  type Message,
  type PeerId,
} from "../../raft/mod.ts";
import { type LinkStatus, NO_WAITERS } from "../../transport/contract.ts";
import type { PeerEffects } from "../contract/events.ts";
import type { PeerCounters } from "../contract/status.ts";
import type { Follower, Followers } from "./followers.ts";

/** Minimum interval between appends to a spare follower. */
export const PACE_MS = 5;

/** Size of held entries beyond which batching saves little. */
const HELD_BYTES_MAX = 128 * 1024;

/**
 * Maximum empty appends deferred between two responses from a follower. The next one is sent,
 * because the core may be probing for lost appends. With a limit of 1, many would be sent just
 * before a response arrives.
 */
const DEFERRALS_MAX = 2;

/** Dependencies of a `SendPolicy`. */
export interface SendPolicyDeps {
  readonly followers: Followers;
  readonly counters: PeerCounters;
  /** Size limit of an append. */
  readonly appendBytesMax: number;
  /** Returns the voters, including the leader. */
  readonly voters: () => readonly PeerId[];
  /** See `PeerOptions.linkTo`. */
  readonly linkTo?: (peerId: PeerId) => LinkStatus | undefined;
  /** See `PeerOptions.skipsHeartbeat`. */
  readonly skipsHeartbeat?: ((count: number) => boolean) | undefined;
  /** Returns whether local requests or watchers are waiting for commits. */
  readonly hasWaiters: () => boolean;
}

/** Merges appends, and holds back those that no commit or caller waits for. */
export class SendPolicy {
  readonly #deps: SendPolicyDeps;
  /** The voters as of `#term`. */
  #voters: readonly PeerId[] = [];
  /** Term in which this peer last led, or 0 after a configuration change. */
  #term = 0;

  constructor(deps: SendPolicyDeps) {
    this.#deps = deps;
  }

  /** Records a message that this peer received as the leader of `term`. */
  received({ type, from, reject, index, context }: Message, term: number): void {
    if (term !== this.#term) [this.#term, this.#voters] = [term, this.#deps.voters()];
    const follower = this.#deps.followers.of(from);
    if (type === "append-response" && (!reject || index === follower.unansweredIndex)) {
      follower.unansweredIndex = -1;
    }
    if (type === "append-response" && !reject) {
      follower.hasWaiters = context === undefined;
      follower.notifications = 0;
      if (index <= follower.index) return;
      follower.isLate = this.#voters.includes(from) && this.#hasQuorumAt(index);
      follower.index = index;
    } else if (type !== "heartbeat-response") follower.hasWaiters = true;
  }

  /**
   * Removes the messages to hold back from `effects`, and adds those that are due.
   *
   * @param now Monotonic time in milliseconds.
   */
  pace(effects: PeerEffects, now: number): void {
    const { followers, hasWaiters, skipsHeartbeat } = this.#deps;
    const { messages } = effects;
    for (const message of messages.splice(0)) {
      const follower = followers.get(message.to);
      if (message.type === "append-response" && !message.reject && !hasWaiters()) {
        messages.push(createMessage({ ...message, context: NO_WAITERS }));
      } else if (follower === undefined) messages.push(message);
      else if (message.type === "append" && this.#isInFlight(follower, message)) continue;
      else if (isPeriodic(message) && skipsHeartbeat?.(follower.heartbeats++)) continue;
      else if (message.term !== this.#term || !this.#hold(follower, message)) {
        release(follower, messages, now);
        messages.push(message);
      }
    }
    // A configuration change may disconnect a follower, which would then never get its held append.
    // It also changes the quorum, which may now need a follower that was late.
    const isFlushing = effects.apply?.type === "configuration";
    if (isFlushing) this.#term = 0;
    for (const follower of followers.values()) {
      if (isFlushing) follower.isLate = false;
      if (follower.heldAppend === undefined || (isDeferred(follower) && !isFlushing)) continue;
      const dueAt = follower.sentAt + PACE_MS;
      if (follower.isLate && !follower.hasWaiters && now < dueAt) {
        effects.wakeAt = Math.min(effects.wakeAt, dueAt);
      } else release(follower, messages, now);
    }
  }

  /** Returns whether an append repeats one that is still on the link. Otherwise records it. */
  #isInFlight(follower: Follower, { to, index, entries, commit }: Message): boolean {
    const news = entries.length > 0 ? Infinity : commit;
    const isRepeat = index === follower.unansweredIndex && news <= follower.unansweredCommit;
    const link = isRepeat ? this.#deps.linkTo?.(to) : undefined;
    if (link !== undefined) {
      // Other regions may keep the queue from ever emptying, so wait only for what it holds now.
      const end = link.deliveredBytes + link.queuedBytes;
      follower.unansweredEnd = Math.min(follower.unansweredEnd, end);
      if (link.deliveredBytes < follower.unansweredEnd) return true;
    }
    follower.unansweredIndex = index;
    follower.unansweredCommit = news;
    follower.unansweredEnd = Infinity;
    return false;
  }

  /** Returns whether a quorum, counting the leader, has acknowledged an index. */
  #hasQuorumAt(index: number): boolean {
    let count = 1;
    for (const id of this.#voters) if ((this.#deps.followers.get(id)?.index ?? 0) >= index) count++;
    return count >= majorityOf(this.#voters.length);
  }

  /** Merges a message into the held append, or returns false if it must be sent. */
  #hold(follower: Follower, message: Message): boolean {
    const { type, index, entries, commit } = message;
    // A deferred append only announces the commit index. Both types carry that themselves, so
    // sending it too would waste a message.
    const supersedes = type === "append" || type === "heartbeat";
    if (supersedes && isDeferred(follower)) follower.heldAppend = undefined;
    if (type !== "append") return false;
    const held = follower.heldAppend;
    if (held !== undefined && index !== held.index + held.entries.length) return false;
    follower.heldBytes += entriesSize(entries);
    if (follower.heldBytes > Math.min(HELD_BYTES_MAX, this.#deps.appendBytesMax)) return false;
    if (entries.length === 0) follower.notifications++;
    if (held !== undefined) this.#deps.counters.appendsMerged++;
    follower.heldAppend = held === undefined
      ? message
      : { ...held, entries: held.entries.concat(entries), commit };
    return true;
  }
}

/** Whether a message is a heartbeat that neither confirms a read nor quiesces its receiver. */
function isPeriodic({ type, context, index }: Message): boolean {
  return type === "heartbeat" && !context?.length && index === 0;
}

function isDeferred({ heldAppend, hasWaiters, notifications }: Follower): boolean {
  return heldAppend?.entries.length === 0 && !hasWaiters && notifications <= DEFERRALS_MAX;
}

function release(follower: Follower, messages: Message[], now: number): void {
  if (follower.heldAppend !== undefined) messages.push(follower.heldAppend);
  follower.heldAppend = undefined;
  follower.heldBytes = 0;
  follower.sentAt = now;
}
