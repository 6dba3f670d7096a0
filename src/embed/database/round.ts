/**
 * Runs the functions of waiting transactions one after another in one speculation, so that they do
 * not conflict with each other. Those that finish form a chain: each has seen the writes of those
 * before it. A function that waits for anything but its statements is parked. Its writes are undone
 * when something else needs the writer, and replayed and compared when it continues.
 *
 * @module
 */

import type { Speculation } from "../sqlite_machine/mod.ts";
import type { Attempt } from "./attempt.ts";
import { delay, type Host } from "./host.ts";

/**
 * Microtasks after which a function without a new statement counts as parked. Query builders need
 * up to about 50. Runtimes have no common way to run code once the microtask queue is empty, and a
 * wrong guess costs only a replay.
 */
const MICROTASKS_MAX = 200;

/** Time for which speculation may block the event loop. */
export const SLICE_MS = 25;

/** Time for which one function may keep the log waiting, apart from its replay and one statement. */
const WRITER_MS_MAX = 500;

/** Statements that run between two checks of the time. */
const CHUNK_STATEMENTS = 256;

/** Runs the rounds of one member, one at a time. */
export class RoundRunner {
  readonly #host: Host;
  #speculation: Speculation | undefined;
  #isBackground = false;
  #isSuspended = false;
  /** The attempt whose entry is open in the speculation. */
  #open: Attempt | undefined;
  #chain: Attempt[] = [];
  /** The ID of the last write in the state that the speculation began with. */
  #base = "";
  #yieldedAt = 0;

  constructor(host: Host) {
    this.#host = host;
  }

  /** Whether an attempt can run in the current round. */
  accepts(attempt: Attempt): boolean {
    if (this.#chain.length === 0) return true;
    return attempt.state !== "validating" && !attempt.isBackground && !this.#isBackground;
  }

  /** Runs an attempt until it ends, is parked, or must continue in another round. */
  async run(attempt: Attempt): Promise<void> {
    const { clock } = this.#host;
    const speculation = await this.#enter(attempt);
    const endsAt = clock.now() + WRITER_MS_MAX;
    while (!attempt.isSettled) {
      if (attempt.isBackground !== this.#isBackground) return;
      const statements = attempt.requested(CHUNK_STATEMENTS);
      if (statements.length === 0) break;
      // A schema change is expected to take long, and would be repeated by each replay.
      if (clock.now() > endsAt && !(attempt.isBackground && attempt.hasWrites)) return;
      attempt.respond(await speculation.run(statements));
      if (clock.now() - this.#yieldedAt > SLICE_MS) await this.#yield();
      for (let left = MICROTASKS_MAX; left > 0 && attempt.isWaiting; left--) await undefined;
    }
    if (attempt.isWaiting) attempt.parked();
    else if (attempt.state === "validating" && !attempt.isChained) attempt.succeed();
    else if (attempt.state === "committing") {
      this.#open = undefined;
      attempt.state = "proposed";
      this.#chain.push(attempt);
      // A failure here may rest on stale data, so the log decides on it.
      await speculation.keep();
    }
  }

  /**
   * Ends the round, and releases the writer.
   *
   * @returns The attempts to propose, in order, and the ID of the write that the first one follows.
   */
  async finish(): Promise<{ chain: Attempt[]; base: string }> {
    if (this.#chain.length > 0 || this.#open === undefined || this.#open.isSettled) {
      await this.#end();
    } else if (!this.#isSuspended) {
      this.#isSuspended = true;
      await this.#speculation!.suspend();
    }
    return { chain: this.#chain.splice(0), base: this.#base };
  }

  /** Ends the round after an error of this member, such as a full disk. */
  async abandon(error: unknown): Promise<void> {
    for (const attempt of this.#chain.splice(0)) attempt.fail(error);
    await this.#end().catch(() => {});
  }

  /** Returns whether the speculation holds the writes of an attempt. */
  holds(attempt: Attempt): boolean {
    return this.#open === attempt;
  }

  /** Returns a speculation in which the attempt's steps have run, unless it has conflicted. */
  async #enter(attempt: Attempt): Promise<Speculation> {
    const { machine, clock } = this.#host;
    if (this.#isSuspended) {
      this.#isSuspended = false;
      this.#yieldedAt = clock.now();
      if (!this.#speculation!.resume()) await this.#end();
    }
    if (this.#isBackground !== attempt.isBackground && this.#chain.length === 0) await this.#end();
    if (this.#speculation === undefined) {
      this.#isBackground = attempt.isBackground;
      this.#speculation = await machine.speculate(attempt.isBackground);
      this.#base = machine.metadata.lastWrite;
      this.#yieldedAt = clock.now();
    }
    const speculation = this.#speculation;
    if (this.#open === attempt) return speculation;
    if (this.#open !== undefined) await speculation.discard();
    this.#open = attempt;
    // A function that ends during the replay may have seen counts of two states.
    attempt.isChained = true;
    await speculation.enter({ ...attempt.context, isBackground: this.#isBackground });
    for (let at = 0; at < attempt.steps.length && !attempt.isSettled; at += CHUNK_STATEMENTS) {
      attempt.replayed(at, await speculation.run(attempt.steps.slice(at, at + CHUNK_STATEMENTS)));
      if (clock.now() - this.#yieldedAt > SLICE_MS) await this.#yield();
    }
    attempt.isChained = this.#chain.length > 0;
    return speculation;
  }

  async #end(): Promise<void> {
    const speculation = this.#speculation;
    this.#speculation = this.#open = undefined;
    this.#isSuspended = false;
    await speculation?.end();
  }

  /** Lets heartbeats and timers run. The log still waits for the writer. */
  async #yield(): Promise<void> {
    await delay(this.#host.clock, 0);
    this.#yieldedAt = this.#host.clock.now();
  }
}
