/**
 * The check of a stored snapshot for the tools, which look at the folder of a stopped node: whether
 * the next start can finish an installation that the end of the process interrupted.
 *
 * @module
 */

import { closeSync, openSync, readdirSync, readSync } from "node:fs";
import { join } from "node:path";
import { crc32 } from "node:zlib";
import { SnapshotStoreError } from "../contract/errors.ts";
import { fileError, readFooter, sealedNames, SNAPSHOT_DIRECTORY } from "./snapshot_file.ts";

const READ_BYTES = 256 * 1024;

/**
 * Whether the folder of a stopped node holds a received snapshot of a region, whole and intact, from
 * which the next start restores the state machine. All of it is read.
 *
 * @param directory the `directory` that the node was opened with.
 * @param index what the snapshot stands for.
 * @param term the term of the entry with that index.
 * @throws SnapshotStoreError when there is one, but it is damaged or cannot be read
 */
export function checkStoredSnapshot(
  directory: string,
  regionId: number,
  index: number,
  term: number,
): boolean {
  const folder = join(directory, SNAPSHOT_DIRECTORY);
  let damaged: string | undefined;
  const names = sealedNames(namesIn(folder), regionId);
  for (const name of names.filter((name) => name.startsWith(`region-${regionId}-${index}-`))) {
    const path = join(folder, name);
    const footer = reading(path, () => readFooter(path));
    if (footer?.regionId !== regionId || footer.metadata.index !== index) {
      damaged ??= path;
      continue;
    }
    // As when the node starts, the first that can be one is the one.
    if (footer.metadata.term !== term) return false;
    if (reading(path, () => stateChecksum(path, footer.bytes)) === footer.checksum) {
      return true;
    }
    throw new SnapshotStoreError(`Cannot read ${path} as its checksum does not hold`);
  }
  if (damaged === undefined) return false;
  throw new SnapshotStoreError(`Cannot read ${damaged} as its footer is damaged`);
}

function namesIn(folder: string): string[] {
  try {
    return readdirSync(folder);
  } catch (cause) {
    if ((cause as { code?: string }).code === "ENOENT") return [];
    throw fileError(`read ${folder}`, cause);
  }
}

function reading<T>(path: string, read: () => T): T {
  try {
    return read();
  } catch (cause) {
    throw fileError(`read ${path}`, cause);
  }
}

/** The CRC-32 of the state; of less than all of it, where the file has become shorter. */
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
