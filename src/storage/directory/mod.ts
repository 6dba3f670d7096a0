/**
 * The files of a data directory other than the log: snapshots, replaced states and backups.
 *
 * @module
 */

export { openBackup } from "./backup_file.ts";
export { DataDirectory } from "./data_directory.ts";
export {
  ETCD_PATHS,
  isEtcdDirectory,
  LOG_FILE,
  NODE_PATHS,
  requireRestored,
  STAGING,
} from "./startup_check.ts";
export { newestStoredSnapshot } from "./store_check.ts";
export { MARKER_FILE } from "./apply_markers.ts";
export { SNAPSHOT_DIRECTORY } from "./snapshot_file.ts";
