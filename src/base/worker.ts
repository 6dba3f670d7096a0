/**
 * Starts worker threads that are independent of the application's configuration.
 *
 * @module
 */

import { Worker } from "node:worker_threads";

/**
 * Starts a thread that runs `script`, the source of an ES module. It inherits neither the flags nor
 * `NODE_OPTIONS`, so it does not run the application's preloads.
 *
 * @throws The runtime's error if it denies worker threads.
 */
export function startWorker(script: string, workerData?: unknown): Worker {
  const url = new URL(`data:text/javascript,${encodeURIComponent(script)}`);
  // Each thread would repeat the warning that `node:sqlite` is experimental.
  return new Worker(url, { workerData, env: {}, execArgv: ["--no-warnings"] });
}
