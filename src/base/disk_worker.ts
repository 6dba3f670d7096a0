/**
 * Body of a `DiskThread`. The thread runs the compiled copy in `disk_script.ts`: after a change, run
 * `deno task generate workers`.
 *
 * Requests and results pass through shared memory, which costs less CPU time per sync than messages.
 * Only errors are messages.
 *
 * @module
 */

import { closeSync, fdatasyncSync, fsyncSync, openSync } from "node:fs";
import { join } from "node:path";
import { DatabaseSync } from "node:sqlite";
import type { MessagePort } from "node:worker_threads";

/** Requests. The thread resets a request to `none` when it begins. */
export const REQUEST = { none: 0, syncWal: 1, syncFile: 2, checkpoint: 3, close: 4 } as const;

/** States of the thread. `failed` is `closed` after an error. */
export const STATE = { starting: 0, idle: 1, busy: 2, closed: 3, failed: 4 } as const;

/** Startup options of the thread. */
export interface DiskWorkerOptions {
  readonly path: string;
  /** Pragmas that configure the connection. */
  readonly settings: readonly string[];
  /** One shared {@linkcode REQUEST}. */
  readonly request: Int32Array;
  /** One shared {@linkcode STATE}. */
  readonly state: Int32Array;
  /** The shared result of the last request. It is notified once per request that succeeds. */
  readonly result: Int32Array;
  /** Shared name of the file for `syncFile`, in UTF-8 and padded with zeros. */
  readonly name: Uint8Array;
}

/** The result of a request, or the fields of its error, which a cloned `Error` would lose. */
export type Reply = number | { message: string; code?: string; errcode?: number };

/** Serves requests until `close`. Gives one {@linkcode Reply} to each of the others. */
export function serve(port: MessagePort, options: DiskWorkerOptions): void {
  const { path, settings, request, state, result, name } = options;
  if (Atomics.compareExchange(state, 0, STATE.starting, STATE.idle) !== STATE.starting) return;
  let connection: DatabaseSync | undefined;
  /** Open until the database closes, because closing it releases the process's POSIX locks. */
  let file: number | undefined;
  let walFile: number | undefined;
  let hasFailed = false;

  function syncWal(): number {
    fdatasyncSync(walFile ??= openSync(`${path}-wal`, "r+"));
    return 0;
  }

  function syncFile(): number {
    const text = new TextDecoder().decode(name.slice(0, name.indexOf(0)));
    const opened = openSync(join(path, text), "r+");
    try {
      fdatasyncSync(opened);
    } finally {
      closeSync(opened);
    }
    return 0;
  }

  function checkpoint(): number {
    if (connection === undefined) {
      connection = new DatabaseSync(path);
      for (const sql of settings) connection.exec(sql);
    }
    file ??= openSync(path, "r+");
    const [{ checkpointed }] = connection.prepare("PRAGMA wal_checkpoint(PASSIVE)").all();
    // SQLite leaves the sync to the checkpoint that reaches the end of the WAL.
    fsyncSync(file);
    return Number(checkpointed);
  }

  function replyOf(work: () => number): Reply {
    try {
      return work();
    } catch (error) {
      hasFailed = true;
      const { message, code, errcode } = error as Exclude<Reply, number>;
      return { message, code, errcode };
    }
  }

  const handlers: Record<number, () => number> = {
    [REQUEST.syncWal]: syncWal,
    [REQUEST.syncFile]: syncFile,
    [REQUEST.checkpoint]: checkpoint,
  };
  try {
    for (;;) {
      // A late notification can belong to a request that has been served.
      while (Atomics.load(request, 0) === REQUEST.none) Atomics.wait(request, 0, REQUEST.none);
      Atomics.store(state, 0, STATE.busy);
      const next = Atomics.exchange(request, 0, REQUEST.none);
      if (next === REQUEST.close) break;
      const reply = replyOf(handlers[next]);
      Atomics.store(state, 0, STATE.idle);
      if (typeof reply === "number") {
        Atomics.store(result, 0, reply);
        Atomics.notify(result, 0);
      } else port.postMessage(reply);
    }
    connection?.close();
    for (const open of [file, walFile]) if (open !== undefined) closeSync(open);
  } finally {
    Atomics.store(state, 0, hasFailed ? STATE.failed : STATE.closed);
    Atomics.notify(state, 0);
  }
}
