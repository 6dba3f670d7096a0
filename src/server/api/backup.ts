/**
 * Restore, offline verification and recovery of the key-value store, and conversion from and to
 * etcd snapshots. Save a backup with `saveBackup` of `@flaredb/raft/backup`.
 *
 * @module
 */

export { exportEtcdSnapshot, inspectSurvivor, recoverCluster, restoreBackup, verifyDataDirectory } from "../backup/mod.ts";

export type { BumpOptions, ExportedSnapshot, ImportOptions, ImportProgress } from "../backup/mod.ts";
export type { AlarmMember } from "../proto/generated/etcd.ts";
export type { BackupClient, DataDirectoryOptions, DataDirectoryReport, RestoredBackup, RestoreOptions, SavedBackup, Survivor } from "../../embed/backup/mod.ts";
export type { BackupOptions, MachineDescriptor, RequestOptions } from "../../node/mod.ts";
export type { MemberRecord, PeerId, Versions } from "../../raft/mod.ts";
export type { NodeIdentity } from "../../storage/mod.ts";
export type { StorageReport } from "../../storage/sqlite/mod.ts";
