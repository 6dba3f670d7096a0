/**
 * Suppresses commit notifications that no client is waiting for. The Raft core announces each new
 * commit index with an empty append. With sequential writes, these and their responses are half of
 * all messages.
 *
 * A follower without pending requests or watchers sets `NO_WAITERS` in its append response. It then
 * learns the commit index from the next append or heartbeat instead.
 *
 * @module
 */

import { createMessage, type Message, type PeerId } from "../../raft/mod.ts";
import { NO_WAITERS } from "../../transport/contract.ts";

/**
 * Maximum empty appends withheld between two responses from a follower. The next one is sent,
 * because the core may be probing for lost appends. With a limit of 1, many would be sent just
 * before a response arrives.
 */
const DEFERRALS_MAX = 2;

/** The leader's commit notification state for one follower. */
interface Follower {
  /** Number of further notifications that may be withheld. 0 if the follower has waiters. */
  deferralsLeft: number;
  /** The latest withheld notification. */
  deferred: Message | undefined;
}

/** Defers messages whose only purpose is to announce the commit index. */
export class CommitNotifier {
  readonly #hasWaiters: () => boolean;
  #term = 0;
  readonly #followers = new Map<PeerId, Follower>();

  /** `hasWaiters` returns whether local requests or watchers are waiting for commits. */
  constructor(hasWaiters: () => boolean) {
    this.#hasWaiters = hasWaiters;
  }

  /** Adds an outgoing message to `messages`, unless it is a deferrable commit notification. */
  send(message: Message, messages: Message[]): void {
    if (message.type === "append-response" && !message.reject && !this.#hasWaiters()) {
      messages.push(createMessage({ ...message, context: NO_WAITERS }));
      return;
    }
    const follower = message.term === this.#term ? this.#followers.get(message.to) : undefined;
    if (follower !== undefined) {
      if (message.type === "append" && message.entries.length === 0 && follower.deferralsLeft > 0) {
        follower.deferralsLeft--;
        follower.deferred = message;
        return;
      }
      if (message.type !== "append" && message.type !== "heartbeat") {
        this.#flush(follower, messages);
      }
      follower.deferred = undefined;
    }
    messages.push(message);
  }

  /** Records from an append response whether the follower has waiters. */
  handleResponse({ type, from, term, reject, context }: Message, messages: Message[]): void {
    if (type !== "append-response") return;
    if (term !== this.#term) {
      this.#term = term;
      this.#followers.clear();
    }
    const deferralsLeft = context !== undefined && !reject ? DEFERRALS_MAX : 0;
    const follower = this.#followers.get(from);
    if (follower === undefined) this.#followers.set(from, { deferralsLeft, deferred: undefined });
    else {
      follower.deferralsLeft = deferralsLeft;
      if (deferralsLeft === 0) this.#flush(follower, messages);
    }
  }

  /** Sends all withheld notifications, before a membership change can disconnect a follower. */
  flushAll(messages: Message[]): void {
    for (const follower of this.#followers.values()) this.#flush(follower, messages);
  }

  #flush(follower: Follower, messages: Message[]): void {
    if (follower.deferred !== undefined) messages.push(follower.deferred);
    follower.deferred = undefined;
  }
}
