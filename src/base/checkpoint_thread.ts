/**
 * Worker thread that checkpoints a database for `Checkpointer`. The thread runs the compiled copy in
 * `checkpoint_script.ts`: after a change, run `deno task generate workers`.
 *
 * @module
 */

import { closeSync, fsyncSync, openSync } from "node:fs";
import { DatabaseSync } from "node:sqlite";
import type { MessagePort } from "node:worker_threads";

/** Whether the thread has the database open. `failed` is `closed` after an error. */
export const STATE = { starting: 0, open: 1, closed: 2, failed: 3 } as const;

/** Startup options of the thread. */
export interface CheckpointOptions {
  readonly path: string;
  /** Pragmas that configure the connection. */
  readonly settings: readonly string[];
  /** One shared {@linkcode STATE}. */
  readonly state: Int32Array;
}

/** Serves `"checkpoint"` with the number of WAL frames copied so far or an error, and `"close"`. */
export function serve(port: MessagePort, { path, settings, state }: CheckpointOptions): void {
  if (Atomics.compareExchange(state, 0, STATE.starting, STATE.open) !== STATE.starting) return;
  let connection: DatabaseSync | undefined;
  /** Open until the database closes, because closing it releases the process's POSIX locks. */
  let file: number | undefined;
  let hasFailed = false;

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

  function close(): void {
    try {
      connection?.close();
      if (file !== undefined) closeSync(file);
    } finally {
      Atomics.store(state, 0, hasFailed ? STATE.failed : STATE.closed);
      Atomics.notify(state, 0);
    }
  }

  port.on("message", (request: "checkpoint" | "close") => {
    try {
      if (request === "close") close();
      else port.postMessage(checkpoint());
    } catch (error) {
      hasFailed = true;
      port.postMessage(String(error));
    }
  });
}
