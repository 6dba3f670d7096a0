/**
 * Backup, restore, offline verification and recovery from lost quorum, for any state machine.
 *
 * The public entry point, `src/api/backup.ts`, documents its use.
 *
 * @module
 */

export { BackupError, type BackupErrorCode } from "../../storage/backup_error.ts";
export type { BackupDescription, OpenBackup } from "../../storage/backup_format.ts";
export { timeOf } from "../../node/mod.ts";
export {
  checkRecovery,
  inspectSurvivor,
  recoverCluster,
  recoverWith,
  type Survivor,
  survivorOf,
} from "./recover.ts";
export { recoverRegions, type RecoverRegionsOptions } from "./recover_regions.ts";
export {
  RESTORE_OPTIONS,
  restoreBackup,
  type RestoredBackup,
  type RestoreOptions,
  restoreWith,
} from "./restore.ts";
export { type BackupClient, replaceFile, saveBackup, type SavedBackup } from "./save.ts";
export {
  type DataDirectoryOptions,
  type DataDirectoryReport,
  type MachineVerifier,
  storageChecks,
  verifyDataDirectory,
  verifyWith,
} from "./verify.ts";
export { openBackup } from "../../storage/directory/mod.ts";
