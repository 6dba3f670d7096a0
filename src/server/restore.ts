/**
 * `flaredb snapshot restore`. Loaded on demand, so that `save` starts without the server modules.
 *
 * @module
 */

import { rm } from "node:fs/promises";
import { join } from "node:path";
import { makePrivateDirectory } from "../base/files.ts";
import { type OpenBackup, openBackup } from "../etcd/client/mod.ts";
import { KvStore } from "../kv/mod.ts";
import { INITIAL_TERM, restoredBootstrap } from "../node/mod.ts";
import { createConfState } from "../raft/mod.ts";
import { SqliteNodeStorage } from "../storage/sqlite/mod.ts";
import { parseMembers } from "../cli/common/addresses.ts";
import { CommandFailedError, failureOf, UsageError } from "../cli/common/errors.ts";
import { newDataDirectory } from "./verify.ts";
import type { Terminal } from "../cli/common/terminal.ts";

/** Creates the data directory of one node from the snapshot in `file`. */
export async function restore(
  flags: { id: number; clusterId: string; members: string; data: string },
  file: string,
  terminal: Terminal,
): Promise<void> {
  const nodeId = flags.id;
  const clusterId = flags.clusterId;
  const members = parseMembers(flags.members);
  if (!members.some((member) => member.nodeId === nodeId)) {
    throw new UsageError(`--id ${nodeId} is not listed in --members`);
  }
  const directory = newDataDirectory(flags.data);
  const identity = { clusterId, nodeId };
  try {
    const backup = await openBackup(file);
    const index = await restoreStore(backup, directory, clusterId);
    const voters = members.map((member) => member.nodeId).sort((a, b) => a - b);
    // A node that was told of other members would count another majority.
    const origin = `${backup.sha256.slice(0, 16)} for ${voters.join(", ")}`;
    await createLog(directory, identity, voters, index, restoredBootstrap(origin));
    terminal.out(
      `restored node ${nodeId} of cluster ${clusterId} in ${directory}: its log begins after index ` +
        `${index}\n`,
    );
  } catch (error) {
    for (
      const name of ["kv.db", "kv.db-wal", "kv.db-shm", "raft.db", "raft.db-wal", "raft.db-shm"]
    ) {
      await rm(join(directory, name), { force: true });
    }
    throw failureOf("cannot restore", error);
  }
}

/**
 * The store as it was, without what the old cluster's nodes kept in it: that is removed at an index of
 * its own, one further than the backup.
 */
async function restoreStore(
  backup: OpenBackup,
  directory: string,
  clusterId: string,
): Promise<number> {
  if (backup.clusterId === clusterId) {
    throw new CommandFailedError(
      `the new cluster must not have the name of the old one, "${clusterId}": nodes of the two ` +
        "could take each other for their own",
    );
  }
  makePrivateDirectory(directory);
  const store = KvStore.open({ directory });
  try {
    await store.restore(backup.state(), backup.index);
    const lastApplied = backup.index + 1;
    const kept = [...store.sessionRows().keys()].map((key) => [key, undefined] as const);
    store.apply({ commands: [], lastApplied, sessionChanges: () => kept });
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
    await storage.createRegion({ regionId: 1, peerId: identity.nodeId, initial });
  } finally {
    await storage.close();
  }
}
