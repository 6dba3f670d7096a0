/**
 * Remembers across restarts that an empty replica has seen its cluster.
 *
 * @module
 */

import { existsSync, readFileSync, renameSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { makePrivateDirectory, rewriteFile, syncDirectory } from "../../base/files.ts";

/** Name of the file in the data directory. */
export const SIGHTING_FILE = "cluster-seen";

/** Stores one encoded `ClusterDescription`. Writes are atomic, and durable on return. */
export interface Sighting {
  get(): Uint8Array | undefined;
  set(description: Uint8Array): void;
}

/** Returns the sighting in a data directory, which need not exist yet. */
export function sightingIn(directory: string): Sighting {
  const path = join(directory, SIGHTING_FILE);
  return {
    get: () => existsSync(path) ? readFileSync(path) : undefined,
    set(description) {
      makePrivateDirectory(directory);
      writeFileSync(`${path}.tmp`, description, { mode: 0o600 });
      rewriteFile(`${path}.tmp`);
      renameSync(`${path}.tmp`, path);
      syncDirectory(directory);
    },
  };
}
