/**
 * Verifies a backup of the key-value store by restoring it.
 *
 * @module
 */

import { join } from "node:path";
import { BackupError, type VerifiedBackup, type VerifyBackupOptions } from "../../api/backup.ts";
import { type Replayer, replayOffline, verifyBackupWith } from "../../api/internal.ts";
import { KV_FILE, KvStore, verifyStore } from "../kv/mod.ts";
import { checkStoreVersion, KEY_VALUE_STORE } from "./verify.ts";

/** Like `verifyBackup` of `@flaredb/raft/backup`, and also restores and checks a key-value store. */
export function verifyBackup(options: VerifyBackupOptions): Promise<VerifiedBackup> {
  return verifyBackupWith(options, new Map([[KEY_VALUE_STORE.format, replayStore]]));
}

const replayStore: Replayer = async ({ backup, upgrades, entries }, directory) => {
  const versionAt = (index: number) =>
    (upgrades?.findLast((it) => it.index < index) ?? backup).versions?.version ?? 0;
  checkStoreVersion(backup.format, versionAt(Infinity));
  const store = KvStore.open({ directory });
  try {
    await store.restore(backup.state(), backup.index);
    await replayOffline(store, entries(), versionAt);
  } finally {
    await store.close();
  }
  let problem: string | undefined;
  verifyStore(join(directory, KV_FILE), (found) => problem ??= found);
  if (problem) throw new BackupError("BACKUP", `the restored store is corrupt: ${problem}`);
};
