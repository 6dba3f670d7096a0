/**
 * Read transactions on worker threads. Each has a thread to itself, and pins the file as a snapshot
 * does.
 *
 * @module
 */

import type { Failure, Outcome, Statement } from "./engine/model.ts";
import type { ConnectionSettings } from "./engine/reader.ts";
import type { DatabaseFile } from "./file/database_file.ts";
import type { EngineThread } from "./threads.ts";

/** A fixed state of the database, on a worker thread. */
export interface BackgroundView {
  /** Runs queries after those of earlier calls. Returns undefined once the view has been revoked. */
  run(statements: readonly Statement[]): Promise<Outcome[]> | undefined;
  /** Like `run`, for a remote client. See `Reader.runEncoded`. */
  runEncoded(statements: string): Promise<string | Failure> | undefined;
  /** Fails the running queries, if the thread can be interrupted. */
  interrupt(reason: string): void;
  /** Ends the view after its running queries. Idempotent. */
  close(): void;
}

/** The background views of one database. */
export class BackgroundReaders {
  readonly #file: DatabaseFile;
  readonly #settings: ConnectionSettings;
  readonly #checkIntact: () => void;
  /** The views that have a connection, each with a promise for its end. */
  readonly #views = new Map<BackgroundView, Promise<void>>();
  #draining: Promise<unknown> | undefined;

  /** @param checkIntact Throws if what has been read must not be served. */
  constructor(file: DatabaseFile, settings: ConnectionSettings, checkIntact: () => void) {
    this.#file = file;
    this.#settings = settings;
    this.#checkIntact = checkIntact;
  }

  get hasViews(): boolean {
    return this.#views.size > 0;
  }

  /** Resolves when the queries of revoked views have ended. No view may be opened until then. */
  get draining(): Promise<unknown> | undefined {
    return this.#draining;
  }

  /** Opens a view of the latest committed state. It releases the thread when it ends. */
  view(thread: EngineThread): BackgroundView {
    const ended = Promise.withResolvers<void>();
    let unpin: (() => void) | undefined;
    let isOpen = true;
    let last: Promise<unknown> = this.#file.hold().then((release) => {
      unpin = release;
      return thread.call("beginRead", this.#settings);
    });
    // `run` reports the error, but may never be called.
    last.catch(() => {});
    const enqueue = <Value>(read: () => Promise<Value>) => {
      if (!isOpen) return undefined;
      const outcomes = last.then(async () => {
        const value = await read();
        this.#checkIntact();
        return value;
      });
      last = outcomes;
      return outcomes;
    };
    const end = () =>
      thread.call("end").finally(() => {
        this.#views.delete(view);
        thread.release();
        unpin?.();
      });
    const view: BackgroundView = {
      run: (statements) => enqueue(() => thread.call("read", statements)),
      runEncoded: (statements) => enqueue(() => thread.call("readEncoded", statements)),
      interrupt: (reason) => {
        // After the view has ended, the thread may be running another one's query.
        if (this.#views.has(view)) thread.interrupt?.(reason);
      },
      close() {
        if (isOpen) last.then(end, end).then(ended.resolve, () => ended.resolve());
        isOpen = false;
      },
    };
    this.#views.set(view, ended.promise);
    return view;
  }

  /** Revokes all views. Most running queries cannot be interrupted, so see `draining`. */
  revokeViews(): void {
    if (!this.hasViews) return;
    for (const view of this.#views.keys()) {
      view.interrupt("its query delayed a checkpoint, a restore or a shutdown");
      view.close();
    }
    this.#draining ??= Promise.all(this.#views.values()).then(() => this.#draining = undefined);
  }
}
