/**
 * Removes commands that no member can apply from the copy of a log.
 *
 * @module
 */

import { mkdtempSync, readdirSync, renameSync, rmSync } from "node:fs";
import { join } from "node:path";
import { createEntry } from "../../raft/mod.ts";
import { LOG_FILE } from "../../storage/directory/mod.ts";
import type { NodeIdentity, NodeStorage, RaftStorage } from "../../storage/mod.ts";
import { SqliteNodeStorage } from "../../storage/sqlite/mod.ts";

const READ_BYTES = 4 * 1024 * 1024;

/**
 * Replaces a region's commands after `toIndex` with no-ops, and drops all other regions. The log
 * is written again, because a storage never replaces a committed entry. Configuration changes are
 * kept, so that removed members stay barred.
 */
export async function discardCommands(
  staging: string,
  identity: NodeIdentity,
  regionId: number,
  toIndex: number,
): Promise<void> {
  const scratch = mkdtempSync(join(staging, "log-"));
  const source = await SqliteNodeStorage.open({ data: staging, ...identity });
  let target: NodeStorage | undefined;
  try {
    target = await SqliteNodeStorage.open({ data: scratch, ...identity });
    const record = source.bootstrapRecord();
    if (record !== undefined) await target.saveBootstrapRecord(record);
    await copyLog(source.region(regionId)!, target, toIndex);
  } finally {
    await target?.close();
    await source.close();
  }
  // A failed checkpoint leaves a WAL, which must stay with its own database.
  const logFiles = (path: string) => readdirSync(path).filter((name) => name.startsWith(LOG_FILE));
  for (const name of logFiles(staging)) rmSync(join(staging, name));
  for (const name of logFiles(scratch)) renameSync(join(scratch, name), join(staging, name));
  rmSync(scratch, { recursive: true });
}

async function copyLog(source: RaftStorage, storage: NodeStorage, toIndex: number): Promise<void> {
  const { regionId, peerId } = source;
  const { hardState, confState } = source.initialState();
  const base = source.firstIndex() - 1;
  const initial = { index: base, term: source.term(base), confState };
  const target = await storage.createRegion({ regionId, peerId, initial });
  await target.append({ hardState: { ...hardState, commitIndex: base }, facts: source.facts() });
  while (target.lastIndex() < source.lastIndex()) {
    const entries = source.entries(target.lastIndex() + 1, source.lastIndex() + 1, READ_BYTES)
      .map((entry) => {
        const { type, index, term } = entry;
        return type === "normal" && index > toIndex ? createEntry({ index, term }) : entry;
      });
    await target.append({ entries });
  }
  await target.saveConfState(confState, Math.max(base, source.confStateIndex()), source.members());
}
