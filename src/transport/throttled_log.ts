/**
 * Suppresses repeated warnings. A warning is logged again only after its cause was resolved or it
 * has not occurred for a minute.
 *
 * @module
 */

import type { Logger } from "../raft/mod.ts";

/** Time without an occurrence after which a warning is no longer suppressed. */
export const QUIET_PERIOD_MS = 60_000;

/** Maximum number of tracked warning keys. The oldest key is evicted first. */
export const WARNING_KEYS_MAX = 1024;

interface Episode {
  lastMs: number;
  suppressed: number;
}

/** A logger that deduplicates warnings by key. */
export class ThrottledLog {
  readonly #logger: Logger;
  readonly #nowMs: () => number;
  readonly #isPeriodic: boolean;
  readonly #episodes = new Map<string, Episode>();

  /**
   * @param nowMs Monotonic clock in milliseconds.
   * @param isPeriodic Whether a warning that keeps occurring is logged again every minute.
   */
  constructor(logger: Logger, nowMs: () => number, { isPeriodic = false } = {}) {
    this.#isPeriodic = isPeriodic;
    this.#logger = logger;
    this.#nowMs = nowMs;
  }

  /** Logs a warning, unless a warning with the same key occurred recently. */
  warn(key: string, text: string): void {
    const now = this.#nowMs();
    const episode = this.#episodes.get(key);
    if (episode !== undefined && now - episode.lastMs < QUIET_PERIOD_MS) {
      if (!this.#isPeriodic) episode.lastMs = now;
      episode.suppressed++;
      return;
    }
    const again = episode === undefined || episode.suppressed === 0
      ? ""
      : ` (${episode.suppressed} similar warnings suppressed)`;
    this.#episodes.delete(key);
    if (this.#episodes.size >= WARNING_KEYS_MAX) {
      this.#episodes.delete(this.#episodes.keys().next().value!);
    }
    this.#episodes.set(key, { lastMs: now, suppressed: 0 });
    this.#logger.warn(text + again);
  }

  /** Clears the warning for `key`. Returns whether it was active. */
  resolve(key: string): boolean {
    return this.#episodes.delete(key);
  }
}
