/**
 * Limits of incremental vacuuming after log compaction. Some free pages are kept for reuse. The excess
 * is released a few pages per transaction, to keep write latency low, and the file shrinks at the
 * next checkpoint.
 *
 * @module
 */

import type { DatabaseSpace } from "../writer/writer.ts";

/** Maximum number of 4096-byte pages released per vacuum transaction. */
export const VACUUM_PAGES = 32;

/** Delay between vacuum transactions, in milliseconds. Limits the rate to about 12 MiB/s. */
export const VACUUM_INTERVAL_MS = 10;

/**
 * Delay before vacuuming starts or resumes, in milliseconds, except after open. Most compactions
 * and pauses are followed by writes that reuse the free pages.
 */
export const VACUUM_DELAY_MS = 10_000;

/**
 * Appended bytes per interval at which a step is postponed: about 1.5 MiB/s. Such a log soon reuses
 * its free pages, and moving its entries into them would add a third to the bytes written.
 */
export const BUSY_BYTES: number = 16 * 1024;

/** Free pages that are always kept: 4 MiB. */
const FREE_PAGES_MIN = 1024;

/** Free pages to keep per used page, because a regularly compacted log soon reuses them. */
const FREE_RATIO = 0.25;

/** Returns the number of free pages to release to the file system. */
export function excessPages({ pages, freePages }: DatabaseSpace): number {
  const kept = Math.max(FREE_PAGES_MIN, Math.ceil((pages - freePages) * FREE_RATIO));
  return Math.max(0, freePages - kept);
}
