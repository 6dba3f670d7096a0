/**
 * Resolves a source and a target to a full backup and the log entries that follow it.
 *
 * @module
 */

import { existsSync, statSync } from "node:fs";
import { join } from "node:path";
import type { ProgressOptions } from "../../base/progress.ts";
import { timeOf } from "../../node/mod.ts";
import { checkInteger, ConfigError } from "../../raft/mod.ts";
import type { BackupDescription } from "../../storage/backup_format.ts";
import { LOG_FILE, openBackup } from "../../storage/directory/mod.ts";
import {
  approach,
  type Archive,
  type BackupLocation,
  chooseHistory,
  DamagedObject,
  type FullHeader,
  type History,
  LOCATION_OPTIONS,
  openArchive,
  openPoint,
  type RestorePoint,
  type RestoreTarget,
} from "../shipping/mod.ts";
import { readReplay } from "./replay.ts";

/** A backup file or a continuous backup to read. A string is short for `{ url }`. */
export interface BackupSource extends BackupLocation {
  /** The path of a backup file or of a continuous backup, or `s3://bucket/prefix`. */
  readonly url: string;
  /**
   * Number or ID of a history in a continuous backup. Each restore starts a new one.
   *
   * @default the newest
   */
  readonly history?: number | string | undefined;
  /**
   * Data directory of a stopped member of the same cluster, whose log continues where the backup
   * ends. It is not modified.
   *
   * @default none
   */
  readonly survivor?: string | undefined;
}

const SOURCE_OPTIONS = { ...LOCATION_OPTIONS, history: true, survivor: true };

/** Expands the short form of a source. */
export function sourceOf(from: string | BackupSource): BackupSource {
  return typeof from === "object" && from !== null ? from : { url: from };
}

/** Opens the history that a source names. Returns undefined for a backup file. */
export async function openHistory(
  source: BackupSource,
  signal: AbortSignal | undefined,
): Promise<History | undefined> {
  const archive = await archiveOf(source, signal);
  return archive && await chooseHistory(archive, source.history?.toString());
}

/** Opens the destination that a source names. Returns undefined for a backup file. */
export async function archiveOf(
  source: BackupSource,
  signal: AbortSignal | undefined,
): Promise<Archive | undefined> {
  const archive = await openArchive(source, "from", SOURCE_OPTIONS);
  const { url, history } = source;
  if (!url.startsWith("s3://") && !(existsSync(url) && statSync(url).isDirectory())) {
    if (!existsSync(url) || (history ?? source.key) === undefined) return undefined;
    throw new ConfigError(`${url} is a backup file, which has no key or history: omit them`);
  }
  if (existsSync(join(url, LOG_FILE))) {
    throw new ConfigError(
      `${url} is a data directory: name a backup, and add this as its survivor`,
    );
  }
  return { ...archive, signal };
}

/** Describes the newest full backup of a source. Returns undefined if none is readable. */
export async function describeSource(
  source: BackupSource,
  signal: AbortSignal | undefined,
): Promise<BackupDescription | undefined> {
  const history = await openHistory(source, signal);
  if (history === undefined) return await openBackup(source.url, signal).catch(() => undefined);
  for (const { name } of (await history.fulls()).reverse()) {
    const header = await history.header<FullHeader>(name);
    if (!(header instanceof DamagedObject)) return header.description;
  }
}

/** Throws `ConfigError` if a target is invalid. */
export function checkTarget({ toIndex, toTimeMs }: RestoreTarget): void {
  if (toIndex !== undefined && toTimeMs !== undefined) {
    throw new ConfigError("the target must be an index or a time: both are set");
  }
  if (toIndex !== undefined) checkInteger("toIndex", toIndex, 1);
  if (toTimeMs !== undefined) checkInteger("toTimeMs", toTimeMs, 0);
}

/**
 * Verifies everything that a target needs. The result holds no resources.
 *
 * @throws BackupError `BACKUP` if there is no intact full backup, or its key is missing.
 * @throws BackupError `LOG_UNUSABLE` if the log does not lead from the backup to the target.
 */
export async function openRestorePoint(
  from: string | BackupSource,
  options: RestoreTarget & ProgressOptions = {},
): Promise<RestorePoint> {
  checkTarget(options);
  const source = sourceOf(from);
  const { url, survivor } = source;
  const hasTarget = (options.toIndex ?? options.toTimeMs) !== undefined;
  const history = await openHistory(source, options.signal);
  if (history !== undefined) {
    if (survivor === undefined) return await openPoint(history, options);
    const point = await approach(history, options);
    return hasTarget && point.shortfall === undefined ? point : extend(point, survivor, options);
  }
  const backup = await openBackup(url, options.signal, options.onProgress);
  const { index, term, removedNames } = backup;
  const point = {
    backup,
    index,
    term,
    removedNames,
    timeMs: undefined,
    origin: "",
    async *entries() {},
  };
  if (survivor !== undefined) return extend(point, survivor, options);
  if (!hasTarget) return point;
  throw new ConfigError(
    "a target index or time needs a log, which a backup file lacks: use a continuous backup, or " +
      "add the data directory of a survivor",
  );
}

/** Continues a point with the log in a member's data directory. */
function extend(point: RestorePoint, directory: string, target: RestoreTarget): RestorePoint {
  const { entries, ...replay } = readReplay(point, directory, target);
  const { index, term } = entries.at(-1) ?? point;
  return {
    ...replay,
    backup: point.backup,
    index,
    term,
    timeMs: timeOf(entries.findLast(({ context }) => context)?.context) || point.timeMs,
    async *entries() {
      yield* point.entries();
      if (entries.length > 0) yield entries;
    },
  };
}
