/**
 * Measures disk sync latency, which determines whether writes run on the event loop or in a worker
 * thread.
 *
 * @module
 */

import { closeSync, fdatasyncSync, openSync, readFileSync, rmSync, writeSync } from "node:fs";
import { join } from "node:path";

/** Temporary file used for the measurement. */
const SCRATCH_FILE = "sync-time.tmp";

/** Size of each sampled write: one SQLite page. */
const WRITE_BYTES = 4096;

/** Maximum number of samples, excluding one warm-up write. */
const SAMPLES_MAX = 9;

/** Time after which sampling stops early on a slow disk, in milliseconds. */
const BUDGET_MS = 60;

const SAMPLES_MIN = 3;

/** Linux file that reports a thread's CPU time and run queue wait time, in nanoseconds. */
const SCHEDULE_FILE = "/proc/thread-self/schedstat";

/** Measured latency of synced writes. */
export interface SyncTimes {
  /** Median latency, in milliseconds. */
  readonly medianMs: number;
  /** Maximum latency, in milliseconds. */
  readonly longestMs: number;
}

/**
 * Measures the latency of a few synced writes in `directory`. On Linux, run queue wait time is
 * subtracted so that a busy CPU is not mistaken for a slow disk.
 *
 * @throws Error from the file system if the directory is not writable.
 */
export function measureSync(directory: string): SyncTimes {
  const path = join(directory, SCRATCH_FILE);
  const file = openSync(path, "w");
  try {
    const bytes = new Uint8Array(WRITE_BYTES);
    const samples: number[] = [];
    const start = performance.now();
    for (let i = 0; i <= SAMPLES_MAX; i++) {
      const before = performance.now() - runQueueWaitMs();
      writeSync(file, bytes, 0, WRITE_BYTES, i * WRITE_BYTES);
      fdatasyncSync(file);
      if (i > 0) samples.push(performance.now() - runQueueWaitMs() - before);
      if (samples.length >= SAMPLES_MIN && performance.now() - start > BUDGET_MS) break;
    }
    samples.sort((a, b) => a - b);
    const medianMs = samples[Math.floor(samples.length / 2)];
    return { medianMs, longestMs: samples[samples.length - 1] };
  } finally {
    closeSync(file);
    rmSync(path, { force: true });
  }
}

/** Returns this thread's total run queue wait time, or 0 if the OS does not report it. */
function runQueueWaitMs(): number {
  try {
    return Number(readFileSync(SCHEDULE_FILE, "latin1").split(" ")[1]) / 1e6;
  } catch {
    return 0;
  }
}
