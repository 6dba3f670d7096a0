/**
 * Converts a copy of a member's data into a single-member cluster. The Raft log continues, so keys,
 * client sessions, leases and users are preserved; only the membership is reset.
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

/**
 * Contents of a data directory. `raft.db` is moved last, because it marks the directory as usable.
 */
const DATA = ["snapshots", "kv.db-wal", "kv.db", "raft.db-wal", "raft.db"];

/**
 * Copies a stopped node's data from `from` to `to` as the only member of a new cluster. The copy is
 * staged in a subdirectory, because until its membership is reset it duplicates the old member.
 *
 * @throws StorageError `STORAGE_LOCKED` if the node is running. File system errors propagate.
 */
export async function copyAsSingleMember(
  from: string,
  to: string,
  identity: NodeIdentity,
): Promise<void> {
  const staging = join(to, "recovering");
  rmSync(staging, { recursive: true, force: true });
  try {
    makePrivateDirectory(staging);
    withDirectoryLock(from, () => copyAll(DATA, from, staging));
    await becomeSoleMember(staging, identity);
    for (const name of DATA.filter((name) => existsSync(join(staging, name)))) {
      renameSync(join(staging, name), join(to, name));
    }
    syncDirectory(to);
  } finally {
    rmSync(staging, { recursive: true, force: true });
  }
}

/** Recursively copies and syncs the named files and directories, skipping missing ones. */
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
    // Append an empty entry in a new term, as a new leader would. Committing it also commits all
    // earlier entries.
    const term = hardState.currentTerm + 1;
    const index = region.lastIndex() + 1;
    const entries = [createEntry({ index, term })];
    await region.append({
      entries,
      hardState: { ...hardState, currentTerm: term, votedFor: peerId },
    });
    // Saving the configuration at this index supersedes earlier joint or uncommitted changes.
    const { records, removed } = region.members();
    const old = [confState.voters, confState.votersOutgoing, confState.learners].flat();
    await region.saveConfState(createConfState({ voters: [peerId] }), index, {
      records: records.filter((record) => record.peerId === peerId)
        .map(({ nodeId, address, clientAddress }) => ({ peerId, nodeId, address, clientAddress })),
      removed: [...new Set([...removed, ...old])].filter((id) => id !== peerId)
        .sort((a, b) => a - b),
    });
    await storage.saveBootstrapRecord(soleBootstrap(identity.nodeId));
  } finally {
    await storage.close();
  }
}
