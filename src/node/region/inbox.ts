/**
 * What has arrived for a region since the last event-loop tick: the peer handles all of it together.
 *
 * @module
 */

import type { Message } from "../../raft/mod.ts";
import type { PeerEvent, ProposalRequest, ReadRequest } from "../contract/events.ts";

/** Most messages that wait for a region's next event-loop tick; the newest beyond it are dropped. */
export const INBOX_MESSAGES_MAX = 16_384;

/** What waits for one region. */
export class Inbox {
  readonly #wake: () => void;
  #events: PeerEvent[] = [];
  #messages: Message[] = [];
  #proposals: ProposalRequest[] = [];
  #reads: ReadRequest[] = [];

  /** @param wake something waits: the event loop must come back to it. */
  constructor(wake: () => void) {
    this.#wake = wake;
  }

  /** Whether nothing waits for the next event-loop tick. */
  get isEmpty(): boolean {
    return this.#events.length === 0 && this.#messages.length === 0 &&
      this.#proposals.length === 0 && this.#reads.length === 0;
  }

  /** Adds an event. */
  push(event: PeerEvent): void {
    this.#events.push(event);
    this.#wake();
  }

  /** Adds a message; false when there are too many. */
  receive(message: Message): boolean {
    if (this.#messages.length >= INBOX_MESSAGES_MAX) return false;
    this.#messages.push(message);
    this.#wake();
    return true;
  }

  /** Adds a proposal. */
  propose(proposal: ProposalRequest): void {
    this.#proposals.push(proposal);
    this.#wake();
  }

  /** Adds a read. */
  read(read: ReadRequest): void {
    this.#reads.push(read);
    this.#wake();
  }

  /**
   * Takes everything that waits. Completions and ticks come first, then messages, then what callers ask
   * for, and last what they cancel: it may have arrived in the same event-loop tick.
   */
  take(): PeerEvent[] {
    const isCancel = ({ type }: PeerEvent): boolean => type === "cancel";
    const cancels = this.#events.filter(isCancel);
    const events = cancels.length === 0
      ? this.#events
      : this.#events.filter((event) => !isCancel(event));
    if (this.#messages.length > 0) events.push({ type: "messages", messages: this.#messages });
    if (this.#proposals.length > 0) events.push({ type: "proposals", proposals: this.#proposals });
    if (this.#reads.length > 0) events.push({ type: "reads", reads: this.#reads });
    [this.#events, this.#messages, this.#proposals, this.#reads] = [[], [], [], []];
    return cancels.length === 0 ? events : [...events, ...cancels];
  }
}
