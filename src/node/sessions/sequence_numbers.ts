/**
 * Client-side tracking of a session's in-flight and acknowledged sequence numbers.
 *
 * @module
 */

import { SESSION_WINDOW } from "./limits.ts";

/** Allocates the sequence numbers of one session. */
export class SequenceNumbers {
  #next = 1;
  #acknowledged = 0;
  /** Finished sequence numbers above `acknowledged`. */
  readonly #ended = new Set<number>();

  /** The sequence number up to which all commands have finished. Sent with each command. */
  get acknowledged(): number {
    return this.#acknowledged;
  }

  /** Number of in-flight commands. */
  get inUse(): number {
    return this.#next - 1 - this.#acknowledged - this.#ended.size;
  }

  /** Whether the next sequence number is within the session window. */
  get hasNext(): boolean {
    return this.#next <= this.#acknowledged + SESSION_WINDOW;
  }

  /** Allocates the next sequence number, which is in use until `end` is called. */
  begin(): number {
    return this.#next++;
  }

  /** Releases the sequence number of a command that will not be retried. */
  end(sequence: number): void {
    this.#ended.add(sequence);
    while (this.#ended.delete(this.#acknowledged + 1)) this.#acknowledged++;
  }
}
