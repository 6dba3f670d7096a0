/**
 * What the errors of SQLite and of the file system are called here, and what can be done about them.
 *
 * @module
 */

import { errorMessage } from "../../base/error_message.ts";
import { type Failure, failureOf } from "../../base/sqlite.ts";
import { StorageError, type StorageErrorCode } from "../errors.ts";

const CODES: Readonly<Record<Failure, StorageErrorCode>> = {
  corrupt: "STORAGE_CORRUPT",
  full: "STORAGE_FULL",
  locked: "STORAGE_LOCKED",
  "read-only": "STORAGE_READ_ONLY",
  io: "STORAGE_IO",
};

const ADVICE: Readonly<Partial<Record<StorageErrorCode, string>>> = {
  STORAGE_IO: "check the disk, how much of it is free, and the system's log, then start " +
    "the node again",
  STORAGE_FULL: "free some space, then start the node again; nothing acknowledged is lost",
  STORAGE_CORRUPT: "restore the directory from a backup, or remove the node from the cluster and " +
    "add it again with an empty directory",
  STORAGE_READ_ONLY: "make the directory and its files writable for this process",
  STORAGE_LOCKED: "stop whatever else has the database open",
};

/** What can be done about damaged data; ends every message of a `STORAGE_CORRUPT` error. */
export const CORRUPT_ADVICE: string = ADVICE.STORAGE_CORRUPT as string;

/** The error that says what is damaged. */
export function corruptError(found: string): StorageError {
  return new StorageError("STORAGE_CORRUPT", `${found}; ${CORRUPT_ADVICE}`);
}

/**
 * The typed error for `error`, caught while doing `action` ("write to the log in /data"). A
 * `StorageError` is returned as it is.
 */
export function toStorageError(error: unknown, action: string): StorageError {
  if (error instanceof StorageError) return error;
  const code = CODES[failureOf(error)];
  const number = (error as { errcode?: number }).errcode;
  const found = errorMessage(error) +
    (number === undefined ? "" : ` (SQLite result code ${number})`);
  return new StorageError(code, `Cannot ${action}: ${found}; ${ADVICE[code]}`, { cause: error });
}

/** Runs `work`, turning whatever it throws into a `StorageError`; see {@linkcode toStorageError}. */
export function withStorageErrors<T>(action: string, work: () => T): T {
  try {
    return work();
  } catch (error) {
    throw toStorageError(error, action);
  }
}
