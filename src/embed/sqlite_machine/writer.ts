/**
 * Shares SQLite's only writer between the log and speculative transactions. The log waits for a
 * speculation that is running statements, and rolls back one that is suspended.
 *
 * @module
 */

import type { DatabaseFile } from "./file/database_file.ts";
import type { Executor } from "./engine/executor.ts";
import type { EntryContext, Failure, Outcome, Statement } from "./engine/model.ts";
import type { ConnectionSettings } from "./engine/reader.ts";
import type { SlowStatements } from "./slow_statements.ts";
import type { EngineThread, ThreadSource } from "./threads.ts";

/** A SQLite transaction that never commits. The first four methods are those of `Executor`. */
export interface Speculation {
  enter(context: EntryContext): void | Promise<void>;
  run(statements: readonly Statement[]): Outcome[] | Promise<Outcome[]>;
  keep(): Failure | undefined | Promise<Failure | undefined>;
  discard(): void | Promise<void>;
  /** Releases the writer. The changes remain until something else needs it. */
  suspend(): void | Promise<void>;
  /** Takes the writer back after `suspend`. Returns false if the speculation was rolled back. */
  resume(): boolean;
  /** Rolls back and releases the writer. Idempotent. */
  end(): void | Promise<void>;
}

/** A write transaction on a worker thread. */
export interface ThreadTransaction {
  readonly call: EngineThread["call"];
  /**
   * Rolls back what was not committed, and releases the writer and the thread. Idempotent.
   *
   * @param released Called before anything else can use the writer or take a snapshot.
   */
  end(released?: () => void): Promise<void>;
}

/** The lock on a database's writer. */
export class Writer {
  readonly #file: DatabaseFile;
  readonly #executor: Executor;
  readonly #threads: ThreadSource;
  #lock: PromiseWithResolvers<void> | undefined;
  /** The speculation whose transaction is open on the executor. */
  #speculation: Speculation | undefined;

  constructor(file: DatabaseFile, executor: Executor, threads: ThreadSource) {
    this.#file = file;
    this.#executor = executor;
    this.#threads = threads;
  }

  /** Resolves when the current holder releases the writer. Undefined if it is free. */
  get busy(): Promise<void> | undefined {
    return this.#lock?.promise;
  }

  /** Returns the executor for synchronous use. The writer must be free. */
  take(): Executor {
    this.#speculation?.end();
    return this.#executor;
  }

  /**
   * Runs work on the executor, synchronously unless it yields. The writer stays locked
   * until a yielded promise resolves. The writer must be free.
   */
  run<Value>(work: (executor: Executor) => Iterator<Promise<void>, Value>): Value | Promise<Value> {
    const slices = work(this.take());
    const resume = (): Value | Promise<Value> => {
      this.#unlock();
      const { done, value } = slices.next();
      if (done) return value;
      this.#lock = Promise.withResolvers();
      return value.then(resume);
    };
    return resume();
  }

  /** Starts a speculation on the event loop. The writer must be free. */
  speculate(slow: SlowStatements): Speculation {
    const executor = this.take();
    executor.begin();
    this.#lock = Promise.withResolvers();
    const speculation: Speculation = this.#speculation = {
      enter: (context) => executor.enter(context),
      run: (statements) => slow.time(statements, () => executor.run(statements)),
      keep: () => executor.keep(),
      discard: () => executor.discard(),
      suspend: () => this.#unlock(),
      resume: () => {
        if (this.#speculation !== speculation) return false;
        this.#lock = Promise.withResolvers();
        return true;
      },
      end: () => {
        if (this.#speculation !== speculation) return;
        this.#speculation = undefined;
        this.#unlock();
        executor.rollback();
      },
    };
    return speculation;
  }

  /** Starts a speculation on a worker thread. The writer must be free. */
  async speculateInBackground(settings: ConnectionSettings): Promise<Speculation> {
    const { call, end } = await this.beginInBackground(settings);
    return {
      enter: (context) => call("enter", context),
      run: (statements) => call("run", statements),
      keep: () => call("keep"),
      discard: () => call("discard"),
      // The log cannot take the writer back from a thread at once, so nothing is kept.
      suspend: end,
      resume: () => false,
      end,
    };
  }

  /** Starts a transaction on a worker thread. The writer must be free. */
  async beginInBackground(settings: ConnectionSettings): Promise<ThreadTransaction> {
    this.take().unloadSchema();
    this.#lock = Promise.withResolvers();
    let thread: EngineThread | undefined;
    let giveBack: (() => void) | undefined;
    let ended: Promise<void> | undefined;
    const end = (released?: () => void) =>
      ended ??= Promise.resolve(thread?.call("end")).finally(() => {
        this.#unlock();
        thread?.release();
        giveBack?.();
        released?.();
      });
    try {
      thread = await this.#threads.acquire();
      giveBack = await this.#file.lend();
      await thread.call("begin", settings);
      return { call: thread.call, end };
    } catch (error) {
      await end();
      throw error;
    }
  }

  /** Forgets a speculation, which closing the connection rolls back. */
  close(): void {
    if (this.#speculation !== undefined) this.#unlock();
    this.#speculation = undefined;
    this.#executor.close();
  }

  #unlock(): void {
    this.#lock?.resolve();
    this.#lock = undefined;
  }
}
