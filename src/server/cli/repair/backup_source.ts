/**
 * The flags that name a backup and a point in it.
 *
 * @module
 */

import { resolve } from "node:path";
import { type Command, InvalidArgumentError } from "@commander-js/extra-typings";
import type { BackupSource } from "../../../api/backup.ts";
import { integer, nonEmpty } from "../common/command.ts";
import { readKeyFile } from "../common/key_file.ts";

/** Parsed values of {@linkcode addSourceOptions}. */
export interface SourceFlags {
  readonly backupKeyFile?: string;
  readonly history?: string;
  readonly toIndex?: number;
  readonly toTime?: number;
}

/** Help text of a source argument. */
export const SOURCE_HELP = "snapshot file, or continuous backup: a directory or s3://bucket/prefix";

/** Adds the flags that open a continuous backup. */
export function addAccessOptions<Args extends unknown[], Flags extends Record<string, unknown>>(
  command: Command<Args, Flags>,
) {
  return command
    .option("--backup-key-file <file>", "encryption keys of a continuous backup", nonEmpty)
    .option("--history <number>", "history of a continuous backup (default: the newest)", nonEmpty);
}

/** Adds the flags that open a backup and select a point in it. */
export function addSourceOptions<Args extends unknown[], Flags extends Record<string, unknown>>(
  command: Command<Args, Flags>,
) {
  return addAccessOptions(command)
    .option("--to-index <index>", "last log index to include (default: the latest)", integer(1))
    .option("--to-time <time>", "last time to include, such as 2026-01-31T09:30:00.250Z", timeMs);
}

/** Returns the source that the arguments name. */
export function backupSourceOf(url: string, flags: SourceFlags, survivor?: string): BackupSource {
  return {
    url: url.includes("://") ? url : resolve(url),
    key: readKeyFile(flags.backupKeyFile),
    history: flags.history,
    survivor,
  };
}

/** Parses an ISO 8601 time. It needs a zone, because members may restore in different ones. */
export function timeMs(text: string): number {
  const value = /^\d{4}-.+T.+(Z|[+-]\d\d:\d\d)$/.test(text) ? Date.parse(text) : NaN;
  if (value >= 0) return value;
  throw new InvalidArgumentError("Expected a time with a zone, such as 2026-01-31T09:30:00Z.");
}

/** Formats a point in a backup. */
export function describePoint(point: { index: number; timeMs: number | undefined }): string {
  return `index ${point.index}${point.timeMs ? ` (${new Date(point.timeMs).toISOString()})` : ""}`;
}
