/**
 * Creates a data directory that a node can start from only once it is complete.
 *
 * @module
 */

import { existsSync, readdirSync, renameSync, rmSync } from "node:fs";
import { dirname, join, resolve } from "node:path";
import { makePrivateDirectory, syncDirectory } from "../base/files.ts";
import { BackupError } from "../node/backup/errors.ts";

/** Subdirectory in which a data directory is built. */
export const STAGING = "flaredb-staging";

/** The storage's lock file, which holds no data. */
export const LOCK_FILE = "lock.db";

const LOG_FILE = "raft.db";

/**
 * Runs `build` on a staging directory and moves its files into `path`.
 *
 * @throws BackupError `DATA_EXISTS` if `path` contains node data, or a file would be overwritten.
 */
export async function createDataDirectory<Result>(
  path: string,
  build: (staging: string) => Promise<Result>,
): Promise<Result> {
  const directory = resolve(path);
  requireAbsent(directory, [LOG_FILE, `${LOG_FILE}-wal`, "kv.db", "snapshots"]);
  const staging = join(directory, STAGING);
  rmSync(staging, { recursive: true, force: true });
  try {
    makePrivateDirectory(staging);
    const result = await build(staging);
    const others = readdirSync(staging).filter((name) => name !== LOG_FILE && name !== LOCK_FILE);
    requireAbsent(directory, [...others, LOG_FILE]);
    // The log is moved last, because it marks the directory as usable.
    for (const names of [others, [LOG_FILE]]) {
      for (const name of names) renameSync(join(staging, name), join(directory, name));
      syncDirectory(directory);
    }
    syncDirectory(dirname(directory));
    return result;
  } finally {
    rmSync(staging, { recursive: true, force: true });
  }
}

function requireAbsent(directory: string, names: readonly string[]): void {
  const found = names.find((name) => existsSync(join(directory, name)));
  if (found === undefined) return;
  throw new BackupError(
    "DATA_EXISTS",
    `${directory} already contains data (${found}): choose another directory`,
  );
}
