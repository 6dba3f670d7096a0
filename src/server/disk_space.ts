/**
 * Warns when the disk of a node's data is nearly full. A full one is final for the node: it stops.
 *
 * @module
 */

import { statfs } from "node:fs/promises";
import { clearInterval, setInterval } from "node:timers";
import type { Logger } from "../raft/mod.ts";

/** How often is looked, in milliseconds. */
const LOOK_MS = 60_000;

/** The free part of the disk below which a warning is logged. */
export const FREE_PART_MIN = 0.1;

/** How much of a file system is free, and how much it holds, in bytes. */
export type ReadSpace = (directory: string) => Promise<{ free: number; total: number }>;

/** Watches the disk of a folder until it is stopped. */
export class DiskSpaceWatch {
  readonly #directory: string;
  readonly #logger: Logger;
  readonly #read: ReadSpace;
  readonly #timer: ReturnType<typeof setInterval>;
  #isLow = false;
  /** The part that was free when it was looked at last; undefined where that is not known. */
  freePart: number | undefined;

  /** Begins at once. */
  constructor(directory: string, logger: Logger, read: ReadSpace = readSpace) {
    this.#directory = directory;
    this.#logger = logger;
    this.#read = read;
    this.#timer = setInterval(() => void this.look(), LOOK_MS);
    this.#timer.unref();
    void this.look();
  }

  /** Looks now: warns once each time that little is left. Never rejects. */
  async look(): Promise<void> {
    try {
      const { free, total } = await this.#read(this.#directory);
      this.freePart = total === 0 ? undefined : free / total;
      const isLow = free < FREE_PART_MIN * total;
      if (isLow && !this.#isLow) {
        const [part, left] = [Math.floor(100 * free / total), Math.floor(free / 2 ** 20)];
        this.#logger.warn(
          `the disk of ${this.#directory} is nearly full: ${left} MiB are free, ${part} %`,
        );
      }
      this.#isLow = isLow;
    } catch {
      // Not every file system tells.
    }
  }

  /** Ends it. */
  stop(): void {
    clearInterval(this.#timer);
  }
}

/** How much is left of the disk that a folder is on. */
export async function readSpace(directory: string): Promise<{ free: number; total: number }> {
  const { bavail, blocks, bsize } = await statfs(directory);
  return { free: bavail * bsize, total: blocks * bsize };
}
