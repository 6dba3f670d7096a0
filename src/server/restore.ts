/**
 * Restores a backup into the data directory of a new cluster member.
 *
 * @module
 */

import { rm } from "node:fs/promises";
import { join } from "node:path";
import { makePrivateDirectory } from "../base/files.ts";
import { type OpenBackup, openBackup } from "../etcd/client/mod.ts";
import { KvStore } from "../kv/mod.ts";
import { INITIAL_TERM, restoredBootstrap } from "../node/mod.ts";
import { ConfigError, createConfState } from "../raft/mod.ts";
import { SqliteNodeStorage } from "../storage/sqlite/mod.ts";
import { newDataDirectory, STORE_REGION } from "./verify.ts";

/** Options for {@linkcode restoreBackup}. */
export interface RestoreOptions {
  /** Backup of a flaredb server, written by `saveBackup` or `etcdctl snapshot save`. */
  readonly file: string;
  /** Data directory to create. Must not contain node data. */
  readonly data: string;
  /** ID of the node that will use the directory. */
  readonly nodeId: number;
  /** ID of the new cluster. Must differ from the ID in the backup. */
  readonly clusterId: string;
  /** Node IDs of all initial members, including `nodeId`. */
  readonly voters: readonly number[];
}

/**
 * Creates the data directory of one member of a new cluster. Call it for every member with the same
 * file and voters. Revisions are preserved; membership and the Raft log are reset. If the restore
 * fails, the databases it created are removed.
 *
 * @returns The index after which the new Raft log starts.
 * @throws ConfigError if `voters` or `clusterId` is invalid.
 * @throws ServerError `DATA_EXISTS` if the directory already contains data.
 * @throws RaftError if the backup is truncated or corrupted.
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
  const directory = newDataDirectory(options.data);
  const identity = { clusterId, nodeId };
  try {
    const backup = await openBackup(file);
    const index = await restoreStore(backup, directory, clusterId);
    // Include the voters, so that nodes restored with different quorums reject each other.
    const origin = `${backup.sha256.slice(0, 16)} for ${voters.join(", ")}`;
    await createLog(directory, identity, voters, index, restoredBootstrap(origin));
    return index;
  } catch (error) {
    for (
      const name of ["kv.db", "kv.db-wal", "kv.db-shm", "raft.db", "raft.db-wal", "raft.db-shm"]
    ) {
      await rm(join(directory, name), { force: true });
    }
    throw error;
  }
}

/**
 * Restores the key-value store and deletes the old cluster's client sessions in one extra log
 * index. Returns that index.
 */
async function restoreStore(
  backup: OpenBackup,
  directory: string,
  clusterId: string,
): Promise<number> {
  if (backup.clusterId === clusterId) {
    throw new ConfigError(
      `cluster ID "${clusterId}" must differ from the ID in the backup, so that nodes of the ` +
        "two clusters cannot be confused",
    );
  }
  makePrivateDirectory(directory);
  const store = KvStore.open({ directory });
  try {
    await store.restore(backup.state(), backup.index);
    const lastApplied = backup.index + 1;
    const deletions = [...store.sessionRows().keys()].map((key) => [key, undefined] as const);
    store.apply({ commands: [], lastApplied, sessionChanges: () => deletions });
    store.flush();
    return lastApplied;
  } finally {
    store.close();
  }
}

async function createLog(
  directory: string,
  identity: { clusterId: string; nodeId: number },
  voters: readonly number[],
  index: number,
  bootstrap: string,
): Promise<void> {
  const storage = await SqliteNodeStorage.open({ directory, identity });
  try {
    const initial = { index, term: INITIAL_TERM, confState: createConfState({ voters }) };
    await storage.saveBootstrapRecord(bootstrap);
    await storage.createRegion({ regionId: STORE_REGION, peerId: identity.nodeId, initial });
  } finally {
    await storage.close();
  }
}
