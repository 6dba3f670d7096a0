/**
 * Restores a backup into the data directory of a member.
 *
 * @module
 */

import { checkOptionNames, type OptionNames } from "../../base/option_names.ts";
import { type Seed, seedStorage } from "../../node/lifecycle/seed.ts";
import {
  checkMemberAddresses,
  IMPORT_ORIGIN,
  INITIAL_INDEX,
  isName,
  type MachineDescriptor,
} from "../../node/mod.ts";
import { checkInteger, ConfigError } from "../../raft/mod.ts";
import type { MemberRecord } from "../../base/members.ts";
import { SqliteNodeStorage } from "../../storage/sqlite/mod.ts";
import { originOf } from "./replay.ts";
import { createDataDirectory, requireNoData } from "./staging.ts";
import type { ProgressOptions } from "../../base/progress.ts";
import type { RestoreTarget } from "../shipping/mod.ts";
import { recordReplayBuilds } from "../sqlite_machine/mod.ts";
import { type BackupSource, openRestorePoint, sourceOf } from "./restore_point.ts";

/**
 * Log index assigned to imported state. It is above the index of an empty cluster, so that
 * members added later receive a snapshot.
 */
const IMPORT_INDEX = INITIAL_INDEX + 1;

/** Options for {@linkcode restoreBackup}. */
export interface RestoreOptions extends RestoreTarget, ProgressOptions {
  /** A file from `saveBackup`, or a continuous backup: a directory or `s3://bucket/prefix`. */
  readonly from: string | BackupSource;
  /** Data directory to create. Must not contain node data. */
  readonly data: string;
  /** Name or node ID of the member that will use the directory: the `id` of `open`. */
  readonly id: number | string;
  /**
   * Cluster name.
   *
   * @default the name in the backup
   */
  readonly cluster?: string | undefined;
  /**
   * Names or node IDs of all members that are restored, including `id`. With `autoJoin`, restore
   * only one.
   */
  readonly voters: readonly (number | string)[];
  /**
   * Addresses and names of numbered voters to store, ascending by ID and equal on all members.
   *
   * @default none; supply the addresses when the nodes start
   */
  readonly members?: readonly MemberRecord[];
  /**
   * Names of members that were removed after the backup. Unless they are listed here, or the
   * source's log records their removal, `autoJoin` admits them again. Must be equal on all members.
   *
   * @default none
   */
  readonly removedNames?: readonly string[] | undefined;
}

/** Result of {@linkcode restoreBackup}. */
export interface RestoredBackup {
  /** Name of the cluster. */
  readonly clusterId: string;
  /** Last log index that the restored state includes. */
  readonly index: number;
  /** Time of that state in Unix milliseconds. Undefined for a backup file alone. */
  readonly timeMs: number | undefined;
  /** Format of the state machine: `"kv"` for the key-value store. */
  readonly format: string;
}

/** Extensions of a restore for one state machine. */
export interface RestoreHooks {
  /** Converts a file that is not a backup into the state machine's files. */
  readonly importer?: {
    readonly machine: MachineDescriptor;
    /** Writes the state as of log index `index`, and returns the file's SHA-256 in hexadecimal. */
    write(directory: string, index: number): Promise<string>;
  };
  /** Throws if the application version of the restored state is not supported. */
  checkVersion?(format: string, version: number | undefined): void;
  /** Returns a command to append to the restored log, and a phrase that identifies it. */
  firstCommand?(format: string): { data: Uint8Array; description: string } | undefined;
}

/** Option names of {@linkcode restoreBackup}. */
export const RESTORE_OPTIONS: OptionNames<RestoreOptions> = {
  from: true,
  data: true,
  id: true,
  cluster: true,
  voters: true,
  members: true,
  onProgress: true,
  toIndex: true,
  toTimeMs: true,
  removedNames: true,
  signal: true,
};

/**
 * Creates the data directory of one member. Call it for every voter with the same source, voters
 * and target. The cluster keeps its name, but gets a new identity, so old
 * members cannot connect to it. Membership is reset, and client sessions expire. Names that were
 * removed before the backup stay barred; for later ones, see `removedNames`.
 * A failed restore leaves nothing behind.
 *
 * A backup is loaded into its state machine when the node first starts.
 *
 * @throws ConfigError if `voters`, `members`, `cluster` or the replay target is invalid.
 * @throws BackupError `DATA_EXISTS` if the directory already contains data.
 * @throws BackupError `BACKUP` if the backup is truncated or corrupted, or needs another key.
 * @throws BackupError `LOG_UNUSABLE` if the log does not lead from the backup to the target.
 * @throws StorageError if the survivor has no readable storage, or it or `data` is in use.
 */
