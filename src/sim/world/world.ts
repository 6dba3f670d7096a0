/**
 * The simulation's event loop and shared state: virtual time, event queue, trace and coverage.
 *
 * @module
 */

import { setImmediate } from "node:timers/promises";
import TinyQueue from "tinyqueue";
import { Coverage } from "./coverage.ts";
import type { Environment } from "./environment.ts";
import { Trace } from "./trace.ts";

/** Receives the lines of a readable trace. */
export type TraceSink = (line: string) => void;

type Action = () => void;

interface Scheduled {
  readonly time: number;
  readonly order: number;
  readonly action: Action;
}

/** A pending wait for a condition, with a deadline. */
interface Watch {
  readonly holds: () => boolean;
  readonly end: number;
  readonly then: (held: boolean) => void;
}

/**
 * Microtask rounds run as part of one event. This is enough for the promise chain after a write or
 * an applied batch. Longer chains, such as startup or snapshots, continue during later events.
 */
const MICROTASK_ROUNDS = 10;

/** Virtual time, event queue, trace and coverage of one run. */
export class World {
  environment: Environment;
  readonly coverage: Coverage = new Coverage();
  readonly trace: Trace = new Trace();
  /** Writes a line of the readable trace, if there is one. */
  readonly log: TraceSink | undefined;
  /** Microseconds of virtual time since the start. */
  now = 0;
  /** Number of events run so far. */
  steps = 0;
  /** The order is total, so a seed's replay does not depend on the heap implementation. */
  readonly #queue = new TinyQueue<Scheduled>([], (a, b) => a.time - b.time || a.order - b.order);
  #nextOrder = 0;
  #watches: Watch[] = [];
  /** Actions to run after the current event's microtasks. */
  #soon: Action[] = [];
  /** Microtask rounds remaining for the current event. */
  #roundsLeft = 0;
  /** Real asynchronous work that must finish before the next event. */
  #externalWork: Promise<void>[] = [];
  #lastExternal: Promise<void> = Promise.resolve();
  #failure: { readonly error: unknown } | undefined;

  constructor(environment: Environment, sink?: TraceSink) {
    this.environment = environment;
    this.log = sink && ((text) => sink(`${(this.now / 1000).toFixed(3).padStart(10)} ${text}`));
  }

  /** Whether the run injects faults. */
  get hasFaults(): boolean {
    return this.environment.faultIntervalUs !== Infinity;
  }

  /** The shortest election timeout, in microseconds. */
  get electionTimeoutUs(): number {
    return this.environment.electionTick * this.environment.tickUs;
  }

  /** Makes the network, disks and state machines fast, so that checks can set tight deadlines. */
  speedUp(): void {
    const { delayMinUs, diskMinUs } = this.environment;
    const latencies = { delayMaxUs: delayMinUs + 300, diskMaxUs: diskMinUs + 300 };
    this.environment = { ...this.environment, ...latencies, applyMaxUs: 300, turnMaxUs: 0 };
  }

  /** Schedules an action after `delayUs` microseconds of virtual time. */
  schedule(delayUs: number, action: Action): void {
    this.#queue.push({ time: this.now + delayUs, order: this.#nextOrder++, action });
  }

  /** Makes pending promise continuations run before the next event. */
  requestFlush(rounds: number = MICROTASK_ROUNDS): void {
    this.#roundsLeft = Math.max(this.#roundsLeft, rounds);
  }

  /** Runs an action after the current event and its microtasks, without advancing virtual time. */
  soon(action: Action): void {
    this.#soon.push(action);
  }

  /** Delays the next event until real asynchronous work, such as file I/O, completes. */
  holdFor(work: Promise<void>): void {
    this.#externalWork.push(work);
    this.requestFlush();
  }

  /** Implements `SimContext.external`. */
  external<Value>(work: () => Promise<Value>): Promise<Value> {
    // Drain all other microtasks first, so that the run does not depend on how long the work takes.
    const result = this.#lastExternal.then(work).finally(() => setImmediate());
    this.#lastExternal = result.then(() => {}, (error) => this.fail(error));
    this.holdFor(this.#lastExternal);
    return result;
  }

  /** Fails the run after the current event. Use where a thrown error would be swallowed. */
  fail(error: unknown): void {
    this.#failure ??= { error };
  }

  /**
   * Evaluates `holds` after each event. Calls `then` once: with true when the condition holds, or
   * with false after `timeoutUs`. Does not add an event to the queue.
   */
  watch(holds: () => boolean, timeoutUs: number, then: (held: boolean) => void): void {
    this.#watches.push({ holds, end: this.now + timeoutUs, then });
  }

  /** Runs events in order until `isOver`, which is checked before each event, returns true. */
  async run(isOver: () => boolean): Promise<void> {
    while (!isOver()) {
      const { time, action } = this.#queue.pop()!;
      this.now = time;
      this.steps++;
      this.trace.add(this.now);
      action();
      await this.#settle();
      if (this.#watches.length > 0) {
        this.#checkWatches();
        await this.#settle();
      }
      if (this.#failure !== undefined) throw this.#failure.error;
    }
  }

  /** Runs events for `durationUs` microseconds of virtual time. */
  runFor(durationUs: number): Promise<void> {
    const end = this.now + durationUs;
    return this.run(() => this.now >= end);
  }

  async #settle(): Promise<void> {
    while (this.#roundsLeft > 0 || this.#soon.length > 0 || this.#externalWork.length > 0) {
      if (this.#externalWork.length > 0) {
        await Promise.all(this.#externalWork.splice(0));
        this.requestFlush();
      }
      // The remaining promises depend on no real I/O, so running microtasks is enough.
      while (this.#roundsLeft > 0) {
        this.#roundsLeft--;
        await undefined;
      }
      for (const action of this.#soon.splice(0)) action();
    }
  }

  #checkWatches(): void {
    const watches = this.#watches;
    this.#watches = [];
    for (const watch of watches) {
      const held = watch.holds();
      if (held || this.now >= watch.end) watch.then(held);
      else this.#watches.push(watch);
    }
  }
}
