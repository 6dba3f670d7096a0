/**
 * Reference model of the results that client sessions retain for retries. A result is retained if
 * it fits the per-session and total byte limits at its log position. Session changes are known at
 * commit time but result sizes only at apply time, so changes are queued in log order.
 *
 * @module
 */

import { type Codec, json, type SessionLimits } from "../../node/mod.ts";

/** JSON codec for command results. */
export const JSON_RESULTS: Codec = json();

/** An entry's effect on a session's retained results. */
interface Change {
  /** The index that opened the session. */
  readonly session: number;
  /** Log indexes of the commands whose results are released. */
  readonly released: readonly number[];
  /** Log index of the command whose result should be retained, or 0. */
  readonly added: number;
}

/** The command results retained by a region's client sessions. */
export class RetainedResults {
  /** The result codec of the state machine. */
  codec: Codec = JSON_RESULTS;
  readonly #limits: Omit<SessionLimits, "sessionsMax">;
  readonly #waiting: Change[] = [];
  /** Size in bytes of every result ever retained, by log index, including released results. */
  readonly #retained = new Map<number, number>();
  /** Retained bytes per session. */
  readonly #bytes = new Map<number, number>();
  #totalBytes = 0;

  constructor(limits: Omit<SessionLimits, "sessionsMax">) {
    this.#limits = limits;
  }

  /** Queues the release of results that were acknowledged or whose session ended. */
  release(session: number, released: readonly number[]): void {
    if (released.length > 0) this.#waiting.push({ session, released, added: 0 });
  }

  /** Queues retention of the result of the command at `index`. */
  add(session: number, index: number): void {
    this.#waiting.push({ session, released: [], added: index });
  }

  /** Supplies the result of the command at `index`. Call once per command, in log order. */
  settle(index: number, result: unknown): void {
    const position = this.#waiting.findIndex(({ added }) => added > 0);
    if (this.#waiting[position]?.added !== index) return;
    const bytes = this.codec.encode(result).length;
    for (const change of this.#waiting.splice(0, position + 1)) this.#apply(change, bytes);
  }

  /** Whether the result at `index` was ever retained. Valid only after `settle` for that index. */
  has(index: number): boolean {
    return this.#retained.has(index);
  }

  #apply({ session, released, added }: Change, bytes: number): void {
    for (const index of released) this.#count(session, -(this.#retained.get(index) ?? 0));
    if (added === 0) return;
    const { sessionResultBytesMax, resultBytesMax } = this.#limits;
    const sessionBytes = (this.#bytes.get(session) ?? 0) + bytes;
    if (sessionBytes > sessionResultBytesMax || this.#totalBytes + bytes > resultBytesMax) return;
    this.#retained.set(added, bytes);
    this.#count(session, bytes);
  }

  #count(session: number, bytes: number): void {
    this.#bytes.set(session, (this.#bytes.get(session) ?? 0) + bytes);
    this.#totalBytes += bytes;
  }
}
