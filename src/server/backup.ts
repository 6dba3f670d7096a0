/**
 * Downloads a backup from a running cluster. Imports only client code, so that
 * `flaredb snapshot save` starts quickly.
 *
 * @module
 */

import { rename, rm } from "node:fs/promises";
import { dirname } from "node:path";
import { errorMessage } from "../base/error_message.ts";
import { createPrivateFile, syncDirectory } from "../base/files.ts";
import { type EtcdClient, EtcdError, openBackup } from "../etcd/client/mod.ts";
import { ServerError } from "./errors.ts";

/** Result of {@linkcode saveBackup}. */
export interface SavedBackup {
  /** File size in bytes. */
  readonly bytes: number;
  /** Last Raft log index included in the backup. */
  readonly index: number;
}

/**
 * Saves a snapshot from the client's first available endpoint. `file` is created or replaced only
 * after the download has been synced and verified.
 *
 * @throws EtcdError if no endpoint delivers a snapshot.
 * @throws ServerError `BACKUP_NOT_DURABLE` if the file's directory cannot be synced.
 */
export async function saveBackup(client: EtcdClient, file: string): Promise<SavedBackup> {
  const partial = `${file}.part`;
  try {
    const bytes = await saveFromAny(client, partial);
    // Verify the checksum now, so that corruption is not first discovered during a restore.
    const { index } = await openBackup(partial);
    await rename(partial, file);
    syncParent(file);
    return { bytes, index };
  } catch (error) {
    await rm(partial, { force: true });
    throw error;
  }
}

/** Syncs the parent directory, so that a renamed file survives power loss. */
function syncParent(file: string): void {
  try {
    syncDirectory(dirname(file));
  } catch (cause) {
    throw new ServerError(
      "BACKUP_NOT_DURABLE",
      `${file} is complete but may not survive power loss: cannot sync ${dirname(file)}: ` +
        errorMessage(cause),
      { cause },
    );
  }
}

/** Download deadline: long enough for a large store, but finite in case a member hangs. */
const SAVE_DEADLINE_MS = 86_400_000;

/** Downloads a snapshot, restarting on the next endpoint after a retryable failure. */
async function saveFromAny(client: EtcdClient, path: string): Promise<number> {
  for (let left = client.endpoints.length - 1;; left--) {
    try {
      return await saveTo(client, path);
    } catch (error) {
      if (left === 0 || !(error instanceof EtcdError) || !error.retryable) throw error;
    }
  }
}

async function saveTo(client: EtcdClient, path: string): Promise<number> {
  const handle = await createPrivateFile(path);
  try {
    let bytes = 0;
    for await (const chunk of client.snapshot({ deadlineMs: SAVE_DEADLINE_MS })) {
      await handle.writeFile(chunk);
      bytes += chunk.length;
    }
    await handle.sync();
    return bytes;
  } finally {
    await handle.close();
  }
}
