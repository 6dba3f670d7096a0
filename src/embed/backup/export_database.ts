/**
 * Exports a SQL database as a plain SQLite file, from a running member or a backup.
 *
 * @module
 */

import { existsSync } from "node:fs";
import { mkdir, rename, rm, stat } from "node:fs/promises";
import { join } from "node:path";
import { checkOptionNames, type OptionNames } from "../../base/option_names.ts";
import type { BackupProgress, ProgressOptions } from "../../base/progress.ts";
import { BackupError, type BackupOptions } from "../../node/mod.ts";
import { ConfigError } from "../../raft/mod.ts";
import { DATABASE_FILE, writePlainFile } from "../sqlite_machine/mod.ts";
import { type BackupSource, openRestorePoint } from "./restore_point.ts";
import { type BackupClient, download, replaceFile } from "./save.ts";

/** Options for {@linkcode exportDatabase}. */
export interface ExportOptions extends ProgressOptions {
  /** A running member's `db.node`, a client of its admin port, a backup file or a continuous backup. */
  readonly from:
    | { backup(options: BackupOptions): AsyncIterable<Uint8Array> }
    | BackupClient
    | BackupSource
    | string;
  /** The SQLite file to create. Must not exist. */
  readonly file: string;
  /**
   * Last log index to include, from a backup that has a log.
   *
   * @default the latest state
   */
  readonly toIndex?: number | undefined;
  /** Includes the writes up to and including this time, in Unix milliseconds, instead. */
  readonly toTimeMs?: number | undefined;
  /**
   * Region to export from a running member.
   *
   * @default the node's only region
   */
  readonly regionId?: number | undefined;
  /**
   * Other values of `SqliteMachine.build` whose writes may be replayed on this runtime. The file is
   * wrong if those writes behave differently here.
   *
   * @default []
   */
  readonly compatibleBuilds?: readonly string[] | undefined;
}

/** Result of {@linkcode exportDatabase}. */
export interface ExportedDatabase {
  /** File size in bytes. */
  readonly bytes: number;
  /** Last Raft log index that the file includes. */
  readonly index: number;
}

const OPTIONS: OptionNames<ExportOptions> = {
  from: true,
  file: true,
  toIndex: true,
  toTimeMs: true,
  regionId: true,
  compatibleBuilds: true,
  onProgress: true,
  signal: true,
};

/**
 * Writes a SQL database as a file that any SQLite program can open, and `importDatabase` can load.
 * The file appears once it has passed SQLite's integrity check and is synced. A running member keeps
 * serving. Its export includes what `saveBackup` would, and needs disk space for two copies.
 *
 * @throws ConfigError if an option is invalid, or the source is not a SQL database.
 * @throws BackupError `DATA_EXISTS` if `file` exists, or `BACKUP` if the source is corrupt.
 * @throws BackupError `LOG_UNUSABLE` if the log does not reach the target, or needs another build.
 * @throws The errors of `saveBackup`, for a running member.
 */
export async function exportDatabase(options: ExportOptions): Promise<ExportedDatabase> {
  checkOptionNames(options, OPTIONS);
  const { file, signal } = options;
  if (typeof file !== "string" || file === "") {
    throw new ConfigError(`file must be a path: current value is ${file}`);
  }
  requireNew(file);
  return await replaceFile(file, async (partial) => {
    const scratch = `${partial}.work`;
    await mkdir(scratch, { mode: 0o700 });
    try {
      const path = join(scratch, DATABASE_FILE);
      const index = await exportBackup(await backupOf(options, scratch), path, options);
      await rename(path, partial);
      signal?.throwIfAborted();
      requireNew(file);
      return { bytes: (await stat(partial)).size, index };
    } catch (error) {
      throw signal?.aborted ? signal.reason : error;
    } finally {
      await rm(scratch, { recursive: true, force: true });
    }
  });
}

/** The file could be a database in use, and SQLite would apply a leftover journal to the export. */
function requireNew(file: string): void {
  const found = [file, `${file}-wal`, `${file}-journal`].find((path) => existsSync(path));
  if (found === undefined) return;
  throw new BackupError("DATA_EXISTS", `${found} already exists: export to another path`);
}

/** Returns the backup to export. That of a running member is first saved in `scratch`. */
async function backupOf(options: ExportOptions, scratch: string): Promise<string | BackupSource> {
  const { from, regionId, signal, onProgress } = options;
  if (typeof from !== "object" || from === null || !("backup" in from || "snapshot" in from)) {
    if (regionId === undefined) return from;
    throw new ConfigError("a backup holds one region: omit the region");
  }
  if ((options.toIndex ?? options.toTimeMs) !== undefined) {
    throw new ConfigError(
      "a running member has only its latest state: export from a continuous backup",
    );
  }
  const path = join(scratch, "backup");
  await download(
    from,
    path,
    { regionId, signal },
    (bytes) => onProgress?.({ phase: "read", bytes, totalBytes: 0 }),
  );
  return path;
}

async function exportBackup(
  from: string | BackupSource,
  path: string,
  options: ExportOptions,
): Promise<number> {
  const { toIndex, toTimeMs, signal } = options;
  const onProgress = (progress: BackupProgress) =>
    options.onProgress?.(
      progress.phase === "restore" ? { ...progress, phase: "export" } : progress,
    );
  const point = await openRestorePoint(from, { toIndex, toTimeMs, onProgress, signal });
  const { backup } = point;
  if (backup.format !== "sqlite") {
    throw new ConfigError(
      `the source must be a SQL database: its state machine has the format "${backup.format}"`,
    );
  }
  const history = { index: backup.index, state: backup.state(), entries: point.entries() };
  await writePlainFile(path, history, options);
  return point.index;
}
