/**
 * Tells the log when a limit refuses somebody: at once, and then once a minute, however many there are.
 *
 * @module
 */

import type { Logger } from "../../raft/mod.ts";

/** The least time between two lines, in milliseconds. */
const PAUSE_MS = 60_000;

/** What was refused for one reason. */
interface Rejected {
  /** How long ago the last line was written. */
  sinceMs: number;
  /** How many came after it. */
  more: number;
  last: string;
}

/** Rejections by their reasons. */
export class RejectionLog {
  readonly #logger: Logger;
  readonly #refused = new Map<string, Rejected>();

  constructor(logger: Logger) {
    this.#logger = logger;
  }

  /** Somebody was refused. @param limit the reason: few in number, unlike the text. */
  add(limit: string, text: string): void {
    const refused = this.#refused.get(limit);
    if (refused !== undefined) {
      refused.more++;
      refused.last = text;
      return;
    }
    this.#refused.set(limit, { sinceMs: 0, more: 0, last: text });
    this.#logger.warn(text);
  }

  /** So much time has passed. */
  tick(tickMs: number): void {
    for (const [limit, refused] of this.#refused) {
      refused.sinceMs += tickMs;
      if (refused.sinceMs < PAUSE_MS) continue;
      if (refused.more === 0) {
        this.#refused.delete(limit);
        continue;
      }
      this.#logger.warn(`${refused.last}; ${refused.more} times in the last minute`);
      refused.sinceMs = 0;
      refused.more = 0;
    }
  }
}
