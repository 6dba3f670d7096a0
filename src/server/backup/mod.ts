/**
 * Extends the library's backup, restore, verification and recovery for the key-value store.
 *
 * @module
 */

export { type ExportedSnapshot, exportEtcdSnapshot } from "./etcd_snapshot/export.ts";
export type { EtcdImportOptions } from "./etcd_snapshot/import.ts";
export {
  inspectSurvivor,
  recoverCluster,
  restoreBackup,
  type StoreRestoreOptions,
} from "./restore.ts";
export type { BumpOptions } from "./revision_bump.ts";
export { StoreVerifier, type VerifiedStore, verifyDataDirectory, walCorruption } from "./verify.ts";
export { verifyBackup } from "./verify_backup.ts";
