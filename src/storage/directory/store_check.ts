/**
 * Offline checks of a stopped node's snapshot files.
 *
 * @module
 */

import { readdirSync } from "node:fs";
import { join } from "node:path";
import { crc32 } from "node:zlib";
import { readInto, withFile } from "../../base/files.ts";
import type { SnapshotMetadata } from "../../raft/mod.ts";
import {
  fileError,
  parseNames,
  readFooter,
  sealedNames,
  SNAPSHOT_DIRECTORY,
} from "./snapshot_file.ts";

const READ_BYTES = 256 * 1024;

/**
 * Returns the index of the newest intact snapshot of a stopped node that `isUsable`, or 0 if there
 * is none. Reads the whole file to verify its checksum.
 *
 * @param directory The node's data directory.
 * @param onCorrupt Called with the error and the index of each corrupt snapshot that is skipped.
 * @throws SnapshotStoreError if a file is unreadable.
 */
export function newestStoredSnapshot(
  directory: string,
  regionId: number,
  isUsable: (metadata: SnapshotMetadata) => boolean,
  onCorrupt: (problem: string, index: number) => void,
): number {
  const snapshotDirectory = join(directory, SNAPSHOT_DIRECTORY);
  for (const { name, index } of sealedNames(parseNames(namesIn(snapshotDirectory)), regionId)) {
    const path = join(snapshotDirectory, name);
    try {
      const footer = readFooter(path);
      if (footer?.regionId !== regionId) {
        onCorrupt(`cannot read ${path} as its footer is corrupt`, index);
      } else if (isUsable(footer.metadata)) {
        if (stateChecksum(path, footer.bytes) === footer.checksum) return footer.metadata.index;
        onCorrupt(`cannot read ${path} as its checksum does not match`, index);
      }
    } catch (cause) {
      throw fileError(`read ${path}`, cause);
    }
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

/** Computes the CRC-32 of the state, or of the remaining part if the file is truncated. */
function stateChecksum(path: string, stateBytes: number): number {
  return withFile(path, "r", (file) => {
    const chunk = new Uint8Array(READ_BYTES);
    let checksum = 0;
    for (let at = 0; at < stateBytes; at += READ_BYTES) {
      checksum = crc32(readInto(file, chunk.subarray(0, stateBytes - at), at), checksum);
    }
    return checksum;
  });
}
