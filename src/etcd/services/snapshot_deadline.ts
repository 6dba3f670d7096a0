/**
 * Limits for slow `Maintenance.Snapshot` clients. An open snapshot can block checkpoints; the
 * store's does once a history compaction has started. The write-ahead log then grows with every
 * write, and the Raft log cannot be compacted.
 *
 * @module
 */

/** Maximum number of concurrent client snapshots. Further requests are rejected. */
export const CLIENT_SNAPSHOTS_MAX = 2;

/** Minimum download rate of a snapshot client, averaged over each window. */
export const SNAPSHOT_BYTES_PER_SECOND_MIN: number = 1024 * 1024;

/** Length of the window over which the download rate is measured. */
const WINDOW_MS = 60_000;

/**
 * Maximum size of the store's write-ahead log during a client snapshot. The checkpoint that follows
 * blocks the event loop for 2 to 5 ms per MiB.
 */
export const SNAPSHOT_LOG_BYTES_MAX: number = 256 * 1024 * 1024;

/** Interval between checks of the write-ahead log size. */
const CHECK_INTERVAL_MS = 1_000;

/** Monitors the download rate and write-ahead log growth of one snapshot stream. */
export class SnapshotMonitor {
  readonly #logBytes: () => number;
  readonly #logBytesBefore: number;
  #windowStart: number;
  #windowBytes = 0;
  #checkedAt: number;

  /**
   * @param logBytes returns the size of the write-ahead log.
   * @param now the current time in milliseconds on a monotonic clock.
   */
  constructor(logBytes: () => number, now: number) {
    this.#logBytes = logBytes;
    this.#logBytesBefore = logBytes();
    this.#windowStart = this.#checkedAt = now;
  }

  /** Records the total bytes sent so far. Returns the reason to abort the stream, if any. */
  record(bytes: number, now: number): string | undefined {
    const elapsedMs = now - this.#windowStart;
    if (elapsedMs >= WINDOW_MS) {
      const perSecond = (bytes - this.#windowBytes) * 1000 / elapsedMs;
      if (perSecond < SNAPSHOT_BYTES_PER_SECOND_MIN) {
        return `the client read ${Math.floor(perSecond / 1024)} KiB/s, below the minimum of ` +
          `${SNAPSHOT_BYTES_PER_SECOND_MIN / 1024} KiB/s`;
      }
      this.#windowStart = now;
      this.#windowBytes = bytes;
    }
    if (now - this.#checkedAt < CHECK_INTERVAL_MS) return undefined;
    this.#checkedAt = now;
    const logBytes = this.#logBytes();
    // Tolerate a write-ahead log that was already this large: later writes shrink it.
    if (logBytes <= Math.max(SNAPSHOT_LOG_BYTES_MAX, this.#logBytesBefore)) return undefined;
    return `the write-ahead log grew to ${Math.floor(logBytes / 2 ** 20)} MiB during the transfer`;
  }
}
