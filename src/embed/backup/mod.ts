/**
 * Backup, restore, offline verification and recovery from lost quorum, for any state machine.
 * The key-value store can also be imported from and exported to etcd snapshots.
 *
 * The public entry point, `src/api/backup.ts`, documents its use.
 *
 * @module
 */

export { BackupError, type BackupErrorCode } from "../../node/backup/errors.ts";
export { type BackupDescription, type OpenBackup, openBackup } from "../../node/backup/format.ts";
export { timeOf } from "../../node/mod.ts";
export {
  type ExportedSnapshot,
  exportEtcdSnapshot,
} from "../../server/backup/etcd_snapshot/export.ts";
export type { ImportOptions, ImportProgress } from "../../server/backup/etcd_snapshot/import.ts";
export { checkRecovery, inspectSurvivor, recoverCluster, type Survivor } from "./recover.ts";
export { recoverRegions, type RecoverRegionsOptions } from "./recover_regions.ts";
export { restoreBackup, type RestoredBackup, type RestoreOptions } from "./restore.ts";
export type { BumpOptions } from "../../server/backup/revision_bump.ts";
export { type BackupClient, saveBackup, type SavedBackup } from "./save.ts";
export {
  type DataDirectoryOptions,
  type DataDirectoryReport,
  type VerifiedStore,
  verifyDataDirectory,
} from "./verify.ts";
