/**
 * Offline checks of a stopped node's snapshot files.
 *
 * @module
 */

import { closeSync, openSync, readdirSync, readSync } from "node:fs";
import { join } from "node:path";
import { crc32 } from "node:zlib";
import { fileError, readFooter, sealedNames, SNAPSHOT_DIRECTORY } from "./snapshot_file.ts";
import { SnapshotStoreError } from "../snapshot_store.ts";

const READ_BYTES = 256 * 1024;

/**
 * Returns whether a stopped node has an intact snapshot from which its next start can restore the
 * state machine. Reads the whole file to verify its checksum.
 *
 * @param directory The node's data directory.
 * @param index Last log index included in the snapshot.
 * @param term Term of the entry at `index`.
 * @throws SnapshotStoreError if the snapshot exists but is corrupt or unreadable.
 */
export function checkStoredSnapshot(
  directory: string,
  regionId: number,
  index: number,
  term: number,
): boolean {
  const snapshotDirectory = join(directory, SNAPSHOT_DIRECTORY);
  let corruptPath: string | undefined;
  const names = sealedNames(namesIn(snapshotDirectory), regionId);
  for (const name of names.filter((name) => name.startsWith(`region-${regionId}-${index}-`))) {
    const path = join(snapshotDirectory, name);
    const footer = reading(path, () => readFooter(path));
    if (footer?.regionId !== regionId || footer.metadata.index !== index) {
      corruptPath ??= path;
      continue;
    }
    // Like startup recovery, consider only the first file with a valid footer.
    if (footer.metadata.term !== term) return false;
    if (reading(path, () => stateChecksum(path, footer.bytes)) === footer.checksum) {
      return true;
    }
    throw new SnapshotStoreError(`cannot read ${path} as its checksum does not match`);
  }
  if (corruptPath === undefined) return false;
  throw new SnapshotStoreError(`cannot read ${corruptPath} as its footer is corrupt`);
}

/**
 * Returns the index of the newest intact snapshot from which an in-memory state machine can replay
 * the log, or 0 if there is none.
 *
 * @param directory The node's data directory.
 * @param onCorrupt Called with the error for each corrupt snapshot that is skipped.
 * @throws SnapshotStoreError if a file is unreadable.
 */
export function newestStoredSnapshot(
  directory: string,
  regionId: number,
  log: { readonly firstIndex: number; readonly lastIndex: number; readonly lastTerm: number },
  onCorrupt: (problem: string) => void,
): number {
  const snapshotDirectory = join(directory, SNAPSHOT_DIRECTORY);
  for (const name of sealedNames(namesIn(snapshotDirectory), regionId)) {
    const path = join(snapshotDirectory, name);
    const footer = reading(path, () => readFooter(path));
    if (footer?.regionId !== regionId) {
      onCorrupt(`cannot read ${path} as its footer is corrupt`);
      continue;
    }
    const { index, term } = footer.metadata;
    if (index < log.firstIndex - 1 || index > log.lastIndex || term > log.lastTerm) continue;
    if (reading(path, () => stateChecksum(path, footer.bytes)) === footer.checksum) return index;
    onCorrupt(`cannot read ${path} as its checksum does not match`);
  }
  return 0;
}

function namesIn(snapshotDirectory: string): string[] {
  try {
    return readdirSync(snapshotDirectory);
  } catch (cause) {
    if ((cause as { code?: string }).code === "ENOENT") return [];
    throw fileError(`read ${snapshotDirectory}`, cause);
  }
}

function reading<T>(path: string, read: () => T): T {
  try {
    return read();
  } catch (cause) {
    throw fileError(`read ${path}`, cause);
  }
}

/** Computes the CRC-32 of the state, or of the remaining part if the file is truncated. */
function stateChecksum(path: string, stateBytes: number): number {
  const file = openSync(path, "r");
  try {
    const chunk = new Uint8Array(READ_BYTES);
    let checksum = 0;
    for (let position = 0; position < stateBytes;) {
      const bytes = readSync(file, chunk, 0, Math.min(READ_BYTES, stateBytes - position), position);
      if (bytes === 0) break;
      checksum = crc32(chunk.subarray(0, bytes), checksum);
      position += bytes;
    }
    return checksum;
  } finally {
    closeSync(file);
  }
}
