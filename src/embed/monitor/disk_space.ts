/**
 * Low disk space warning. A node stops when the disk of its data directory is full.
 *
 * @module
 */

import { statfs } from "node:fs/promises";
import { clearInterval, setInterval } from "node:timers";
import type { Logger } from "../../raft/mod.ts";

/** Interval between disk space checks in milliseconds. */
const CHECK_INTERVAL_MS = 60_000;

/** Fraction of free disk space below which a warning is logged. */
export const FREE_FRACTION_MIN = 0.1;

/** Returns the free and total bytes of the file system that contains a directory. */
export type ReadSpace = (directory: string) => Promise<{ free: number; total: number }>;

/** Periodically checks the free disk space of a directory. */
export class DiskSpaceMonitor {
  readonly #directory: string;
  readonly #logger: Logger;
  readonly #read: ReadSpace;
  readonly #timer: ReturnType<typeof setInterval>;
  #isLow = false;
  /** Free fraction of the disk at the last check, or undefined if unknown. */
  freeFraction: number | undefined;

  /** Starts monitoring, with an immediate first check. */
  constructor(directory: string, logger: Logger, read: ReadSpace = readSpace) {
    this.#directory = directory;
    this.#logger = logger;
    this.#read = read;
    this.#timer = setInterval(() => void this.check(), CHECK_INTERVAL_MS);
    this.#timer.unref();
    void this.check();
  }

  /** Checks free space and warns once each time it drops below the threshold. Never rejects. */
  async check(): Promise<void> {
    try {
      const { free, total } = await this.#read(this.#directory);
      this.freeFraction = total === 0 ? undefined : free / total;
      const isLow = free < FREE_FRACTION_MIN * total;
      if (isLow && !this.#isLow) {
        const [percent, left] = [Math.floor(100 * free / total), Math.floor(free / 2 ** 20)];
        this.#logger.warn(
          `the disk of ${this.#directory} is nearly full: ${left} MiB are free, ${percent} %`,
        );
      }
      this.#isLow = isLow;
    } catch {
      // Some file systems do not support statfs.
    }
  }

  stop(): void {
    clearInterval(this.#timer);
  }
}

/** Returns the free and total bytes of the file system that contains `directory`. */
async function readSpace(directory: string): Promise<{ free: number; total: number }> {
  const { bavail, blocks, bsize } = await statfs(directory);
  return { free: bavail * bsize, total: blocks * bsize };
}
