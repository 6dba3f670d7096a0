/**
 * Waits for the previous process of a member to stop. A node releases the lock on its storage last,
 * after its ports and state machines, so they are free for the process that gets the lock.
 *
 * @module
 */

import { abortable } from "../../base/abortable.ts";
import { type Clock, SYSTEM_CLOCK } from "../../node/mod.ts";
import { checkInteger, type Logger, RaftError } from "../../raft/mod.ts";

/** Interval between attempts. The member is out of service for up to this long. */
const RETRY_MS = 25;

/** The options of `open` that govern the wait. */
interface WaitOptions {
  readonly lockTimeoutMs?: number | undefined;
  readonly signal?: AbortSignal | undefined;
  readonly clock?: Clock | undefined;
  readonly logger?: Logger | undefined;
}

/** One deadline for all the steps of `open` that a predecessor can block. */
export class PredecessorWait {
  readonly #options: WaitOptions;
  readonly #clock: Clock;
  readonly #deadline: number;

  /** @throws ConfigError if `lockTimeoutMs` is invalid. */
  constructor(options: WaitOptions) {
    const { lockTimeoutMs = 0, clock = SYSTEM_CLOCK } = this.#options = options;
    if (lockTimeoutMs !== Infinity) checkInteger("lockTimeoutMs", lockTimeoutMs, 0);
    this.#clock = clock;
    this.#deadline = clock.now() + lockTimeoutMs;
  }

  get remainingMs(): number {
    return Math.max(0, Math.ceil(this.#deadline - this.#clock.now()));
  }

  /**
   * Repeats a step while the storage is locked. Throws its last error at the deadline.
   *
   * @param isHeld Recognizes the error for another resource that a predecessor may hold.
   */
  async retry<Value>(
    step: () => Value | Promise<Value>,
    isHeld?: (error: RaftError) => boolean,
  ): Promise<Value> {
    const { signal, logger } = this.#options;
    for (let attempt = 1;; attempt++) {
      try {
        return await step();
      } catch (error) {
        if (!(error instanceof RaftError) || this.remainingMs === 0) throw error;
        if (error.code !== "STORAGE_LOCKED" && !isHeld?.(error)) throw error;
        if (attempt === 1) logger?.info(`waiting for the previous process to stop: ${error.code}`);
      }
      const pause = new Promise<void>((resolve) => this.#clock.after(RETRY_MS, resolve));
      await abortable(pause, signal, () => signal!.reason);
    }
  }
}
