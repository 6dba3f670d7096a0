/**
 * The steps that imports and exports share. They work on private copies, which no node has open.
 *
 * @module
 */

import { statSync } from "node:fs";
import { open } from "node:fs/promises";
import { DatabaseSync } from "node:sqlite";
import { createPrivateDatabase } from "../../../base/files.ts";
import type { BackupProgress, ProgressOptions } from "../../../base/progress.ts";
import { type EngineThread, READ_THREADS } from "../threads.ts";

/** Size of one read of a file. */
const CHUNK_BYTES = 1024 * 1024;

/** Reports progress, and throws if the operation has been cancelled. */
export function report(
  { onProgress, signal }: ProgressOptions,
  phase: BackupProgress["phase"],
  bytes: number,
  totalBytes: number,
): void {
  onProgress?.({ phase, bytes: Math.min(bytes, totalBytes), totalBytes });
  signal?.throwIfAborted();
}

/** Calls `use` with a connection that has SQLite's traditional defaults, and never syncs. */
export async function withCopy<Result>(
  path: string,
  use: (connection: DatabaseSync) => Result | Promise<Result>,
): Promise<Result> {
  createPrivateDatabase(path);
  const options = {
    enableForeignKeyConstraints: false,
    enableDoubleQuotedStringLiterals: true,
    // A dump creates a virtual table by writing to `sqlite_schema` and to its shadow tables.
    defensive: false,
  };
  const connection = new DatabaseSync(path, options);
  try {
    // This also recovers a hot journal, or merges the WAL.
    for (const setting of ["synchronous = off", "journal_mode = memory"]) {
      connection.prepare(`PRAGMA ${setting}`).all();
    }
    return await use(connection);
  } finally {
    connection.close();
  }
}

/** Runs a long step on a worker thread, because this process may be a member that must respond. */
export const inBackground: EngineThread["call"] = async (method, ...args) => {
  const thread = await READ_THREADS.acquire();
  return await thread.call(method, ...args).finally(thread.release);
};

/** Returns the findings of SQLite's integrity check, which has no progress between its two ends. */
export async function integrityProblems(path: string, options: ProgressOptions): Promise<string[]> {
  const { size } = statSync(path);
  report(options, "check", 0, size);
  const problems = await inBackground("checkFile", path);
  report(options, "check", size, size);
  return problems;
}

/** Yields a file's content. Each chunk is valid until the next one is requested. */
export async function* chunksOf(path: string): AsyncGenerator<Uint8Array> {
  const buffer = new Uint8Array(CHUNK_BYTES);
  const file = await open(path, "r");
  try {
    for (let position = 0;;) {
      const { bytesRead } = await file.read(buffer, 0, buffer.length, position);
      if (bytesRead === 0) return;
      position += bytesRead;
      yield buffer.subarray(0, bytesRead);
    }
  } finally {
    await file.close();
  }
}
