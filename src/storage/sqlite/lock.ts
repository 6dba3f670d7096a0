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

/** An exclusive lock on a data directory. */
export class DirectoryLock {
  #held: { readonly database: Connection; readonly unlock: () => void } | undefined;

  private constructor(database: Connection, unlock: () => void) {
    this.#held = { database, unlock };
  }

  /**
   * Acquires the lock without waiting.
   *
   * @throws StorageError `STORAGE_LOCKED` if the lock is held, or a disk error.
   */
  static acquire(directory: string): DirectoryLock {
    const unlock = flock(directory, "exclusive");
    let database: Connection | undefined;
    try {
      database = connect(join(directory, LOCK_FILE));
      database.prepare("PRAGMA journal_mode = MEMORY").all();
      database.run("BEGIN EXCLUSIVE");
      // On a read-only file, BEGIN EXCLUSIVE silently takes a shared lock. This write, which is
      // never committed, requires the exclusive lock.
      database.run("CREATE TABLE held (id INTEGER)");
      return new DirectoryLock(database, unlock);
    } catch (error) {
      unlock();
      database?.close();
      const failure = toStorageError(error, `lock ${join(directory, LOCK_FILE)}`);
      if (failure.code === "STORAGE_CORRUPT") throw corruptedLock(directory, error);
      throw failure.code === "STORAGE_LOCKED" ? lockedError(directory, "exclusive") : failure;
    }
  }

  /** Releases the lock. Idempotent. */
  release(): void {
    const held = this.#held;
    this.#held = undefined;
    held?.unlock();
    held?.database.close();
  }
}

/** Locks the directory itself, and returns the function that unlocks it. */
function flock(directory: string, mode: LockMode): () => void {
  const unlock = withStorageErrors(`lock ${directory}`, () => tryFlock(directory, mode));
  if (unlock === undefined) throw lockedError(directory, mode);
  return unlock;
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
function corruptedLock(directory: string, cause: unknown): StorageError {
  return new StorageError(
    "STORAGE_CORRUPT",
    `cannot lock ${join(directory, LOCK_FILE)} as it is corrupt: it holds no data; remove it ` +
      "while the node is stopped, then restart the node",
    { cause },
  );
}

/**
 * Runs `work` under a shared lock that prevents a node from opening `directory`. Modifies no files.
 *
 * @throws StorageError `STORAGE_LOCKED` if the storage is already open.
 */
export function withDirectoryLock<T>(directory: string, work: () => T): T {
  const path = join(directory, LOCK_FILE);
  if (!existsSync(path)) return work();
  const unlock = flock(directory, "shared");
  let database: Connection | undefined;
  try {
    try {
      database = connect(path, { readOnly: true });
      // The lock file is empty. Reading it only serves to take a shared lock.
      database.run("BEGIN");
      database.prepare("SELECT count(*) FROM sqlite_schema").all();
    } catch (error) {
      const failure = toStorageError(error, `read ${path}`);
      throw failure.code === "STORAGE_LOCKED" ? lockedError(directory, "shared") : failure;
    }
    return work();
  } finally {
    unlock();
    database?.close();
  }
}
