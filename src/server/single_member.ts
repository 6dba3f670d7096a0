/**
 * Makes the data of a cluster with one member out of that of a member whose cluster is lost. The log goes
 * on, so the store, client sessions, leases and users stay as they are; who is a member begins anew.
 *
 * @module
 */

import {
  closeSync,
  constants,
  copyFileSync,
  existsSync,
  fsyncSync,
  openSync,
  readdirSync,
  renameSync,
  rmSync,
  statSync,
} from "node:fs";
import { join } from "node:path";
import { makePrivateDirectory, syncDirectory } from "../base/files.ts";
import { soleBootstrap } from "../node/mod.ts";
import { createConfState, createEntry } from "../raft/mod.ts";
import type { NodeIdentity } from "../storage/mod.ts";
import { SqliteNodeStorage, withDirectoryLock } from "../storage/sqlite/mod.ts";
import { STORE_REGION } from "./verify.ts";

/** What a node's data consists of. The log comes last: without it the rest is not taken for a node's. */
const DATA = ["snapshots", "kv.db-wal", "kv.db", "raft.db-wal", "raft.db"];

/**
 * Copies the data of the stopped node in `from` to `to`, where it is the only member of a new cluster.
 * The copy appears in `to` only once it is whole: half-done it would be a second copy of the old member.
 *
 * @throws StorageError `STORAGE_LOCKED` while the node runs, or whatever the disk says; `to` is empty then
 */
export async function continueAlone(
  from: string,
  to: string,
  identity: NodeIdentity,
): Promise<void> {
  const unfinished = join(to, "recovering");
  rmSync(unfinished, { recursive: true, force: true });
  try {
    makePrivateDirectory(unfinished);
    withDirectoryLock(from, () => copyAll(DATA, from, unfinished));
    await becomeSoleMember(unfinished, identity);
    for (const name of DATA.filter((name) => existsSync(join(unfinished, name)))) {
      renameSync(join(unfinished, name), join(to, name));
    }
    syncDirectory(to);
  } finally {
    rmSync(unfinished, { recursive: true, force: true });
  }
}

/** Copies files and folders, as far as they exist, and syncs them. */
function copyAll(names: readonly string[], from: string, to: string): void {
  for (const name of names) {
    const [source, target] = [join(from, name), join(to, name)];
    const stats = statSync(source, { throwIfNoEntry: false });
    if (stats?.isDirectory()) {
      makePrivateDirectory(target);
      copyAll(readdirSync(source), source, target);
    } else if (stats !== undefined) {
      copyFileSync(source, target, constants.COPYFILE_FICLONE);
      const file = openSync(target, "r+");
      fsyncSync(file);
      closeSync(file);
    }
  }
  syncDirectory(to);
}

async function becomeSoleMember(directory: string, identity: NodeIdentity): Promise<void> {
  const storage = await SqliteNodeStorage.open({ directory, identity, writer: "direct" });
  try {
    const region = storage.region(STORE_REGION)!;
    const { peerId } = region;
    const { hardState, confState } = region.initialState();
    // What a leader writes first. Its term ends what was in doubt, as an entry of a later leader does.
    const term = hardState.currentTerm + 1;
    const index = region.lastIndex() + 1;
    const entries = [createEntry({ index, term })];
    await region.append({
      entries,
      hardState: { ...hardState, currentTerm: term, votedFor: peerId },
    });
    // Changes of the members up to this index take no effect any more: the joint ones, and those in doubt.
    const { records, removed } = region.members();
    const old = [confState.voters, confState.votersOutgoing, confState.learners].flat();
    await region.saveConfState(createConfState({ voters: [peerId] }), index, {
      records: records.filter((record) => record.peerId === peerId)
        .map(({ nodeId, address, clientAddress }) => ({ peerId, nodeId, address, clientAddress })),
      removed: [...new Set([...removed, ...old])].filter((id) => id !== peerId)
        .sort((one, other) => one - other),
    });
    await storage.saveBootstrapRecord(soleBootstrap(identity.nodeId));
  } finally {
    await storage.close();
  }
}
