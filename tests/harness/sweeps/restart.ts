/**
 * Simulates the log of a process killed after a failed sync: the last WAL transaction may exist
 * only in the page cache. Writes acknowledged after the restart must survive losing that cache.
 *
 * @module
 */

import { copyFileSync, mkdirSync, rmSync, statSync } from "node:fs";
import { join } from "node:path";
import { createEntry } from "../../../src/raft/mod.ts";
import type { RaftStorage } from "../../../src/storage/mod.ts";
import { SqliteNodeStorage } from "../../../src/storage/sqlite/mod.ts";
import { type FileEvent, partlySynced } from "./disk_model.ts";
import { IDENTITY } from "./workload.ts";

/** Number of entries written before the kill, one per transaction. */
const ENTRIES = 8;

const [DATABASE, LOG] = ["raft.db", "raft.db-wal"];

function openLog(directory: string): Promise<SqliteNodeStorage> {
  return SqliteNodeStorage.open({ data: directory, ...IDENTITY });
}

/** Appends the next entry: some are longer than a page. */
function appendStep(node: SqliteNodeStorage): Promise<void> {
  const region = node.region(1) as RaftStorage;
  const index = region.lastIndex() + 1;
  const command = new Uint8Array(index % 3 * 3000 + 10).fill(index);
  return region.append({ entries: [createEntry({ index, term: 1, command })] });
}

/** Creates the crashed log in `directory`. Returns events that describe its durable part. */
export async function createCrashedLog(directory: string): Promise<FileEvent[]> {
  const live = `${directory}-live`;
  const node = await openLog(live);
  await node.createRegion({ regionId: 1, peerId: 1 });
  for (let entry = 1; entry < ENTRIES; entry++) await appendStep(node);
  const syncedBytes = statSync(join(live, LOG)).size;
  await appendStep(node);
  mkdirSync(directory);
  for (const name of [DATABASE, LOG]) copyFileSync(join(live, name), join(directory, name));
  await node.close();
  rmSync(live, { recursive: true });
  return partlySynced(directory, DATABASE, syncedBytes);
}

/** Opens the log and appends `steps` entries, reporting the open and each acknowledgement. */
export async function continueLog(
  directory: string,
  steps: number,
  emit: (what: string | number) => void,
): Promise<void> {
  const node = await openLog(directory);
  emit("open");
  for (let step = 1; step <= steps; step++) {
    await appendStep(node);
    emit(step);
  }
}

/** Counts the entries added since the crash. Throws if opening fails or a synced entry is lost. */
export async function restartStepOf(directory: string): Promise<number> {
  const node = await openLog(directory);
  try {
    const lastIndex = node.region(1)?.lastIndex() ?? 0;
    if (lastIndex < ENTRIES - 1) throw new Error(`${directory} ends at index ${lastIndex}`);
    return Math.max(0, lastIndex - ENTRIES);
  } finally {
    await node.close();
  }
}
