/**
 * When followers learn what is committed. The core tells them at once, in an append without entries, and
 * each answers: with one write at a time that is half of all messages. But only a member needs to know at
 * once where somebody waits for what is applied. The others learn it with the next append or heartbeat.
 *
 * A member says so itself: the `context` of its append response is set while nobody waits there.
 *
 * @module
 */

import { createMessage, type Message, type PeerId } from "../../raft/mod.ts";

const NOBODY_WAITS = Uint8Array.of(1);

/**
 * How many messages are held back from a follower that is not heard from. The next one leaves: by it the
 * core may ask whether appends were lost. With one alone, many would leave just before a response comes.
 */
const HELD_MAX = 2;

/** What a leader knows of a follower. */
interface Follower {
  /** How many more messages may be held back from it: none when somebody waits there. */
  patience: number;
  /** What it was not told yet. */
  held: Message | undefined;
}

/** Holds back what only tells the commit index. */
export class CommitNews {
  readonly #isAwaited: () => boolean;
  #term = 0;
  readonly #followers = new Map<PeerId, Follower>();

  /** @param isAwaited whether somebody waits here for what is applied. */
  constructor(isAwaited: () => boolean) {
    this.#isAwaited = isAwaited;
  }

  /** Sends a message of the core, by adding it to `messages`, or keeps it for later. */
  send(message: Message, messages: Message[]): void {
    if (message.type === "append-response" && !message.reject && !this.#isAwaited()) {
      messages.push(createMessage({ ...message, context: NOBODY_WAITS }));
      return;
    }
    const follower = this.#followerOf(message.to, message.term);
    if (follower !== undefined) {
      if (message.type === "append" && message.entries.length === 0 && follower.patience > 0) {
        follower.patience--;
        follower.held = message;
        return;
      }
      if (message.type !== "append" && message.type !== "heartbeat") this.#tell(follower, messages);
      follower.held = undefined;
    }
    messages.push(message);
  }

  /** Takes note of a response to this leader. */
  heard({ type, from, term, reject, context }: Message, messages: Message[]): void {
    if (type !== "append-response") return;
    if (term !== this.#term) {
      this.#term = term;
      this.#followers.clear();
    }
    const patience = context !== undefined && !reject ? HELD_MAX : 0;
    const follower = this.#followers.get(from);
    if (follower === undefined) this.#followers.set(from, { patience, held: undefined });
    else {
      follower.patience = patience;
      if (patience === 0) this.#tell(follower, messages);
    }
  }

  /** Tells everybody now: a change of the members may end the connection to some. */
  tellAll(messages: Message[]): void {
    for (const follower of this.#followers.values()) this.#tell(follower, messages);
  }

  #followerOf(id: PeerId, term: number): Follower | undefined {
    return term === this.#term ? this.#followers.get(id) : undefined;
  }

  #tell(follower: Follower, messages: Message[]): void {
    if (follower.held !== undefined) messages.push(follower.held);
    follower.held = undefined;
  }
}
