/**
 * Deduplicates proposals forwarded to the leader, since the network may duplicate or delay them.
 * Each proposal names its leader's term and is accepted at most once, in that term only.
 * Non-leaders drop it instead of forwarding it again. Therefore:
 *
 * - No proposal attempt appears in the log twice.
 * - An attempt for term T is either an entry of term T or absent. Once an entry of a later term is
 *   applied without it, it can never take effect.
 *
 * The core drops proposals during a leadership transfer. If the transfer fails, the term does not
 * change and their origins would never retry them, so the leader holds them until it ends.
 *
 * @module
 */

import { createMessage, type Message, type RaftLogEntry } from "../../raft/mod.ts";
import { decodeProposalId, type ProposalId } from "../common/envelope.ts";
import { PENDING_PROPOSALS_BOUND } from "../contract/limits.ts";

const WINDOW_BITS = 2 * PENDING_PROPOSALS_BOUND;
const ORIGINS_MAX = 512;
/** Bounds the memory of the proposals held during a leadership transfer. */
const HELD_BYTES_MAX = 256 * 1024 * 1024;
/** Estimated memory of an entry, apart from its command. */
const ENTRY_BYTES = 256;

/**
 * Sliding window over the newest 65,536 sequence numbers of one origin. Older numbers count as
 * seen, so a duplicate is never accepted.
 */
class SequenceWindow {
  readonly #bits = new Uint32Array(WINDOW_BITS / 32);
  #highest = 0;

  /** Records a proposal's sequence number. Returns false if it is a duplicate or too old. */
  accept(sequence: number): boolean {
    if (sequence > this.#highest) {
      this.#advanceTo(sequence);
    } else if (sequence <= this.#highest - WINDOW_BITS) {
      return false;
    }
    const position = sequence % WINDOW_BITS;
    const word = position >>> 5;
    const bit = 1 << (position & 31);
    if ((this.#bits[word] & bit) !== 0) return false;
    this.#bits[word] |= bit;
    return true;
  }

  #advanceTo(sequence: number): void {
    if (sequence - this.#highest >= WINDOW_BITS) {
      this.#bits.fill(0);
    } else {
      for (let skipped = this.#highest + 1; skipped <= sequence; skipped++) {
        const position = skipped % WINDOW_BITS;
        this.#bits[position >>> 5] &= ~(1 << (position & 31));
      }
    }
    this.#highest = sequence;
  }
}

/**
 * Accepts each forwarded proposal at most once. Tracks up to 512 peer incarnations per term (8 KiB
 * each). Forgetting one could admit a delayed duplicate, so a further one needs a new term.
 */
export class ForwardedProposals {
  #term = 0;
  readonly #windows = new Map<string, SequenceWindow>();
  #held: Message[] = [];
  #heldBytes = 0;

  /** Whether proposals of further incarnations are dropped until the term changes. */
  get isFull(): boolean {
    return this.#windows.size >= ORIGINS_MAX;
  }

  /** Whether any proposal is held. */
  get isHolding(): boolean {
    return this.#held.length > 0;
  }

  /** Keeps a result of `filter` until `release`. Returns false if too many are held. */
  hold(message: Message): boolean {
    if (this.#heldBytes >= HELD_BYTES_MAX) return false;
    for (const { command } of message.entries) this.#heldBytes += ENTRY_BYTES + command.length;
    this.#held.push(message);
    return true;
  }

  /** Forgets the held proposals, and returns them if they were accepted for `term`. */
  release(term: number): Message[] {
    this.#heldBytes = 0;
    const held = this.#held.splice(0);
    return term === this.#term ? held : [];
  }

  /**
   * Removes duplicate and wrong-term entries from a forwarded `propose` message. Returns the same
   * object if none were removed, and undefined if all were. Configuration changes have no proposal
   * ID and always pass, because repeating them is harmless.
   */
  filter(message: Message, term: number): Message | undefined {
    if (term !== this.#term) {
      this.release(term);
      this.#term = term;
      this.#windows.clear();
    }
    const entries = message.entries.filter((entry) => this.#accept(entry));
    if (entries.length === message.entries.length) return message;
    return entries.length === 0 ? undefined : createMessage({ ...message, entries });
  }

  #accept(entry: RaftLogEntry): boolean {
    const id = decodeProposalId(entry.context);
    if (id === undefined) return true;
    return id.term === this.#term && this.#window(id)?.accept(id.sequence) === true;
  }

  #window(id: ProposalId): SequenceWindow | undefined {
    const key = `${id.origin}/${id.epoch}`;
    let window = this.#windows.get(key);
    if (window === undefined && !this.isFull) {
      window = new SequenceWindow();
      this.#windows.set(key, window);
    }
    return window;
  }
}
