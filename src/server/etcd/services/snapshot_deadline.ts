/**
 * Limits for slow `Maintenance.Snapshot` clients. An open snapshot can block checkpoints; the
 * store's does once a history compaction has started. The write-ahead log then grows with every
 * write, and the Raft log cannot be compacted.
 *
 * @module
 */

import { ETCD_API_OPTIONS } from "../api_options.ts";

/** Maximum number of concurrent client snapshots. Further requests are queued. */
export const CLIENT_SNAPSHOTS_MAX = 2;

/** Minimum download rate of a snapshot client while others are queued, averaged over each window. */
export const SNAPSHOT_BYTES_PER_SECOND_MIN: number = 1024 * 1024;

/** Length of the window over which the download rate is measured. */
const WINDOW_MS = 60_000;

/** Interval between checks of the write-ahead log size. */
const CHECK_INTERVAL_MS = 1_000;

/** A limit on the write-ahead log, with the name of its option for the error message. */
export interface LogLimit {
  readonly bytes: number;
  readonly option: string;
}

/** Monitors the download rate and write-ahead log growth of one snapshot stream. */
export class SnapshotMonitor {
  readonly #logBytes: () => number;
  readonly #logBytesMax: number;
  readonly #advice: string;
  #windowStart: number;
  #windowBytes = 0;
  #checkedAt: number;

  /**
   * @param logBytes returns the size of the write-ahead log.
   * @param now the current time in milliseconds on a monotonic clock.
   */
  constructor(logBytes: () => number, now: number, limit?: LogLimit) {
    this.#logBytes = logBytes;
    // Tolerate a write-ahead log that is already larger: later writes shrink it.
    this.#logBytesMax = Math.max(
      limit?.bytes ?? ETCD_API_OPTIONS.backupWalBytesMax.default,
      logBytes(),
    );
    this.#advice = limit === undefined ? "" : `: retry, or raise ${limit.option}`;
    this.#windowStart = this.#checkedAt = now;
  }

  /**
   * Records the total bytes sent so far. Returns the reason to abort the stream, if any.
   *
   * @param isContended whether other snapshots are queued.
   */
  record(bytes: number, now: number, isContended: boolean): string | undefined {
    const elapsedMs = now - this.#windowStart;
    if (elapsedMs >= WINDOW_MS) {
      const perSecond = (bytes - this.#windowBytes) * 1000 / elapsedMs;
      if (isContended && perSecond < SNAPSHOT_BYTES_PER_SECOND_MIN) {
        return `the client read ${Math.floor(perSecond / 1024)} KiB/s, below the minimum of ` +
          `${SNAPSHOT_BYTES_PER_SECOND_MIN / 1024} KiB/s while other snapshots are queued`;
      }
      this.#windowStart = now;
      this.#windowBytes = bytes;
    }
    if (now - this.#checkedAt < CHECK_INTERVAL_MS) return undefined;
    this.#checkedAt = now;
    const logBytes = this.#logBytes();
    if (logBytes <= this.#logBytesMax) return undefined;
    return `the write-ahead log grew to ${Math.floor(logBytes / 2 ** 20)} MiB during the transfer` +
      this.#advice;
  }
}

/** Limits concurrent snapshots. Unlike with `p-limit`, a cancelled call leaves the queue at once. */
export class Slots {
  #free = CLIENT_SNAPSHOTS_MAX;
  readonly #queue = new Set<() => void>();

  get isContended(): boolean {
    return this.#queue.size > 0;
  }

  /** Resolves with true once the caller has a slot, or with false if `signal` aborts first. */
  take(signal: AbortSignal): Promise<boolean> {
    return new Promise((resolve) => {
      if (signal.aborted) return resolve(false);
      if (this.#free > 0) {
        this.#free--;
        return resolve(true);
      }
      const admit = (): void => resolve(true);
      this.#queue.add(admit);
      signal.addEventListener("abort", () => this.#queue.delete(admit) && resolve(false));
    });
  }

  release(): void {
    const [next] = this.#queue;
    if (this.#queue.delete(next)) next();
    else this.#free++;
  }
}
