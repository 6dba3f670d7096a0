/**
 * When a client of `Maintenance.Snapshot` is too slow. Until it has all of it, the store's write-ahead log
 * grows by everything written, and the node's log cannot shrink.
 *
 * @module
 */

/** Snapshots that clients read at a time; further ones are refused. */
export const CLIENT_SNAPSHOTS_MAX = 2;

/** The least that a client must take in each window, in bytes a second. */
export const SNAPSHOT_BYTES_PER_SECOND_MIN: number = 1024 * 1024;

/** The length of a window, in milliseconds. */
const WINDOW_MS = 60_000;

/**
 * How large the write-ahead log of the store may get for the sake of a client, in bytes. The checkpoint
 * afterwards holds the event loop for 2 to 5 ms a MiB of it.
 */
export const SNAPSHOT_LOG_BYTES_MAX: number = 256 * 1024 * 1024;

/** How often the size of that log is looked at, in milliseconds. */
const LOOK_MS = 1_000;

/** How one client gets on. */
export class SnapshotPace {
  readonly #logBytes: () => number;
  readonly #logBytesBefore: number;
  #windowStart: number;
  #windowBytes = 0;
  #lookedAt: number;

  /**
   * @param logBytes tells how large the write-ahead log is.
   * @param now milliseconds of a clock that never goes back, also below.
   */
  constructor(logBytes: () => number, now: number) {
    this.#logBytes = logBytes;
    this.#logBytesBefore = logBytes();
    this.#windowStart = this.#lookedAt = now;
  }

  /** The client has taken so many bytes in all. Returns why it is given up, if it is. */
  took(bytes: number, now: number): string | undefined {
    const elapsedMs = now - this.#windowStart;
    if (elapsedMs >= WINDOW_MS) {
      const perSecond = (bytes - this.#windowBytes) * 1000 / elapsedMs;
      if (perSecond < SNAPSHOT_BYTES_PER_SECOND_MIN) {
        return `its client took ${Math.floor(perSecond / 1024)} KiB a second, which is less than ` +
          `${SNAPSHOT_BYTES_PER_SECOND_MIN / 1024}`;
      }
      this.#windowStart = now;
      this.#windowBytes = bytes;
    }
    if (now - this.#lookedAt < LOOK_MS) return undefined;
    this.#lookedAt = now;
    const logBytes = this.#logBytes();
    // One that was long before shrinks with the next writes.
    if (logBytes <= Math.max(SNAPSHOT_LOG_BYTES_MAX, this.#logBytesBefore)) return undefined;
    return `the write-ahead log grew to ${Math.floor(logBytes / 2 ** 20)} MiB meanwhile`;
  }
}
