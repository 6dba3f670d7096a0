/**
 * Restores a backup into the data directory of a new cluster member.
 *
 * @module
 */

import { openBackup } from "../node/backup/format.ts";
import { seedStorage } from "../node/backup/seed.ts";
import { ConfigError, type MemberRecord } from "../raft/mod.ts";
import { SqliteNodeStorage } from "../storage/sqlite/mod.ts";
import { createDataDirectory } from "./staging.ts";

/** Options for {@linkcode restoreBackup}. */
export interface RestoreOptions {
  /** Backup file from `saveBackup`, `Node.backup` or `etcdctl snapshot save`. */
  readonly file: string;
  /** Data directory to create. Must not contain node data. */
  readonly data: string;
  /** ID of the node that will use the directory. */
  readonly nodeId: number;
  /** ID of the new cluster. Must differ from the ID in the backup. */
  readonly clusterId: string;
  /** Node IDs of all initial members, including `nodeId`. */
  readonly voters: readonly number[];
  /** Addresses and names of the voters to store, ascending by ID and equal on all members. */
  readonly members?: readonly MemberRecord[];
}

/**
 * Creates the data directory of one member of a new cluster. Call it for every member with the same
 * file and voters. Membership and the Raft log are reset, and client sessions expire. The state
 * machine is restored when the node first starts. A failed restore leaves no data behind.
 *
 * @returns The index after which the new Raft log starts.
 * @throws ConfigError if `voters` or `clusterId` is invalid.
 * @throws BackupError `DATA_EXISTS` if the directory already contains data.
 * @throws BackupError `BACKUP` if the backup is truncated or corrupted.
 */
export async function restoreBackup(options: RestoreOptions): Promise<number> {
  const { file, nodeId, clusterId } = options;
  const voters = [...options.voters].sort((a, b) => a - b);
  const validIds = new Set(voters.filter((id) => Number.isSafeInteger(id) && id > 0));
  if (validIds.size !== voters.length || !validIds.has(nodeId)) {
    throw new ConfigError(
      `voters must be distinct positive integers including nodeId ${nodeId}: got [${voters}]`,
    );
  }
  const backup = await openBackup(file);
  if (backup.clusterId === clusterId) {
    throw new ConfigError(
      `cluster ID "${clusterId}" must differ from the ID in the backup, so that nodes of the ` +
        "two clusters cannot be confused",
    );
  }
  return await createDataDirectory(options.data, async (directory) => {
    const identity = { clusterId, nodeId };
    const storage = await SqliteNodeStorage.open({ directory, identity, writer: "direct" });
    try {
      return await seedStorage(storage, backup, voters, options.members);
    } finally {
      await storage.close();
    }
  });
}
