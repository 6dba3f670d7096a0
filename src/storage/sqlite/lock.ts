/**
 * Locks the data directory by holding an exclusive transaction on `lock.db`. The operating system
 * releases the lock when the process exits or crashes. Using a separate file keeps the log database
 * accessible to readers.
 *
 * Except on Windows, the process loses that lock when it closes any descriptor of the file, as when
 * the application copies the directory. The directory itself is therefore locked too, with `flock`.
 *
 * @module
 */

import { existsSync } from "node:fs";
import { join } from "node:path";
import { StorageError } from "../errors.ts";
import { connect, type Connection } from "../../base/sqlite.ts";
import { type LockMode, tryFlock } from "../../base/flock.ts";
import { toStorageError, withStorageErrors } from "./disk_errors.ts";

/** Name of the lock file in the data directory. */
export const LOCK_FILE = "lock.db";

/** The statements that lock the file. */
const LOCK_SQL: Readonly<Record<LockMode, readonly string[]>> = {
  // On a read-only file, BEGIN EXCLUSIVE silently takes a shared lock. The write, which is never
  // committed, requires the exclusive lock.
  exclusive: ["PRAGMA journal_mode = MEMORY", "BEGIN EXCLUSIVE", "CREATE TABLE held (id INTEGER)"],
  // The lock file is empty. Reading it only serves to take a shared lock.
  shared: ["BEGIN", "SELECT count(*) FROM sqlite_schema"],
};

/**
 * Locks a data directory without waiting. A shared lock prevents a node from opening the directory,
 * and modifies no files.
 *
 * @returns A function to call once to release the lock.
 * @throws StorageError `STORAGE_LOCKED` if a conflicting lock is held, or a disk error.
 */
export function lockDirectory(directory: string, mode: LockMode): () => void {
  const path = join(directory, LOCK_FILE);
  if (mode === "shared" && !existsSync(path)) return () => {};
  const unlock = withStorageErrors(`lock ${directory}`, () => tryFlock(directory, mode));
  if (unlock === undefined) throw lockedError(directory, mode);
  let database: Connection | undefined;
  const release = (): void => {
    unlock();
    database?.close();
  };
  try {
    database = connect(path, { readOnly: mode === "shared" });
    for (const sql of LOCK_SQL[mode]) database.run(sql);
    return release;
  } catch (error) {
    release();
    const failure = toStorageError(error, `lock ${path}`);
    if (failure.code === "STORAGE_CORRUPT") throw corruptedLock(path, error);
    throw failure.code === "STORAGE_LOCKED" ? lockedError(directory, mode) : failure;
  }
}

/** Runs `work` under {@linkcode lockDirectory}. */
export function withDirectoryLock<T>(directory: string, mode: LockMode, work: () => T): T {
  const release = lockDirectory(directory, mode);
  try {
    return work();
  } finally {
    release();
  }
}

function lockedError(directory: string, mode: LockMode): StorageError {
  return new StorageError(
    "STORAGE_LOCKED",
    mode === "shared"
      ? `a node has the storage in ${directory} open: stop it first`
      : `cannot open the storage in ${directory} as it is open already, in this process or ` +
        "another: stop that node first, or use another directory",
  );
}

/** Creates the error for a corrupt lock file, which holds no data and can simply be removed. */
function corruptedLock(path: string, cause: unknown): StorageError {
  return new StorageError(
    "STORAGE_CORRUPT",
    `cannot lock ${path} as it is corrupt: it holds no data; remove it ` +
      "while the node is stopped, then restart the node",
    { cause },
  );
}
