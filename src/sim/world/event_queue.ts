/**
 * Scheduled actions, ordered by virtual time and then by insertion. The order is total, so a seed's
 * replay does not depend on the heap implementation.
 *
 * @module
 */

import TinyQueue from "tinyqueue";

/** A scheduled callback. */
export type Action = () => void;

interface Scheduled {
  readonly time: number;
  readonly order: number;
  readonly action: Action;
}

/** A priority queue of actions. */
export class EventQueue {
  readonly #heap = new TinyQueue<Scheduled>([], (a, b) => a.time - b.time || a.order - b.order);
  #nextOrder = 0;

  /** Time of the next action in microseconds; Infinity if the queue is empty. */
  get nextTime(): number {
    return this.#heap.peek()?.time ?? Infinity;
  }

  /** Adds an action at `time`, in microseconds. */
  push(time: number, action: Action): void {
    this.#heap.push({ time, order: this.#nextOrder++, action });
  }

  /** Removes and returns the next action; undefined if the queue is empty. */
  pop(): Action | undefined {
    return this.#heap.pop()?.action;
  }
}
