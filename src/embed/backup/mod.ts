/**
 * Backup, restore, offline verification and recovery from lost quorum, for any state machine.
 *
 * The public entry point, `src/api/backup.ts`, documents its use.
 *
 * @module
 */

export {
  checkRecovery,
  inspectRegion,
  inspectSurvivor,
  recoverCluster,
  recoverWith,
  type Survivor,
  survivorOf,
} from "./recover.ts";
export { type BackupListing, listBackup, type ListBackupOptions } from "./list.ts";
export {
  type Replayer,
  type VerifiedBackup,
  verifyBackup,
  type VerifyBackupOptions,
  verifyBackupWith,
} from "./verify_backup.ts";
export { recoverRegions, type RecoverRegionsOptions } from "./recover_regions.ts";
export {
  RESTORE_OPTIONS,
  restoreBackup,
  type RestoredBackup,
  type RestoreOptions,
  restoreWith,
} from "./restore.ts";
export { type BackupClient, saveBackup, type SavedBackup } from "./save.ts";
export {
  type DataDirectoryOptions,
  type DataDirectoryReport,
  type MachineVerifier,
  verifyDataDirectory,
  verifyWith,
} from "./verify.ts";
export { openBackup } from "../../storage/directory/mod.ts";
export { dumpDataDirectory } from "./dump.ts";
export { type BackupSource, describeSource, openRestorePoint, sourceOf } from "./restore_point.ts";
export type { RestorePoint, RestoreTarget } from "../shipping/mod.ts";
export { exportDatabase, type ExportedDatabase, type ExportOptions } from "./export_database.ts";
export { importDatabase, type ImportedDatabase, type ImportOptions } from "./import_database.ts";
