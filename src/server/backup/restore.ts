/**
 * Restore and recovery of the key-value store, which add etcd snapshots and the revision bump to
 * those of the library.
 *
 * @module
 */

import {
  checkOptionNames,
  type OptionNames,
  recoverWith,
  RESTORE_OPTIONS,
  restoreWith,
  sourceOf,
  survivorOf,
} from "../../api/internal.ts";
import type { RestoredBackup, RestoreOptions, Survivor } from "../../api/backup.ts";
import type { Alarm } from "../kv/mod.ts";
import { type EtcdImportOptions, importSnapshot, isEtcdSnapshot } from "./etcd_snapshot/import.ts";
import { bumpCommand, type BumpOptions } from "./revision_bump.ts";
import { checkStoreVersion, KEY_VALUE_STORE, verifyDataDirectory } from "./verify.ts";

/**
 * Options for {@linkcode restoreBackup}.
 * @ignore
 */
export type StoreRestoreOptions = RestoreOptions & BumpOptions & EtcdImportOptions;

const BUMP_OPTIONS: OptionNames<BumpOptions> = { bumpRevision: true };

const OPTION_NAMES: OptionNames<StoreRestoreOptions> = {
  ...RESTORE_OPTIONS,
  ...BUMP_OPTIONS,
  skipHashCheck: true,
};

/**
 * Like `restoreBackup` of `@flaredb/raft/backup`, but `from` may also be a snapshot of etcd 3.4 to
 * 3.7, which requires `cluster`. Use the same `bumpRevision` for every voter.
 *
 * An etcd snapshot is converted immediately, in constant memory apart from its leases, users and
 * roles. It keeps its revisions, history, compacted revision, leases, users, roles and passwords.
 * Its `alarms` block writes until they are disarmed.
 *
 * @throws ConfigError if `bumpRevision` is invalid, and the errors of the library's function.
 */
export async function restoreBackup(
  options: StoreRestoreOptions,
): Promise<RestoredBackup & { readonly alarms: readonly Alarm[] }> {
  checkOptionNames(options, OPTION_NAMES);
  const { url } = sourceOf(options.from);
  let alarms: readonly Alarm[] = [];
  const importer = {
    machine: KEY_VALUE_STORE,
    async write(directory: string, index: number): Promise<string> {
      const imported = await importSnapshot(url, directory, index, options);
      alarms = imported.alarms;
      return imported.sha256;
    },
  };
  const restored = await restoreWith(options, {
    importer: await isEtcdSnapshot(url) ? importer : undefined,
    checkVersion: checkStoreVersion,
    firstCommand(format) {
      const data = bumpCommand(options, format);
      return data && { data, description: `revision bump ${options.bumpRevision}` };
    },
  });
  return { ...restored, alarms };
}

/** Like `inspectSurvivor` of `@flaredb/raft/backup`, and also verifies the key-value store. */
export function inspectSurvivor(directory: string, scratchDirectory?: string): Survivor {
  const report = verifyDataDirectory(directory, { scratchDirectory });
  return survivorOf(directory, { ...report, machine: report.machine ?? KEY_VALUE_STORE });
}

/**
 * Like `recoverCluster` of `@flaredb/raft/backup`, and can also bump the revision.
 *
 * @throws ConfigError if `bumpRevision` is invalid, and the errors of the library's function.
 */
export async function recoverCluster(
  survivors: readonly Survivor[],
  data: string,
  options: BumpOptions & { readonly toIndex?: number | undefined } = {},
): Promise<void> {
  checkOptionNames(options, { ...BUMP_OPTIONS, toIndex: true });
  await recoverWith(
    survivors,
    data,
    bumpCommand(options, survivors.at(0)?.format ?? "kv"),
    options.toIndex,
  );
}
