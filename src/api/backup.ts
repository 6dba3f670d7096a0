/**
 * Backup, restore, offline verification and recovery from lost quorum, for any state machine.
 * For the key-value store, see `flaredb/backup`.
 *
 * @example Save a backup and restore it
 * ```ts
 * import { mkdtempSync } from "node:fs";
 * import { tmpdir } from "node:os";
 * import { open } from "@flaredb/raft";
 * import { restoreBackup, saveBackup } from "@flaredb/raft/backup";
 *
 * const root = mkdtempSync(`${tmpdir()}/raft-`);
 * const machine = { apply: () => 1, snapshot: () => new Uint8Array(), restore() {} };
 * const members = { 1: "127.0.0.1:17391" };
 * await using node = await open({ id: 1, cluster: "a", data: `${root}/a`, members, machine });
 * const file = `${root}/a.backup`;
 * await saveBackup(node, file);
 * await restoreBackup({ from: file, data: `${root}/b`, id: 1, voters: [1] });
 * ```
 *
 * @module
 */

export {
  exportDatabase,
  importDatabase,
  inspectRegion,
  inspectSurvivor,
  listBackup,
  recoverCluster,
  recoverRegions,
  restoreBackup,
  saveBackup,
  verifyBackup,
  verifyDataDirectory,
} from "../embed/backup/mod.ts";
export { BackupError } from "../node/mod.ts";

export type {
  BackupClient,
  BackupListing,
  DataDirectoryOptions,
  DataDirectoryReport,
  ExportedDatabase,
  ExportOptions,
  ImportedDatabase,
  ImportOptions,
  ListBackupOptions,
  RecoverRegionsOptions,
  RestoredBackup,
  RestoreOptions,
  SavedBackup,
  Survivor,
  VerifiedBackup,
  VerifyBackupOptions,
} from "../embed/backup/mod.ts";
export type { BackupOptions, MachineDescriptor, RequestOptions } from "../node/mod.ts";
export type { PeerId, RaftError } from "../raft/mod.ts";
export type { MemberRecord, Versions } from "../base/members.ts";
export type { NodeIdentity } from "../storage/mod.ts";
export type { StorageReport } from "../storage/sqlite/mod.ts";
export type { BackupProgress, ProgressOptions } from "../base/progress.ts";
export type { BackupSource } from "../embed/backup/mod.ts";
export type { BackupLocation, RestoreTarget } from "../embed/shipping/mod.ts";
