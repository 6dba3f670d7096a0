/**
 * Syncs files and checkpoints databases in a dedicated thread. On the event loop they would delay
 * heartbeats, and in the runtime's thread pool they would queue behind the application's work.
 *
 * @module
 */

import type { Worker } from "node:worker_threads";
import { DISK_SCRIPT } from "./disk_script.ts";
import { type DiskWorkerOptions, type Reply, REQUEST, STATE } from "./disk_worker.ts";
import { errorMessage } from "./error_message.ts";
import { startWorker } from "./worker.ts";

const NAME_BYTES_MAX = 255;

/** Time after which `close` gives up on an idle thread, whose exit it blocks from being reported. */
const CLOSE_TIMEOUT_MS = 5_000;

/**
 * A thread that serves one database, with its own connection, or one directory. It keeps the process
 * alive only while busy. Calls must not overlap. They reject if the thread cannot start or has exited.
 */
export class DiskThread {
  readonly #path: string;
  readonly #request = new Int32Array(new SharedArrayBuffer(4));
  readonly #state = new Int32Array(new SharedArrayBuffer(4));
  readonly #result = new Int32Array(new SharedArrayBuffer(4));
  readonly #name = new Uint8Array(new SharedArrayBuffer(NAME_BYTES_MAX + 1));
  /** The thread, or the reason why there is none. */
  #worker: Worker | Error;
  #pending: PromiseWithResolvers<number> | undefined;

  /** @param settings Pragmas that configure the thread's connection. */
  constructor(path: string, settings: readonly string[] = []) {
    this.#path = path;
    const options: DiskWorkerOptions = {
      path,
      settings,
      request: this.#request,
      state: this.#state,
      result: this.#result,
      name: this.#name,
    };
    try {
      this.#worker = startWorker(DISK_SCRIPT, options)
        .on("message", (reply: Reply) => this.#settle(reply))
        .on("error", (error: unknown) => this.#stopped(errorMessage(error)))
        .on("exit", (code: number) => this.#stopped(`exit code ${code}`));
    } catch (error) {
      this.#worker = this.#stopError(errorMessage(error));
    }
  }

  /** Makes everything that was written to the WAL before the call durable. */
  syncWal(): Promise<unknown> {
    return this.#call(REQUEST.syncWal);
  }

  /** Syncs the data of a file in the directory. */
  syncFile(name: string): Promise<unknown> {
    this.#name.fill(0).set(new TextEncoder().encode(name));
    return this.#call(REQUEST.syncFile);
  }

  /**
   * Runs a passive checkpoint and syncs the database.
   *
   * @returns The position in the WAL, in frames, up to which it is checkpointed. 0 or less if
   * another checkpoint is running.
   */
  checkpoint(): Promise<number> {
    return this.#call(REQUEST.checkpoint);
  }

  /** False once the thread has exited or failed to start. */
  get isRunning(): boolean {
    return !(this.#worker instanceof Error);
  }

  /** Whether a call failed, possibly unreported. Known after `close`. */
  get hasFailed(): boolean {
    return Atomics.load(this.#state, 0) === STATE.failed;
  }

  /** Blocks until the thread has closed the database. A call in flight rejects. */
  close(): void {
    const worker = this.#worker;
    if (worker instanceof Error) return;
    this.#send(REQUEST.close);
    let state = Atomics.compareExchange(this.#state, 0, STATE.starting, STATE.closed);
    while (state === STATE.idle || state === STATE.busy) {
      const isLate = Atomics.wait(this.#state, 0, state, CLOSE_TIMEOUT_MS) === "timed-out";
      state = Atomics.load(this.#state, 0);
      if (isLate && state === STATE.idle) break;
    }
    void worker.terminate();
    this.#stopped("it was closed");
  }

  #call(request: number): Promise<number> {
    if (this.#worker instanceof Error) return Promise.reject(this.#worker);
    const pending = this.#pending = Promise.withResolvers<number>();
    this.#worker.ref();
    const notified = Atomics.waitAsync(this.#result, 0, Atomics.load(this.#result, 0)).value;
    void (notified as Promise<unknown>).then(() => {
      // A call that failed is still waiting when a later one succeeds.
      if (pending === this.#pending) this.#settle(Atomics.load(this.#result, 0));
    });
    this.#send(request);
    return pending.promise;
  }

  #send(request: number): void {
    Atomics.store(this.#request, 0, request);
    Atomics.notify(this.#request, 0);
  }

  #settle(reply: Reply): void {
    if (this.#worker instanceof Error) return;
    this.#worker.unref();
    if (typeof reply === "number") return this.#pending?.resolve(reply);
    const message = `cannot sync ${this.#path}: ${reply.message}`;
    this.#pending?.reject(Object.assign(new Error(message), reply, { message }));
  }

  #stopped(reason: string): void {
    if (this.#worker instanceof Error) return;
    this.#worker = this.#stopError(reason);
    this.#pending?.reject(this.#worker);
    // Releases the waits that the thread will not end.
    Atomics.notify(this.#result, 0);
  }

  #stopError(reason: string): Error {
    return new Error(
      Atomics.load(this.#state, 0) === STATE.starting
        ? `cannot start the thread that syncs ${this.#path}: ${reason}; allow worker threads`
        : `the thread that syncs ${this.#path} has stopped: ${reason}`,
    );
  }
}
