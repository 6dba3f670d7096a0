/**
 * Backup, restore, offline verification and recovery of the key-value store, and conversion from
 * and to etcd snapshots.
 *
 * @module
 */

export { listBackup, saveBackup } from "../../api/backup.ts";
export {
  exportEtcdSnapshot,
  inspectSurvivor,
  recoverCluster,
  restoreBackup,
  verifyBackup,
  verifyDataDirectory,
} from "../backup/mod.ts";

export type { BumpOptions, EtcdImportOptions, ExportedSnapshot } from "../backup/mod.ts";
export type { AlarmMember } from "../proto/generated/etcd.ts";
export type {
  BackupClient,
  BackupListing,
  BackupLocation,
  BackupProgress,
  BackupSource,
  DataDirectoryOptions,
  DataDirectoryReport,
  ListBackupOptions,
  ProgressOptions,
  RestoredBackup,
  RestoreOptions,
  RestoreTarget,
  SavedBackup,
  StorageReport,
  Survivor,
  VerifiedBackup,
  VerifyBackupOptions,
  Versions,
} from "../../api/backup.ts";
export type { BackupOptions, MachineDescriptor, RequestOptions } from "../../api/node.ts";
export type { PeerId } from "../../api/raft.ts";
export type { MemberRecord, NodeIdentity } from "../../api/storage.ts";
