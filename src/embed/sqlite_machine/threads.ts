/**
 * Worker threads for long statements. All databases of a process share them, so that thousands of
 * regions can run their migrations at the same time.
 *
 * @module
 */

import type { EventEmitter } from "node:events";
import { clearTimeout, setTimeout } from "node:timers";
import { errorMessage } from "../../base/error_message.ts";
import { trackIo } from "../../base/pending_io.ts";
import { startWorker } from "../../base/worker.ts";
import type { BackgroundEngine, EngineReply } from "./engine/worker.ts";
import { ENGINE_SCRIPT } from "./engine_script.ts";
import { canStartQueryProcess, QueryProcess } from "./query_process.ts";

/** Threads per pool. */
const THREADS_MAX = 4;
/** Queries of remote clients that run at a time. */
const CLIENT_QUERIES_MAX = 2;
/** Time after which an unused thread exits. */
const IDLE_MS = 5_000;

/** A thread that one user has until `release`. */
export interface EngineThread {
  /** Calls a method on the thread. One call may be in flight at a time. */
  call<Method extends keyof BackgroundEngine>(
    method: Method,
    ...args: Parameters<BackgroundEngine[Method]>
  ): Promise<ReturnType<BackgroundEngine[Method]>>;
  /** Fails the running and all later calls, if the thread is in a process of its own. */
  interrupt?(reason: string): void;
  release(): void;
}

/** A source of threads. */
export interface ThreadSource {
  /** Waits until a thread is free. */
  acquire(): Promise<EngineThread>;
}

type EngineWorker = ReturnType<typeof startWorker> | QueryProcess;

class Thread {
  readonly worker: EngineWorker;
  /** Set once the thread has exited. */
  failure: Error | undefined;
  idleTimer: ReturnType<typeof setTimeout> | undefined;
  #pending: PromiseWithResolvers<unknown> | undefined;

  constructor(worker: EngineWorker) {
    this.worker = worker;
    (worker as EventEmitter)
      .on("message", (reply: EngineReply) => this.#settle(reply))
      .on("error", (error: unknown) => this.#stopped(errorMessage(error)))
      .on("exit", (code: number) => this.#stopped(`exit code ${code}`));
  }

  call(method: keyof BackgroundEngine, args: unknown[]): Promise<unknown> {
    if (this.failure !== undefined) return Promise.reject(this.failure);
    this.worker.postMessage({ method, args });
    return (this.#pending = Promise.withResolvers()).promise;
  }

  #settle(reply: EngineReply): void {
    if ("error" in reply) this.#pending?.reject(new Error(reply.error));
    else this.#pending?.resolve(reply.value);
    this.#pending = undefined;
  }

  #stopped(reason: string): void {
    this.failure ??= new Error(`the SQL thread has stopped: ${reason}`);
    this.#pending?.reject(this.failure);
  }
}

class ThreadPool implements ThreadSource {
  readonly #idle = new Set<Thread>();
  readonly #waiters: (() => void)[] = [];
  readonly #size: number;
  readonly #start: (script: string) => EngineWorker;
  #inUse = 0;

  constructor(size = THREADS_MAX, start: (script: string) => EngineWorker = startWorker) {
    this.#size = size;
    this.#start = start;
  }

  async acquire(): Promise<EngineThread> {
    while (this.#inUse === this.#size) await new Promise<void>((wake) => this.#waiters.push(wake));
    const thread = [...this.#idle].findLast(({ failure }) => failure === undefined) ??
      new Thread(this.#start(ENGINE_SCRIPT));
    this.#inUse++;
    this.#idle.delete(thread);
    clearTimeout(thread.idleTimer);
    thread.worker.ref();
    return {
      call: (method, ...args) => trackIo(thread.call(method, args)) as Promise<never>,
      interrupt(reason) {
        if (thread.worker instanceof QueryProcess) thread.worker.terminate(reason);
      },
      release: () => this.#release(thread),
    };
  }

  #release(thread: Thread): void {
    this.#inUse--;
    this.#idle.add(thread);
    thread.worker.unref();
    thread.idleTimer = setTimeout(() => {
      this.#idle.delete(thread);
      void thread.worker.terminate();
    }, IDLE_MS).unref();
    this.#waiters.shift()?.();
  }
}

/** Threads for migrations and other long writes. */
export const WRITE_THREADS: ThreadSource = new ThreadPool();

/** Threads for queries. With one pool for both, long queries would hold up the log. */
export const READ_THREADS: ThreadSource = new ThreadPool();

/** Threads for the queries of remote clients, which must not hold up those of the application. */
export const CLIENT_THREADS: ThreadSource = new ThreadPool(
  CLIENT_QUERIES_MAX,
  (script) => canStartQueryProcess() ? new QueryProcess(script) : startWorker(script),
);
