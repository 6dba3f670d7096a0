/**
 * Recognizes data directories that a node must not start from.
 *
 * @module
 */

import { existsSync } from "node:fs";
import { join } from "node:path";
import { BackupError } from "../backup_error.ts";

/** Subdirectory in which a data directory is built. */
export const STAGING = "flaredb-staging";

/** The Raft log, which a restore or recovery moves into place last. */
export const LOG_FILE = "raft.db";

/** The files and directories in which a node keeps its data. */
export const NODE_PATHS: readonly string[] = [LOG_FILE, `${LOG_FILE}-wal`, "kv.db", "snapshots"];

/** Paths that exist only in a data directory of etcd. */
export const ETCD_PATHS: readonly string[] = ["member/snap", "member/wal"];

/** Returns whether `path` holds the data of etcd, and no Raft log of this library. */
export function isEtcdDirectory(path: string): boolean {
  const has = (name: string): boolean => existsSync(join(path, name));
  return !has(LOG_FILE) && ETCD_PATHS.some(has);
}

/**
 * Checks that a node started on `path` would not mistake existing data for an empty directory.
 * Modifies nothing.
 *
 * @throws BackupError `RESTORE_REQUIRED` if it holds the data of etcd or of an interrupted restore.
 */
export function requireRestored(path: string): void {
  const has = (name: string): boolean => existsSync(join(path, name));
  if (has(LOG_FILE)) return;
  if (isEtcdDirectory(path)) {
    throw new BackupError(
      "RESTORE_REQUIRED",
      `${path} is a data directory of etcd, and was not modified: use another directory`,
    );
  }
  if (has(STAGING)) {
    throw new BackupError(
      "RESTORE_REQUIRED",
      `${path} holds an unfinished restore or recovery: run it again, or delete ${STAGING} in it`,
    );
  }
}
