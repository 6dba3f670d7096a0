/**
 * Converts a copy of a member's data into a single-member cluster. The Raft log continues, so the
 * state and client sessions are preserved; only the membership is reset.
 *
 * @module
 */

import { constants, copyFileSync, fsyncSync, readdirSync, realpathSync, statSync } from "node:fs";
import { join } from "node:path";
import { makePrivateDirectory, syncDirectory, withFile } from "../../base/files.ts";
import { afterChange, recordedMachine, soleBootstrap } from "../../node/mod.ts";
import {
  createConfState,
  createEntry,
  decodeConfChange,
  type PeerId,
  type RaftLogEntry,
  toConfChangeV2,
} from "../../raft/mod.ts";
import type { MemberList } from "../../base/members.ts";
import type { NodeIdentity, RaftStorage } from "../../storage/mod.ts";
import { LOCK_FILE, SqliteNodeStorage, withDirectoryLock } from "../../storage/sqlite/mod.ts";
import { createDataDirectory } from "./staging.ts";
import { discardCommands } from "./discard.ts";
import { MARKER_FILE, STAGING } from "../../storage/directory/mod.ts";

const READ_BYTES = 4 * 1024 * 1024;

/** Entries that hold no data. Reading the lock file would also release the lock. */
const SKIPPED = [LOCK_FILE, MARKER_FILE, STAGING, "lost+found"];

/**
 * Copies a stopped node's data from `from` to `to` as the only member of a new cluster. The copy is
 * staged in a subdirectory, because until its membership is reset it duplicates the old member.
 *
 * @param command A command to apply after all entries of the old log.
 * @param toIndex The index after which the commands of the old log are discarded.
 * @throws StorageError `STORAGE_LOCKED` if the node is running. File system errors propagate.
 */
export async function copyAsSingleMember(
  from: string,
  to: string,
  identity: NodeIdentity,
  regionId: number,
  command: Uint8Array | undefined,
  toIndex?: number,
): Promise<void> {
  await createDataDirectory(to, async (staging) => {
    withDirectoryLock(from, "shared", () => copyAll(from, staging, realpathSync(to)));
    if (toIndex !== undefined) await discardCommands(staging, identity, regionId, toIndex);
    const storage = await SqliteNodeStorage.open({ data: staging, ...identity });
    try {
      const region = storage.region(regionId)!;
      await appendInNewTerm(region, command);
      await saveSoleMember(region);
      const machine = recordedMachine(storage.bootstrapRecord());
      await storage.saveBootstrapRecord(soleBootstrap(identity.id, machine));
    } finally {
      await storage.close();
    }
  });
}

/** Recursively copies and syncs a directory, except for the subdirectory `excluded`. */
function copyAll(from: string, to: string, excluded: string): void {
  for (const name of readdirSync(from)) {
    if (SKIPPED.includes(name)) continue;
    const [source, target] = [join(from, name), join(to, name)];
    const stats = statSync(source, { throwIfNoEntry: false });
    if (stats?.isDirectory() && realpathSync(source) !== excluded) {
      makePrivateDirectory(target);
      copyAll(source, target, excluded);
    } else if (stats?.isFile()) {
      copyFileSync(source, target, constants.COPYFILE_FICLONE);
      // Windows can sync only through a writable descriptor, which a read-only file cannot have.
      withFile(target, stats.mode & constants.S_IWUSR ? "r+" : "r", fsyncSync);
    }
  }
  syncDirectory(to);
}

/** Returns the member list after a log entry. */
export function afterEntry(list: MemberList, { type, command, index }: RaftLogEntry): MemberList {
  if (type === "normal") return list;
  return afterChange(list, toConfChangeV2(decodeConfChange(type, command)), index);
}

/** Returns the member list after all entries of the log, including those not yet applied. */
export function membersAtEnd(region: RaftStorage): MemberList {
  let list = region.members();
  const end = region.lastIndex() + 1;
  let next = Math.max(region.confStateIndex() + 1, region.firstIndex());
  while (next < end) {
    const entries = region.entries(next, end, READ_BYTES);
    list = entries.reduce(afterEntry, list);
    next += entries.length;
  }
  return list;
}

/** Appends an entry in a new term, as a new leader would. */
export async function appendInNewTerm(
  region: RaftStorage,
  command: Uint8Array | undefined,
): Promise<void> {
  const { hardState } = region.initialState();
  const term = hardState.currentTerm + 1;
  await region.append({
    entries: [createEntry({ index: region.lastIndex() + 1, term, command })],
    hardState: { ...hardState, currentTerm: term, votedFor: region.peerId },
  });
}

/**
 * Atomically commits the whole log and removes all other members. Saving the configuration at the
 * last index supersedes earlier joint or uncommitted changes.
 *
 * @param known Further peers to remove, which the log may not mention.
 */
export async function saveSoleMember(
  region: RaftStorage,
  known: readonly PeerId[] = [],
): Promise<void> {
  const { peerId } = region;
  const { voters, votersOutgoing, learners } = region.initialState().confState;
  const { records, removed, repairs: _, ...kept } = membersAtEnd(region);
  const old = [voters, votersOutgoing, learners, removed, known, records.map((it) => it.peerId)];
  await region.saveConfState(createConfState({ voters: [peerId] }), region.lastIndex(), {
    records: region.members().records.filter((record) => record.peerId === peerId)
      .map(({ peerId, nodeId, address, clientAddress, name, versions }) => {
        return { peerId, nodeId, address, clientAddress, name, versions };
      }),
    removed: [...new Set(old.flat())].filter((id) => id !== peerId).sort((a, b) => a - b),
    ...kept,
  });
  // The operator has chosen this log, and a copy gets a new disk ID, which the marks would refuse.
  await region.append({ facts: { isSuperseded: false, marks: [] } });
}
