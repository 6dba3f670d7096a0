/**
 * Selects the thread for SQLite writes. Writing on the event loop is cheapest; a worker thread
 * keeps the event loop responsive on a slow disk.
 *
 * @module
 */

import { errorMessage } from "../../../base/error_message.ts";
import { measureSync, type SyncTimes } from "./sync_latency.ts";

/**
 * Thread that performs SQLite writes.
 *
 * - `direct`: the event loop. Commits sync asynchronously, but checkpoints block.
 * - `worker`: a worker thread. Costs 3-25% of throughput and about 0.1 ms per transaction.
 * - `auto`: selected by sync latency; see {@linkcode SLOW_SYNC_MS}.
 * @ignore
 */
export type WriterOption = "auto" | "direct" | "worker";

/** The selected writer mode and the reason for it. */
export interface WriterChoice {
  /** Whether writes run on the event loop (`direct`) or in a worker thread. */
  readonly mode: "direct" | "worker";
  /** Human-readable reason, such as `"a sync takes 0.21 ms"`. */
  readonly reason: string;
  /** Sync latency that the selection was based on, if measured. */
  readonly sync: SyncTimes | undefined;
}

/**
 * Median sync latency, in milliseconds, at which `auto` selects the worker thread. On such a disk,
 * a checkpoint of several megabytes would stall the event loop. On faster disks, pauses stay far
 * below the heartbeat interval.
 */
export const SLOW_SYNC_MS: number = 1;

/**
 * Latency of any single sampled sync, in milliseconds, at which `auto` selects the worker thread.
 * Catches shared disks that are usually fast but occasionally stall.
 */
export const STALLED_SYNC_MS: number = 5;

/** Selects the writer mode for an existing directory. Never throws. */
export function chooseWriter(option: WriterOption, directory: string): WriterChoice {
  if (option !== "auto") return { mode: option, reason: "as configured", sync: undefined };
  try {
    const sync = measureSync(directory);
    const slow = sync.medianMs >= SLOW_SYNC_MS || sync.longestMs >= STALLED_SYNC_MS;
    const reason = `a sync takes ${sync.medianMs.toFixed(2)} ms, at most ` +
      `${
        sync.longestMs.toFixed(2)
      } ms (thresholds: median ${SLOW_SYNC_MS} ms, max ${STALLED_SYNC_MS} ms)`;
    return { mode: slow ? "worker" : "direct", reason, sync };
  } catch (error) {
    const reason = `cannot measure sync latency: ${errorMessage(error)}`;
    return { mode: "worker", reason, sync: undefined };
  }
}
