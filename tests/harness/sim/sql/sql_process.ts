/**
 * The clock and the worker threads of one simulated process, as its SQL database sees them.
 *
 * @module
 */

import { BackgroundEngine } from "../../../../src/embed/sqlite_machine/engine/worker.ts";
import type { EngineThread, ThreadSource } from "../../../../src/embed/sqlite_machine/threads.ts";
import type { Clock } from "../../../../src/node/mod.ts";
import { type SqlWorld, STEP_ROUNDS } from "./sql_world.ts";

/** Returns a thread that runs on the event loop, and awaits `delay` before and after each call. */
export function inlineThread(delay: () => Promise<void> | void = () => {}): EngineThread {
  const engine = new BackgroundEngine();
  return {
    async call(method, ...args) {
      await delay();
      const value = Reflect.apply(engine[method], engine, args);
      await delay();
      return value;
    },
    release() {},
  };
}

/** Runs timers and threads on virtual time. */
export class SqlProcess implements Clock, ThreadSource {
  readonly #sql: SqlWorld;
  readonly #clock: Clock;
  /** The pending timers that a holder of SQLite's writer may be waiting for. */
  readonly #yields = new Set<() => void>();
  #hurries = 0;
  #workMs = 0;

  /** @param clock The node's clock, whose timers respect pauses and crashes. */
  constructor(sql: SqlWorld, clock: Clock) {
    this.#sql = sql;
    this.#clock = clock;
  }

  now(): number {
    const { random, slowPerMille, pace } = this.#sql;
    // Statements take no virtual time, so no round would otherwise reach its time limits.
    if (random.hits(slowPerMille)) this.#workMs += random.hits(900) ? 30 : 600;
    return this.#clock.now() * pace + this.#workMs;
  }

  every(intervalMs: number, run: () => void): () => void {
    return this.#clock.every(intervalMs / this.#sql.pace, this.#flushing(run));
  }

  after(delayMs: number, run: () => void): () => void {
    if (delayMs === 0) return this.#yield(0, run);
    return this.#clock.after(delayMs / this.#sql.pace, this.#flushing(run));
  }

  acquire(): Promise<EngineThread> {
    const { random, count } = this.#sql;
    count("threads acquired");
    const delay = () => new Promise<void>((wake) => this.#yield(random.skewed(0, 10), wake));
    return Promise.resolve(inlineThread(delay));
  }

  /** Runs work that waits for the writer while no timer fires: during real I/O, or after a crash. */
  async withoutDelays(work: () => void | Promise<void>): Promise<void> {
    this.#hurries++;
    try {
      for (const fire of this.#yields) fire();
      await work();
    } finally {
      this.#hurries--;
    }
  }

  #yield(delayMs: number, run: () => void): () => void {
    const fire = this.#flushing(() => this.#yields.delete(fire) && run());
    this.#yields.add(fire);
    if (this.#hurries > 0) void Promise.resolve().then(fire);
    else this.#clock.after(delayMs, fire);
    return () => this.#yields.delete(fire);
  }

  #flushing(run: () => unknown): () => void {
    return () => {
      this.#sql.world.requestFlush(STEP_ROUNDS);
      run();
    };
  }
}
