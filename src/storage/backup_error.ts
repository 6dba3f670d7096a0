/**
 * Errors from backup, restore and recovery.
 *
 * @module
 */

import { RaftError } from "../raft/errors.ts";

/**
 * Cause of a {@linkcode BackupError}.
 *
 * - `BACKUP`: a backup cannot be created, or its file is unreadable, corrupt or not a backup.
 * - `BACKUP_INTERRUPTED`: the member installed a snapshot during the backup. Retry it.
 * - `DATA_EXISTS`: the target of a backup, restore or recovery already contains data.
 * - `IMPORT`: a SQLite file or dump is unreadable, corrupt, in use or cannot be replicated.
 * - `LOG_UNUSABLE`: the log given for a replay does not lead from the backup to the target.
 * - `RESTORE_REQUIRED`: a data directory holds etcd's data or an unfinished restore.
 * - `BACKUP_NOT_DURABLE`: the backup file is complete, but its directory could not be synced.
 * - `SURVIVOR_UNUSABLE`: a directory given for recovery is locked, corrupted, empty or from another
 *   cluster.
 * - `SURVIVOR_OUTDATED`: another survivor has a more up-to-date log than the recovery source.
 * - `QUORUM_INTACT`: the survivors form a quorum. Restart them instead of recovering.
 * @ignore
 */
export type BackupErrorCode =
  | "BACKUP"
  | "BACKUP_INTERRUPTED"
  | "DATA_EXISTS"
  | "IMPORT"
  | "LOG_UNUSABLE"
  | "RESTORE_REQUIRED"
  | "BACKUP_NOT_DURABLE"
  | "SURVIVOR_UNUSABLE"
  | "SURVIVOR_OUTDATED"
  | "QUORUM_INTACT";

/** A backup, restore or recovery failed. */
export class BackupError extends RaftError {
  static {
    this.brand("BackupError");
  }

  /** Machine-readable cause. */
  declare readonly code: BackupErrorCode;

  /** Creates an error with the given code. */
  constructor(code: BackupErrorCode, message: string, options?: { cause?: unknown }) {
    super(code, message, options);
  }
}
