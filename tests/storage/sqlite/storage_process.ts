/**
 * Child process for locking and crash tests. Usage: `storage_process.ts <hold | write | grow>
 * <directory>`.
 *
 * Prints `rejected <code> <message>` if the storage cannot be opened. Otherwise prints `open` and
 * runs until killed:
 *
 * - `hold` keeps the storage open.
 * - `write` appends, truncates and compacts, printing `<index> <term>` for each acknowledged
 *   append.
 * - `grow` is like `write`, but lets the WAL grow instead of checkpointing.
 *
 * @module
 */

import { writeSync } from "node:fs";
import process from "node:process";
import { createEntry, type RaftLogEntry } from "../../../src/raft/mod.ts";
import { StorageError } from "../../../src/storage/mod.ts";
import { SqliteNodeStorage } from "../../../src/storage/sqlite/mod.ts";

/** Creates a command that encodes its entry's index and term. */
function commandOf(index: number, term: number): Uint8Array {
  return new TextEncoder().encode(`entry ${index} of term ${term} `.repeat(1 + index % 20));
}

function print(line: string): void {
  writeSync(1, line + "\n");
}

async function write(storage: SqliteNodeStorage): Promise<void> {
  const region = storage.region(1) ?? await storage.createRegion({ regionId: 1, peerId: 1 });
  for (let term = region.initialState().hardState.currentTerm + 1;; term++) {
    // Replaces up to two uncommitted entries, appends up to 30, commits all but two.
    const { commitIndex } = region.initialState().hardState;
    const first = Math.max(commitIndex + 1, region.lastIndex() - term % 3 + 1);
    const entries: RaftLogEntry[] = [];
    for (let index = first; index < first + 2 + term % 30; index++) {
      entries.push(createEntry({ index, term, command: commandOf(index, term) }));
    }
    const last = first + entries.length - 1;
    const hardState = { currentTerm: term, votedFor: 1, commitIndex: last - 2 };
    await region.append({ entries, hardState });
    print(`${last} ${term}`);
    if (term % 50 === 0) await region.compact(Math.max(0, last - 500));
  }
}

async function main(mode: string, directory: string): Promise<void> {
  let storage: SqliteNodeStorage;
  try {
    storage = await SqliteNodeStorage.open({
      data: directory,
      cluster: "tests",
      id: 1,
      checkpointBytes: mode === "write" ? 128 * 1024 : 2 ** 30,
    });
  } catch (error) {
    if (!(error instanceof StorageError)) throw error;
    return print(`rejected ${error.code} ${error.message}`);
  }
  print("open");
  if (mode !== "hold") await write(storage);
  // Keep a reference to the storage, because garbage collection would release its lock.
  await new Promise(() => setInterval(() => storage.identity, 1000));
}

await main(process.argv[2], process.argv[3]);
