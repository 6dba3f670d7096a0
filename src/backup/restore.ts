/**
 * Restores a backup or an etcd snapshot into the data directory of a new cluster member.
 *
 * @module
 */

import { checkOptionNames, type OptionNames } from "../base/option_names.ts";
import { type Alarm, KV_FILE } from "../kv/mod.ts";
import { openBackup } from "../node/backup/format.ts";
import { type Seed, seedStorage } from "../node/backup/seed.ts";
import { INITIAL_INDEX } from "../node/mod.ts";
import { ConfigError, type MemberRecord } from "../raft/mod.ts";
import { SqliteNodeStorage } from "../storage/sqlite/mod.ts";
import { type ImportOptions, importSnapshot, isEtcdSnapshot } from "./etcd/import.ts";
import { bumpCommand, type BumpOptions } from "./revision_bump.ts";
import { createDataDirectory } from "./staging.ts";

/**
 * Log index assigned to an imported store. It is above the index of an empty cluster, so that
 * members added later receive a snapshot.
 */
const IMPORT_INDEX = INITIAL_INDEX + 1;

/** Options for {@linkcode restoreBackup}. */
export interface RestoreOptions extends BumpOptions, ImportOptions {
  /** A backup from `saveBackup` or `Node.backup`, or a snapshot of etcd 3.4 to 3.7. */
  readonly file: string;
  /** Data directory to create. Must not contain node data. */
  readonly data: string;
  /** ID of the node that will use the directory. */
  readonly id: number;
  /**
   * ID of the new cluster, which must differ from the ID in the backup. May be a function of the
   * backup's ID, which is undefined for an etcd snapshot.
   */
  readonly cluster: string | ((original: string | undefined) => string);
  /** Node IDs of all initial members, including `id`. */
  readonly voters: readonly number[];
  /**
   * Addresses and names of the voters to store, ascending by ID and equal on all members.
   *
   * @default none; supply the addresses when the nodes start
   */
  readonly members?: readonly MemberRecord[];
}

/** Result of {@linkcode restoreBackup}. */
export interface RestoredBackup {
  /** ID of the new cluster. */
  readonly clusterId: string;
  /** Index after which the new Raft log starts. */
  readonly index: number;
  /** Format of the state machine: `"kv"` for the key-value store. */
  readonly format: string;
  /** Alarms imported from an etcd snapshot. They block writes until they are disarmed. */
  readonly alarms: readonly Alarm[];
}

const OPTION_NAMES: OptionNames<RestoreOptions> = {
  file: true,
  data: true,
  id: true,
  cluster: true,
  voters: true,
  members: true,
  bumpRevision: true,
  skipHashCheck: true,
  onProgress: true,
  signal: true,
};

/**
 * Creates the data directory of one member of a new cluster. Call it for every member with the same
 * file, voters and revision bump. Membership and the Raft log are reset, and client sessions expire.
 * A failed restore leaves nothing behind.
 *
 * A backup is loaded into its state machine when the node first starts. An etcd snapshot is
 * converted immediately, in constant memory apart from its leases, users and roles. It keeps its
 * revisions, history, compacted revision, leases, alarms, users, roles and passwords.
 *
 * @throws ConfigError if `voters`, `cluster` or `bumpRevision` is invalid.
 * @throws BackupError `DATA_EXISTS` if the directory already contains data.
 * @throws BackupError `BACKUP` if the file is truncated or corrupted.
 */
export async function restoreBackup(options: RestoreOptions): Promise<RestoredBackup> {
  checkOptionNames(options, OPTION_NAMES);
  const { file, id: nodeId, bumpRevision, signal } = options;
  signal?.throwIfAborted();
  const voters = [...options.voters].sort((a, b) => a - b);
  const validIds = new Set(voters.filter((id) => Number.isSafeInteger(id) && id > 0));
  if (validIds.size !== voters.length || !validIds.has(nodeId)) {
    throw new ConfigError(
      `voters must be distinct positive integers including id ${nodeId}: got [${voters}]`,
    );
  }
  const backup = await isEtcdSnapshot(file) ? undefined : await openBackup(file, signal);
  const clusterId = typeof options.cluster === "string"
    ? options.cluster
    : options.cluster(backup?.clusterId);
  if (backup?.clusterId === clusterId) {
    throw new ConfigError(
      `cluster ID "${clusterId}" must differ from the ID in the backup, so that nodes of the ` +
        "two clusters cannot be confused",
    );
  }
  const format = backup?.format ?? "kv";
  const command = bumpCommand(options, format);
  return await createDataDirectory(options.data, async (directory) => {
    const { sha256, alarms } = backup === undefined
      ? await importSnapshot(file, directory, IMPORT_INDEX, options)
      : { sha256: backup.sha256, alarms: [] };
    const origin = sha256.slice(0, 16) + (command ? ` with revision bump ${bumpRevision}` : "");
    const seed: Seed = {
      ...backup ?? { regionId: 1, index: IMPORT_INDEX, hasSessions: false },
      machine: backup === undefined ? { format, path: KV_FILE } : { format },
      origin,
      voters,
      members: options.members,
      command,
    };
    const identity = { cluster: clusterId, id: nodeId };
    const storage = await SqliteNodeStorage.open({
      data: directory,
      ...identity,
    });
    try {
      const index = await seedStorage(storage, seed);
      signal?.throwIfAborted();
      return { clusterId, index, format, alarms };
    } finally {
      await storage.close();
    }
  });
}
