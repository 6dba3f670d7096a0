/**
 * What every part of a simulated world shares: virtual time, the future, the trace, the counts.
 *
 * @module
 */

import { Coverage } from "./coverage.ts";
import type { Environment } from "./environment.ts";
import { type Action, EventQueue } from "./event_queue.ts";
import { Trace, type TraceSink } from "./trace.ts";

/** Somebody who waits for a moment. */
interface Watch {
  readonly holds: () => boolean;
  readonly end: number;
  readonly then: (held: boolean) => void;
}

/**
 * How many links of a chain of promises belong to the event that began it: all that follows from a write or a
 * batch. A start or a snapshot goes on with the next events.
 */
const LINKS = 10;

/** Time, future, trace and counts of one run. */
export class World {
  readonly environment: Environment;
  readonly coverage: Coverage = new Coverage();
  readonly trace: Trace;
  readonly #queue: EventQueue = new EventQueue();
  #watches: Watch[] = [];
  /** What happens once all is there that came with the current event. */
  #soon: Action[] = [];
  /** How long the promises are given to bring all that belongs to the current event. */
  #links = 0;
  /** What happens outside this world, and belongs to the current event all the same. */
  #outside: Promise<void>[] = [];
  #failure: { readonly error: unknown } | undefined;
  #now = 0;
  #steps = 0;

  constructor(environment: Environment, sink?: TraceSink) {
    this.environment = environment;
    this.trace = new Trace(sink);
  }

  /** Microseconds of virtual time since the start. */
  get now(): number {
    return this.#now;
  }

  /** How much has happened. */
  get steps(): number {
    return this.#steps;
  }

  /** Lets something happen later. */
  schedule(delayUs: number, action: Action): void {
    this.#queue.push(this.#now + delayUs, action);
  }

  /** Promises have something to go on with: all that they bring belongs to the current event. */
  stir(): void {
    this.#links = LINKS;
  }

  /** Lets something happen after the current event and all that it has brought, at the same time. */
  soon(action: Action): void {
    this.#soon.push(action);
  }

  /** Lets nothing else happen before something real has, as work on files. */
  holdFor(work: Promise<void>): void {
    this.#outside.push(work);
    this.stir();
  }

  /** Ends the run with the current event. For errors where nobody would hear of them. */
  fail(error: unknown): void {
    this.#failure ??= { error };
  }

  /**
   * Waits for a moment: asks after each step whether `holds`, for `patienceUs` at most, and says so
   * once. What waits costs nothing while nobody does, and is no event of its own.
   */
  watch(holds: () => boolean, patienceUs: number, then: (held: boolean) => void): void {
    this.#watches.push({ holds, end: this.#now + patienceUs, then });
  }

  /** Lets one thing after another happen until `isOver` says so, which is asked before each. */
  async run(isOver: () => boolean): Promise<void> {
    while (!isOver()) {
      this.#now = this.#queue.nextTime;
      this.#steps++;
      this.trace.add(this.#now);
      this.#queue.pop()!();
      await this.#settle();
      if (this.#watches.length > 0) {
        this.#tellWatches();
        await this.#settle();
      }
      if (this.#failure !== undefined) throw this.#failure.error;
    }
  }

  async #settle(): Promise<void> {
    while (this.#links > 0 || this.#soon.length > 0) {
      if (this.#outside.length > 0) {
        await Promise.all(this.#outside.splice(0));
        this.stir();
      }
      // No other promise of a simulated node waits for anything real.
      while (this.#links > 0) {
        this.#links--;
        await undefined;
      }
      for (const action of this.#soon.splice(0)) action();
    }
  }

  /** Writes a line of the readable trace; build it only when `trace.verbose`. */
  line(text: string): void {
    this.trace.line(this.#now, text);
  }

  #tellWatches(): void {
    const watches = this.#watches;
    this.#watches = [];
    for (const watch of watches) {
      const held = watch.holds();
      if (held || this.#now >= watch.end) watch.then(held);
      else this.#watches.push(watch);
    }
  }
}
