/**
 * Maps SQLite and file system errors to `StorageError`s with recovery advice.
 *
 * @module
 */

import { errorMessage } from "../../base/error_message.ts";
import { type Failure, failureOf } from "../../base/sqlite.ts";
import { StorageError, type StorageErrorCode } from "../errors.ts";

/** Recovery advice appended to `STORAGE_CORRUPT` messages. */
export const CORRUPT_ADVICE: string = "restore the directory from a backup, or remove the node " +
  "from the cluster and add it again with an empty directory";

const FAILURES: Readonly<Record<Failure, readonly [code: StorageErrorCode, advice: string]>> = {
  io: ["STORAGE_IO", "check the disk, its free space and the system log, then restart the node"],
  full: ["STORAGE_FULL", "free some space, then restart the node; no acknowledged write is lost"],
  corrupt: ["STORAGE_CORRUPT", CORRUPT_ADVICE],
  "read-only": ["STORAGE_READ_ONLY", "make the directory and its files writable for this process"],
  locked: ["STORAGE_LOCKED", "stop the other process that has the database open"],
};

/** Creates a `STORAGE_CORRUPT` error that includes recovery advice. */
export function corruptError(found: string): StorageError {
  return new StorageError("STORAGE_CORRUPT", `${found}; ${CORRUPT_ADVICE}`);
}

/**
 * Wraps `error` in a `StorageError`, unless it already is one. `action` names the failed operation,
 * such as "write to /data/raft.db".
 */
export function toStorageError(error: unknown, action: string): StorageError {
  if (error instanceof StorageError) return error;
  const [code, advice] = FAILURES[failureOf(error)];
  const number = (error as { errcode?: number }).errcode;
  const found = errorMessage(error) +
    (number === undefined ? "" : ` (SQLite result code ${number})`);
  return new StorageError(code, `cannot ${action}: ${found}; ${advice}`, { cause: error });
}

/** Runs `work` and converts any error with {@linkcode toStorageError}. */
export function withStorageErrors<T>(action: string, work: () => T): T {
  try {
    return work();
  } catch (error) {
    throw toStorageError(error, action);
  }
}
