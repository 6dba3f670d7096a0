/**
 * Verifies a backup by restoring it into a temporary directory.
 *
 * @module
 */

import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { checkOptionNames, type OptionNames } from "../../base/option_names.ts";
import type { ProgressOptions } from "../../base/progress.ts";
import { problemsOf, type RestorePoint, type RestoreTarget } from "../shipping/mod.ts";
import { DATABASE_FILE, writePlainFile } from "../sqlite_machine/mod.ts";
import { type BackupSource, openHistory, openRestorePoint, sourceOf } from "./restore_point.ts";

/** Options for {@linkcode verifyBackup}. */
export interface VerifyBackupOptions extends RestoreTarget, ProgressOptions {
  /** A backup file, or a continuous backup: a directory or `s3://bucket/prefix`. */
  readonly from: string | BackupSource;
  /**
   * Directory for the temporary copy of the state, which is not encrypted.
   *
   * @default the system's temporary directory
   */
  readonly scratchDirectory?: string | undefined;
  /**
   * Other values of `SqliteMachine.build` whose writes may be replayed on this runtime.
   *
   * @default []
   */
  readonly compatibleBuilds?: readonly string[] | undefined;
}

/** Result of {@linkcode verifyBackup}. */
export interface VerifiedBackup {
  /** Last log index of the verified state. */
  readonly index: number;
  /** Time of that state in Unix milliseconds. Undefined for a backup file alone. */
  readonly timeMs: number | undefined;
  /** False if only the stored bytes were verified, because the state machine is the application's. */
  readonly isReplayed: boolean;
  /** Missing or corrupt objects that only earlier points need. Empty if a target is set. */
  readonly problems: readonly string[];
}

/** Builds the state of a point in an empty directory, and throws if it is corrupt. */
export type Replayer = (
  point: RestorePoint,
  directory: string,
  options: VerifyBackupOptions,
) => Promise<void>;

const OPTION_NAMES: OptionNames<VerifyBackupOptions> = {
  from: true,
  toIndex: true,
  toTimeMs: true,
  scratchDirectory: true,
  compatibleBuilds: true,
  onProgress: true,
  signal: true,
};

/**
 * Verifies that a point, by default the latest, can be restored. A SQL database is restored into a
 * temporary directory, where its log is replayed and SQLite checks its integrity. Without a target,
 * the earlier objects of a continuous backup are read too. The backup is not modified.
 *
 * @throws BackupError `BACKUP` or `LOG_UNUSABLE` if the point cannot be restored.
 * @throws ConfigError if an option is invalid.
 */
export function verifyBackup(options: VerifyBackupOptions): Promise<VerifiedBackup> {
  return verifyBackupWith(options, new Map());
}

/** Like {@linkcode verifyBackup}, with the replayers of further formats. */
export async function verifyBackupWith(
  options: VerifyBackupOptions,
  replayers: ReadonlyMap<string, Replayer>,
): Promise<VerifiedBackup> {
  checkOptionNames(options, OPTION_NAMES);
  const { from, scratchDirectory = tmpdir(), toIndex, toTimeMs, signal } = options;
  const point = await openRestorePoint(from, options);
  const { index, timeMs, backup: { format } } = point;
  const replay = format === "sqlite" ? replayDatabase : replayers.get(format);
  if (replay !== undefined) {
    const directory = await mkdtemp(join(scratchDirectory, "flaredb-verify-"));
    await replay(point, directory, options).finally(() => rm(directory, { recursive: true }));
  }
  const history = (toIndex ?? toTimeMs) === undefined && await openHistory(sourceOf(from), signal);
  const problems = history ? await problemsOf(history, options) : [];
  return { index, timeMs, isReplayed: replay !== undefined, problems };
}

const replayDatabase: Replayer = ({ backup, entries }, directory, options) =>
  writePlainFile(join(directory, DATABASE_FILE), {
    index: backup.index,
    state: backup.state(),
    entries: entries(),
  }, options);
