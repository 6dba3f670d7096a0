/**
 * Backup, restore, offline verification and recovery from lost quorum, for any state machine.
 * The key-value store can also be imported from and exported to etcd snapshots.
 *
 * @example Save a backup and restore it as a new cluster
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
 * await restoreBackup({ file, data: `${root}/b`, id: 1, cluster: "b", voters: [1] });
 * ```
 *
 * @module
 */

export { BackupError, type BackupErrorCode } from "../node/backup/errors.ts";
export { type BackupDescription, type OpenBackup, openBackup } from "../node/backup/format.ts";
export { type ExportedSnapshot, exportEtcdSnapshot } from "./etcd/export.ts";
export type { ImportOptions, ImportProgress } from "./etcd/import.ts";
export { checkRecovery, inspectSurvivor, recoverCluster, type Survivor } from "./recover.ts";
export { restoreBackup, type RestoredBackup, type RestoreOptions } from "./restore.ts";
export type { BumpOptions } from "./revision_bump.ts";
export { type BackupClient, saveBackup, type SavedBackup } from "./save.ts";
export {
  type DataDirectoryOptions,
  type DataDirectoryReport,
  type VerifiedStore,
  verifyDataDirectory,
} from "./verify.ts";