export async function restoreBackup(options: RestoreOptions): Promise<RestoredBackup> {
  checkOptionNames(options, RESTORE_OPTIONS);
  return await restoreWith(options, {});
}

/** Like {@linkcode restoreBackup}, with the hooks of a state machine. */
export async function restoreWith(
  options: RestoreOptions,
  { importer, checkVersion, firstCommand }: RestoreHooks,
): Promise<RestoredBackup> {
  const { signal } = options;
  signal?.throwIfAborted();
  const { nodeId, voters, members } = membershipOf(options);
  const barred = barredNames(options, members);
  const hasLog =
    (sourceOf(options.from).survivor ?? options.toIndex ?? options.toTimeMs) !== undefined;
  if (importer !== undefined && hasLog) {
    throw new ConfigError("cannot replay a log onto an etcd snapshot");
  }
  // Verifying a large backup takes long, and would be in vain.
  requireNoData(options.data);
  const point = importer === undefined ? await openRestorePoint(options.from, options) : undefined;
  const backup = point?.backup;
  const clusterId = options.cluster ?? backup?.clusterId;
  if (clusterId === undefined) throw new ConfigError("cluster is required for an etcd snapshot");
  const machine = importer?.machine ?? { format: backup!.format };
  const { format } = machine;
  checkVersion?.(format, (point?.upgrades?.at(-1) ?? backup)?.versions?.version);
  const command = firstCommand?.(format);
  return await createDataDirectory(options.data, async (directory) => {
    const sha256 = await importer?.write(directory, IMPORT_INDEX) ?? backup!.sha256;
    // Members that were restored differently, or with different quorums, reject each other.
    const origin = (importer ? IMPORT_ORIGIN : "") + originOf({ sha256 }) + (point?.origin ?? "") +
      (command ? ` with ${command.description}` : "") +
      (barred.length > 0 ? ` without ${barred.join(", ")}` : "") +
      ` for ${voters.map((id, at) => isName(options.id) ? members![at].name : id).join(", ")}`;
    const seed: Seed = {
      ...backup ?? { regionId: 1, index: IMPORT_INDEX, hasSessions: false },
      entries: point && format === "sqlite"
        ? () => recordReplayBuilds(directory, point.entries())
        : point?.entries,
      upgrades: point?.upgrades,
      removedNames: [...new Set([...point?.removedNames ?? [], ...barred])].sort(),
      machine,
      origin,
      voters,
      members,
      command: command?.data,
    };
    const identity = { cluster: clusterId, id: nodeId };
    const storage = await SqliteNodeStorage.open({
      data: directory,
      ...identity,
    });
    try {
      await seedStorage(storage, seed);
      signal?.throwIfAborted();
      return { clusterId, index: point?.index ?? IMPORT_INDEX, timeMs: point?.timeMs, format };
    } finally {
      await storage.close();
    }
  });
}

/** Validates `removedNames`, and returns them sorted. */
function barredNames({ removedNames = [] }: RestoreOptions, voters: Seed["members"]): string[] {
  const isValid = (name: string) => isName(name) && !voters?.some((voter) => voter.name === name);
  if (Array.isArray(removedNames) && removedNames.every(isValid)) {
    return [...new Set(removedNames)].sort();
  }
  throw new ConfigError(
    `removedNames must list names of members that are not restored: current value is ${removedNames}`,
  );
}

/** Returns the node IDs of the voters. As in `open`, names are numbered in their order. */
function membershipOf(
  { id, voters, members }: RestoreOptions,
): Pick<Seed, "voters" | "members"> & { readonly nodeId: number } {
  const isNamed = voters.every((name) => isName(name) && /\D/.test(name));
  const isNumbered = voters.every((id) => Number.isSafeInteger(id) && Number(id) > 0);
  if (!(isNamed || isNumbered) || new Set(voters).size < voters.length || !voters.includes(id)) {
    throw new ConfigError(
      `voters must be distinct names or positive integers including id ${id}: got [${voters}]`,
    );
  }
  if (isNumbered) {
    // Decoding a member list drops invalid names and addresses, so they would be lost silently.
    for (const member of members ?? []) {
      checkInteger("members[].peerId", member.peerId, 1);
      checkInteger("members[].nodeId", member.nodeId, 1);
      checkMemberAddresses("members[].", member, false);
    }
    return { nodeId: Number(id), voters: voters.map(Number).sort((a, b) => a - b), members };
  }
  if (members !== undefined) throw new ConfigError("members needs node IDs in id and voters");
  const names = voters.map(String).sort();
  return {
    nodeId: names.indexOf(String(id)) + 1,
    voters: names.map((_, at) => at + 1),
    members: names.map((name, at) => ({ peerId: at + 1, nodeId: at + 1, name })),
  };
}
