/**
 * The storage error class and its error codes.
 *
 * @module
 */

import { RaftError } from "../raft/mod.ts";

/**
 * Category of a storage failure.
 *
 * Disk errors, which permanently fail the whole node:
 * - `STORAGE_IO`: a read, write or sync failed, or the files cannot be opened.
 * - `STORAGE_FULL`: the disk is full, or the database reached its size limit.
 * - `STORAGE_CORRUPT`: stored data is corrupt, missing or inconsistent.
 * - `STORAGE_READ_ONLY`: the files or their directory are not writable.
 *
 * Errors on open, which leave the data unchanged:
 * - `STORAGE_LOCKED`: the data is already open in this or another process.
 * - `STORAGE_IDENTITY`: the data belongs to another cluster or node.
 * - `STORAGE_FORMAT`: the data has an unsupported version or belongs to another application.
 * - `STORAGE_OPTION`: an option or argument is invalid.
 *
 * Invalid writes, which change nothing and permanently fail their region:
 * - `STORAGE_GAP`: the entries are not contiguous with the log or with each other.
 * - `STORAGE_COMMITTED`: the write would replace or drop committed entries.
 * - `STORAGE_REGRESSION`: a term or configuration index would decrease, or a vote would change.
 * - `STORAGE_RANGE`: an index is outside the log.
 * - `STORAGE_LIMIT`: a value exceeds a storage limit.
 *
 * Other errors:
 * - `STORAGE_REGION_EXISTS`: the region to create already exists.
 * - `STORAGE_REGION_DESTROYED`: the replica to create, or a later one, was destroyed.
 * - `STORAGE_CLOSED`: the storage is closed, or the region was destroyed.
 * @ignore
 */
export type StorageErrorCode =
  | "STORAGE_IO"
  | "STORAGE_FULL"
  | "STORAGE_CORRUPT"
  | "STORAGE_READ_ONLY"
  | "STORAGE_LOCKED"
  | "STORAGE_IDENTITY"
  | "STORAGE_FORMAT"
  | "STORAGE_OPTION"
  | "STORAGE_GAP"
  | "STORAGE_COMMITTED"
  | "STORAGE_REGRESSION"
  | "STORAGE_RANGE"
  | "STORAGE_LIMIT"
  | "STORAGE_REGION_EXISTS"
  | "STORAGE_REGION_DESTROYED"
  | "STORAGE_CLOSED";

/** A failed or rejected storage operation. `cause` holds the driver's error, if any. */
export class StorageError extends RaftError {
  static {
    this.brand("StorageError");
  }

  /** Category of the failure. */
  declare readonly code: StorageErrorCode;

  /** Creates an error. The message should state the problem, its location and the fix. */
  constructor(code: StorageErrorCode, message: string, options?: { cause?: unknown }) {
    super(code, message, options);
  }
}

/** Creates the error for calls to a destroyed region. */
export function destroyedError(regionId: number): StorageError {
  return new StorageError("STORAGE_CLOSED", `cannot use region ${regionId}: it was destroyed`);
}

/** Creates the error for calls made after `close`. */
export function closedError(): StorageError {
  return new StorageError(
    "STORAGE_CLOSED",
    "the storage is closed: open it again before reading or writing",
  );
}
