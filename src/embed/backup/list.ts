/**
 * Lists what a continuous backup can restore.
 *
 * @module
 */

import { checkOptionNames, type OptionNames } from "../../base/option_names.ts";
import { timeOf } from "../../node/mod.ts";
import { checkInteger, ConfigError } from "../../raft/mod.ts";
import {
  type BackupRange,
  chooseHistory,
  entriesAround,
  listHistories,
  rangesOf,
  type RestoreTarget,
} from "../shipping/mod.ts";
import { GROUP_CODEC, hasStatements } from "../sqlite_machine/mod.ts";
import {
  archiveOf,
  type BackupSource,
  checkTarget,
  describeSource,
  sourceOf,
} from "./restore_point.ts";

/** Options for {@linkcode listBackup}. */
export interface ListBackupOptions {
  /** A continuous backup: a directory or `s3://bucket/prefix`. */
  readonly from: string | BackupSource;
  /**
   * Also lists the commands around this target. `{}` is the latest state.
   *
   * @default no commands
   */
  readonly around?: RestoreTarget | undefined;
  /**
   * Maximum number of commands on each side of the target.
   *
   * @default 10
   */
  readonly count?: number | undefined;
  /** Cancels the listing, which then rejects with the signal's reason. */
  readonly signal?: AbortSignal | undefined;
}

/** Result of {@linkcode listBackup}. */
export interface BackupListing {
  /** The restorable ranges of all histories, or of the chosen one, oldest first. */
  readonly ranges: readonly BackupRange[];
  /** Format of the state machine, if commands were requested. */
  readonly format: string | undefined;
  /** Commands in log order. They include those that failed or were retried. */
  readonly commands: readonly {
    /** Log index. Restore to the one before it to undo the command. */
    readonly index: number;
    /** The leader's time in Unix milliseconds. */
    readonly timeMs: number;
    /** The encoded command. */
    readonly bytes: Uint8Array;
    /** For a SQL database, the statements of all writes that share this index. */
    readonly statements?: readonly { readonly sql: string; readonly args: readonly unknown[] }[];
  }[];
}

const OPTION_NAMES: OptionNames<ListBackupOptions> = {
  from: true,
  around: true,
  count: true,
  signal: true,
};

/**
 * Lists the restorable ranges of a continuous backup, and the commands around a point. The ranges
 * rest on the names of the objects; `verifyBackup` reads them.
 *
 * @throws ConfigError if an option is invalid, or the source is not a continuous backup.
 * @throws BackupError `BACKUP` if it is empty or unreachable, or needs another key.
 */
export async function listBackup(options: ListBackupOptions): Promise<BackupListing> {
  checkOptionNames(options, OPTION_NAMES);
  const { around, count = 10, signal } = options;
  checkOptionNames(around, { toIndex: true, toTimeMs: true }, "around");
  checkTarget(around ?? {});
  checkInteger("count", count, 1);
  const source = sourceOf(options.from);
  const archive = await archiveOf(source, signal);
  if (archive === undefined) {
    throw new ConfigError(`${source.url} is not a directory: name a continuous backup`);
  }
  const choose = () => chooseHistory(archive, source.history?.toString());
  const all = source.history === undefined ? await listHistories(archive) : [];
  const ranges: BackupRange[] = [];
  for (const history of all.length > 0 ? all : [await choose()]) {
    ranges.push(...await rangesOf(history));
  }
  if (around === undefined) return { ranges, format: undefined, commands: [] };
  const format = (await describeSource(source, signal))?.format;
  const isSql = format === "sqlite";
  const entries = await entriesAround(
    await choose(),
    around,
    count,
    ({ command }) => command.length > 0 && (!isSql || hasStatements(command)),
  );
  const commands = entries.map(({ index, context, command: bytes }) => ({
    index,
    timeMs: timeOf(context),
    bytes,
    ...isSql && { statements: statementsOf(bytes) },
  }));
  return { ranges, format, commands };
}

function statementsOf(bytes: Uint8Array) {
  return GROUP_CODEC.decode(bytes).flatMap(({ statements }) =>
    statements.map(({ sql, args }) => ({ sql, args }))
  );
}
