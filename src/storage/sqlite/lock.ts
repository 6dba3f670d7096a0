/**
 * Locks the data directory by holding an exclusive transaction on `lock.db`. The operating system
 * releases the lock when the process exits or crashes. Using a separate file keeps the log database
 * accessible to readers.
 *
 * @module
 */

import { existsSync } from "node:fs";
import { join } from "node:path";
import { StorageError } from "../errors.ts";
import { connect, type Connection } from "../../base/sqlite.ts";
import { toStorageError } from "./disk_errors.ts";

/** Name of the lock file in the data directory. */
export const LOCK_FILE = "lock.db";

/**
 * An exclusive lock on a data directory. On POSIX systems, closing any other descriptor of the lock
 * file in this process releases the lock.
 */
export class DirectoryLock {
  #database: Connection | undefined;

  private constructor(database: Connection) {
    this.#database = database;
  }

  /**
   * Acquires the lock without waiting.
   *
   * @throws StorageError `STORAGE_LOCKED` if the lock is held, or a disk error.
   */
  static acquire(directory: string): DirectoryLock {
    let database: Connection | undefined;
    try {
      database = connect(join(directory, LOCK_FILE));
      database.prepare("PRAGMA journal_mode = MEMORY").all();
      database.run("BEGIN EXCLUSIVE");
      // On a read-only file, BEGIN EXCLUSIVE silently takes a shared lock. This write, which is
      // never committed, requires the exclusive lock.
      database.run("CREATE TABLE held (id INTEGER)");
      return new DirectoryLock(database);
    } catch (error) {
      database?.close();
      const failure = toStorageError(error, `lock ${join(directory, LOCK_FILE)}`);
      if (failure.code === "STORAGE_CORRUPT") throw corruptedLock(directory, error);
      if (failure.code !== "STORAGE_LOCKED") throw failure;
      throw new StorageError(
        "STORAGE_LOCKED",
        `Cannot open the storage in ${directory} as it is open already, in this process or ` +
          "another: stop that node first, or use another directory",
        { cause: error },
      );
    }
  }

  /** Releases the lock. Idempotent. */
  release(): void {
    this.#database?.close();
    this.#database = undefined;
  }
}

/** Creates the error for a corrupt lock file, which holds no data and can simply be removed. */
function corruptedLock(directory: string, cause: unknown): StorageError {
  return new StorageError(
    "STORAGE_CORRUPT",
    `Cannot lock ${join(directory, LOCK_FILE)} as it is corrupt: it holds no data; remove it ` +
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
  let database: Connection | undefined;
  try {
    try {
      database = connect(path, { readOnly: true });
      // The lock file is empty. Reading it only serves to take a shared lock.
      database.run("BEGIN");
      database.prepare("SELECT count(*) FROM sqlite_schema").all();
    } catch (error) {
      const failure = toStorageError(error, `read ${path}`);
      if (failure.code !== "STORAGE_LOCKED") throw failure;
      throw new StorageError(
        "STORAGE_LOCKED",
        `A node has the storage in ${directory} open: stop it first`,
        { cause: error },
      );
    }
    return work();
  } finally {
    database?.close();
  }
}
