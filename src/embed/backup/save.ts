/**
 * Saves a backup to a file.
 *
 * @module
 */

import { randomBytes } from "node:crypto";
import { existsSync } from "node:fs";
import { lstat, readdir, rename, rm } from "node:fs/promises";
import { basename, dirname, join } from "node:path";
import { checkOptionNames } from "../../base/option_names.ts";
import { BACKUP_OPTIONS } from "../../node/contract/options.ts";
import { errorMessage } from "../../base/error_message.ts";
import { createPrivateFile, syncDirectory, syncFile } from "../../base/files.ts";
import type { BackupOptions, SnapshotChunks } from "../../node/mod.ts";
import { CancelledError } from "../../node/contract/errors.ts";
import { BackupError } from "../../storage/backup_error.ts";
import { LOG_FILE, NODE_PATHS, openBackup } from "../../storage/directory/mod.ts";

/** A client that downloads backups from remote members, such as `EtcdClient`. */
export interface BackupClient {
  /** The members' addresses. A download that fails with a `retryable` error tries the next. */
  readonly endpoints: readonly unknown[];
  /** Streams a backup file. */
  snapshot(
    options: { timeoutMs: number; signal?: AbortSignal; regionId?: number },
  ): AsyncIterable<Uint8Array>;
}

/** Result of {@linkcode saveBackup}. */
export interface SavedBackup {
  /** File size in bytes. */
  readonly bytes: number;
  /** Last Raft log index included in the backup. */
  readonly index: number;
}

/**
 * Saves a backup of a local node, or of a client's first available endpoint. `file` is created or
 * replaced only after the backup has been synced and verified. Temporary files that a killed save
 * to the same path left behind are removed once they have been unmodified for an hour.
 *
 * @param options Options for `Node.backup`. A client uses only `signal` and `regionId`.
 * @throws The errors of `Node.backup`, or EtcdError if no endpoint delivers a backup.
 * @throws CancelledError if `signal` aborts. `file` is then unchanged.
 * @throws BackupError `DATA_EXISTS` if `file` is a node's log or store, or an open database.
 * @throws BackupError `BACKUP_NOT_DURABLE` if the file's directory cannot be synced.
 */
export async function saveBackup(
  source: { backup(options: BackupOptions): AsyncIterable<Uint8Array> } | BackupClient,
  file: string,
  options: BackupOptions = {},
): Promise<SavedBackup> {
  checkOptionNames(options, BACKUP_OPTIONS);
  return await replaceFile(file, async (partial) => {
    const bytes = await download(source, partial, options);
    await syncFile(partial);
    // Verify the checksum now, so that corruption is not first discovered during a restore.
    const { index } = await openBackup(partial, options.signal);
    return { bytes, index };
  }, options.signal);
}

/**
 * Lets `write` create and sync a temporary file, then durably renames that to `file`.
 *
 * @throws CancelledError if `signal` aborts before the rename.
 */
export async function replaceFile<Result>(
  file: string,
  write: (partial: string) => Promise<Result>,
  signal?: AbortSignal,
): Promise<Result> {
  requireNotDatabase(file);
  await removeAbandoned(file);
  // A unique name keeps overlapping saves from publishing each other's incomplete file.
  const partial = `${file}.${randomBytes(4).toString("hex")}.part`;
  let result: Result;
  try {
    signal?.throwIfAborted();
    result = await write(partial);
    signal?.throwIfAborted();
    await rename(partial, file);
  } catch (error) {
    await rm(partial, { force: true });
    throw signal?.aborted ? new CancelledError("backup", false, { cause: signal.reason }) : error;
  }
  syncParent(file);
  return result;
}

/** Checks only file names, because closing the file would release this process's SQLite locks. */
function requireNotDatabase(file: string): void {
  const database = file.replace(/-(wal|shm)$/, "");
  const isOfNode = NODE_PATHS.includes(basename(database)) &&
    existsSync(join(dirname(file), LOG_FILE));
  if (!isOfNode && !existsSync(`${database}-wal`)) return;
  throw new BackupError("DATA_EXISTS", `${file} belongs to a database: save to another path`);
}

/** Time without a write after which a temporary file is considered abandoned. */
const ABANDONED_MS = 3_600_000;

/** Suffix of a temporary file, including those that an export derives from it. */
const PARTIAL_SUFFIX = /^\.[0-9a-f]{8}\.part(\.work|\.backup(\.[0-9a-f]{8}\.part)?)?$/;

/**
 * Removes the temporary files of killed saves to `file`, ignoring errors. Age identifies them,
 * because a process ID is meaningless on a volume that hosts or containers share.
 */
async function removeAbandoned(file: string): Promise<void> {
  const [directory, prefix] = [dirname(file), basename(file)];
  for (const name of await readdir(directory).catch(() => [])) {
    if (!name.startsWith(prefix) || !PARTIAL_SUFFIX.test(name.slice(prefix.length))) continue;
    const path = join(directory, name);
    try {
      if (Date.now() - (await lstat(path)).mtimeMs > ABANDONED_MS) {
        await rm(path, { recursive: true });
      }
    } catch {
      // Another save removed it first, or it belongs to another user.
    }
  }
}

/** Syncs the parent directory, so that a renamed file survives power loss. */
function syncParent(file: string): void {
  try {
    syncDirectory(dirname(file));
  } catch (cause) {
    throw new BackupError(
      "BACKUP_NOT_DURABLE",
      `${file} is complete but may not survive power loss: cannot sync ${dirname(file)}: ` +
        errorMessage(cause),
      { cause },
    );
  }
}

/** Download deadline: long enough for a large store, but finite in case a member hangs. */
const SAVE_TIMEOUT_MS = 86_400_000;

/**
 * Writes a backup to a file, without syncing or verifying it. A client restarts on its next endpoint
 * after a retryable failure.
 */
export async function download(
  source: Parameters<typeof saveBackup>[0],
  path: string,
  options: BackupOptions,
  onBytes?: (bytes: number) => void,
): Promise<number> {
  if ("backup" in source) return await saveTo(path, () => source.backup(options), onBytes);
  const { signal, regionId } = options;
  for (let left = source.endpoints.length - 1;; left--) {
    try {
      return await saveTo(
        path,
        () => source.snapshot({ timeoutMs: SAVE_TIMEOUT_MS, signal, regionId }),
        onBytes,
      );
    } catch (error) {
      if (left === 0 || !(error as { retryable?: boolean }).retryable) throw error;
    }
  }
}

async function saveTo(
  path: string,
  open: () => SnapshotChunks,
  onBytes?: (bytes: number) => void,
): Promise<number> {
  const handle = await createPrivateFile(path);
  try {
    let bytes = 0;
    const chunks = open();
    for await (const chunk of chunks) {
      await handle.writeFile(chunk);
      bytes += chunk.length;
      chunks.recycle?.(chunk);
      onBytes?.(bytes);
    }
    return bytes;
  } finally {
    await handle.close();
  }
}
