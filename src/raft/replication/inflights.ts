/**
 * Flow control: limits unacknowledged append messages to a follower (thesis §10.2.1).
 *
 * @module
 */

import { RaftInvariantError } from "../errors.ts";

/**
 * A FIFO queue of the last index and size of each in-flight message, limited by count and bytes.
 * The byte limit is soft: the message that crosses it is accepted.
 */
export class Inflights {
  /** Maximum number of in-flight messages. */
  readonly countMax: number;
  /** In-flight bytes at which the window is full. */
  readonly bytesMax: number;
  // Parallel arrays avoid an allocation per message.
  readonly #indices: number[] = [];
  readonly #sizes: number[] = [];
  #bytes = 0;

  /** Creates an empty window. Pass `Infinity` as `bytesMax` for no byte limit. */
  constructor(countMax: number, bytesMax: number) {
    this.countMax = countMax;
    this.bytesMax = bytesMax;
  }

  /** Number of in-flight messages. */
  get count(): number {
    return this.#indices.length;
  }

  /** Total size of in-flight messages, in bytes. */
  get bytes(): number {
    return this.#bytes;
  }

  /** Whether the in-flight count or byte limit has been reached. */
  isFull(): boolean {
    return this.count >= this.countMax || this.#bytes >= this.bytesMax;
  }

  /**
   * Adds a message whose last entry is `index`. Indices never decrease.
   *
   * @throws RaftInvariantError when the window is full.
   */
  add(index: number, bytes: number): void {
    if (this.isFull()) throw new RaftInvariantError("cannot add to a full in-flight window");
    this.#indices.push(index);
    this.#sizes.push(bytes);
    this.#bytes += bytes;
  }

  /** Releases all in-flight messages up to and including `index`. */
  freeUpTo(index: number): void {
    while (this.count > 0 && this.#indices[0] <= index) {
      this.#indices.shift();
      this.#bytes -= this.#sizes.shift()!;
    }
  }

  /** Clears the in-flight window. */
  reset(): void {
    this.#indices.length = 0;
    this.#sizes.length = 0;
    this.#bytes = 0;
  }
}
