/**
 * Rate-limited logging of exceeded limits: the first rejection immediately, then one summary per
 * minute.
 *
 * @module
 */

import type { Logger } from "../../api/raft.ts";

/** Minimum interval between log lines for the same limit, in milliseconds. */
const PAUSE_MS = 60_000;

/** Logging state for one limit. */
interface Rejected {
  /** Time since the last log line. */
  sinceMs: number;
  /** Rejections since the last log line. */
  suppressed: number;
  last: string;
}

/** Logs rejections, throttled separately for each limit. */
export class RejectionLog {
  readonly #logger: Logger;
  readonly #rejected = new Map<string, Rejected>();

  constructor(logger: Logger) {
    this.#logger = logger;
  }

  /** Records a rejection. `limit` is the throttling key and must have low cardinality. */
  add(limit: string, text: string): void {
    const rejected = this.#rejected.get(limit);
    if (rejected !== undefined) {
      rejected.suppressed++;
      rejected.last = text;
      return;
    }
    this.#rejected.set(limit, { sinceMs: 0, suppressed: 0, last: text });
    this.#logger.warn(text);
  }

  /** Advances time and logs the summaries that are due. */
  tick(tickMs: number): void {
    for (const [limit, rejected] of this.#rejected) {
      rejected.sinceMs += tickMs;
      if (rejected.sinceMs < PAUSE_MS) continue;
      if (rejected.suppressed === 0) {
        this.#rejected.delete(limit);
        continue;
      }
      this.#logger.warn(`${rejected.last}; ${rejected.suppressed} times in the last minute`);
      rejected.sinceMs = 0;
      rejected.suppressed = 0;
    }
  }
}
