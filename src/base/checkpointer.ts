/**
 * Runs checkpoints in a worker thread, because SQLite cannot split one into bounded steps.
 *
 * @module
 */

import process from "node:process";
import { Worker } from "node:worker_threads";
import { CHECKPOINT_SCRIPT } from "./checkpoint_script.ts";
import { type CheckpointOptions, STATE } from "./checkpoint_thread.ts";

/**
 * A thread with its own connection to a database. It keeps the process alive only while busy. Emits
 * a process warning if the thread cannot start.
 */
export class Checkpointer {
  readonly #path: string;
  readonly #state = new Int32Array(new SharedArrayBuffer(4));
  #worker: Worker | undefined;
  #pending: PromiseWithResolvers<number> | undefined;

  constructor(path: string, settings: readonly string[]) {
    this.#path = path;
    const workerData: CheckpointOptions = { path, settings, state: this.#state };
    const script = new URL(`data:text/javascript,${encodeURIComponent(CHECKPOINT_SCRIPT)}`);
    try {
      this.#worker = new Worker(script, { workerData });
    } catch (error) {
      this.#warnUnavailable(String(error));
      return;
    }
    this.#worker.on("message", (reply: number | string) => this.#settle(reply));
    this.#worker.on("error", (error: unknown) => this.#exited(String(error)));
    this.#worker.on("exit", (code: number) => this.#exited(`exit code ${code}`));
  }

  /**
   * Runs a passive checkpoint and syncs the database. Calls must not overlap.
   *
   * @returns The position in the WAL, in frames, up to which it is checkpointed. 0 or less if the
   * thread is unavailable or closed, or another checkpoint is running.
   * @throws Error if the checkpoint fails.
   */
  checkpoint(): Promise<number> {
    if (this.#worker === undefined) return Promise.resolve(0);
    this.#pending = Promise.withResolvers();
    this.#worker.ref();
    this.#worker.postMessage("checkpoint");
    return this.#pending.promise;
  }

  /** Whether a checkpoint failed, possibly unreported. Known after `close`. */
  get hasFailed(): boolean {
    return Atomics.load(this.#state, 0) === STATE.failed;
  }

  /** Blocks until a running checkpoint has ended and the thread has closed the database. */
  close(): void {
    const worker = this.#worker;
    if (worker === undefined) return;
    this.#worker = undefined;
    if (Atomics.compareExchange(this.#state, 0, STATE.starting, STATE.closed) === STATE.open) {
      worker.postMessage("close");
      Atomics.wait(this.#state, 0, STATE.open);
    }
    void worker.terminate();
    this.#settle(0);
  }

  #exited(reason: string): void {
    const state = Atomics.load(this.#state, 0);
    if (state === STATE.starting && this.#worker !== undefined) this.#warnUnavailable(reason);
    this.#worker = undefined;
    this.#settle(state === STATE.open ? reason : 0);
  }

  #warnUnavailable(reason: string): void {
    process.emitWarning(
      `Cannot start the checkpoint thread for ${this.#path}: ${reason}. Checkpoints will block the ` +
        "event loop: allow worker threads",
    );
  }

  #settle(reply: number | string): void {
    this.#worker?.unref();
    if (typeof reply === "number") this.#pending?.resolve(reply);
    else this.#pending?.reject(new Error(`cannot checkpoint ${this.#path}: ${reply}`));
    this.#pending = undefined;
  }
}
