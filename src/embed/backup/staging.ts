/**
 * Creates a data directory through a staging area, so that no node starts from a partial one.
 *
 * @module
 */

import { existsSync, readdirSync, renameSync, rmdirSync, rmSync } from "node:fs";
import { dirname, join, resolve } from "node:path";
import { makePrivateDirectory, syncAncestors, syncDirectory } from "../../base/files.ts";
import { BackupError } from "../../storage/backup_error.ts";
import { ETCD_PATHS, LOG_FILE, NODE_PATHS, STAGING } from "../../storage/directory/mod.ts";
import { LOCK_FILE, lockDirectory } from "../../storage/sqlite/mod.ts";

/**
 * Runs `build` on a staging directory and moves its files into `path`. On failure, removes the
 * directories that it created.
 *
 * @throws BackupError `DATA_EXISTS` if `path` contains node data, or a file would be overwritten.
 * @throws StorageError `STORAGE_LOCKED` if another restore or recovery is writing to `path`.
 */
export async function createDataDirectory<Result>(
  path: string,
  build: (staging: string) => Promise<Result>,
): Promise<Result> {
  const directory = resolve(path);
  requireNoData(directory);
  const staging = join(directory, STAGING);
  const created = missingDirectories(directory);
  makePrivateDirectory(directory);
  // Without the lock, two calls would delete and publish each other's incomplete files.
  const unlock = lockDirectory(directory, "exclusive");
  try {
    rmSync(staging, { recursive: true, force: true });
    makePrivateDirectory(staging);
    const result = await build(staging);
    const others = readdirSync(staging).filter((name) => name !== LOG_FILE && name !== LOCK_FILE);
    requireAbsent(directory, [...others, LOG_FILE]);
    // The log is moved last, because it marks the directory as usable.
    for (const names of [others, [LOG_FILE]]) {
      for (const name of names) renameSync(join(staging, name), join(directory, name));
      syncDirectory(directory);
    }
    syncAncestors(directory);
    return result;
  } finally {
    try {
      rmSync(staging, { recursive: true, force: true });
    } finally {
      unlock();
    }
    if (!existsSync(join(directory, LOG_FILE))) rmSync(join(directory, LOCK_FILE), { force: true });
    for (const path of created) {
      if (existsSync(path) && readdirSync(path).length === 0) rmdirSync(path);
    }
  }
}

/** Throws `DATA_EXISTS` if `path` contains node data. */
export function requireNoData(path: string): void {
  requireAbsent(resolve(path), [...NODE_PATHS, ...ETCD_PATHS]);
}

/** Returns the missing directories on a path, innermost first. */
function missingDirectories(path: string): string[] {
  return existsSync(path) || dirname(path) === path
    ? []
    : [path, ...missingDirectories(dirname(path))];
}

/** Throws `DATA_EXISTS` if a directory has an entry with one of these names. */
export function requireAbsent(directory: string, names: readonly string[]): void {
  const found = names.find((name) => existsSync(join(directory, name)));
  if (found === undefined) return;
  throw new BackupError(
    "DATA_EXISTS",
    `${directory} already contains data (${found}): choose another directory`,
  );
}
