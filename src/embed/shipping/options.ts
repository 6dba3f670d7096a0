/**
 * The options of continuous backups.
 *
 * @module
 */

import { Buffer } from "node:buffer";
import { tmpdir } from "node:os";
import { resolve, sep } from "node:path";
import { checkOptionNames, type OptionNames } from "../../base/option_names.ts";
import { applyOptionTable, ConfigError, type OptionTable } from "../../raft/mod.ts";
import { DirectoryDestination } from "./directory.ts";
import type { Archive } from "./history.ts";
import { openBucket, type S3Options } from "./s3.ts";
import { fileSpool, type Spool } from "./spool.ts";

/** Where a continuous backup is stored, and how to access it. */
export interface BackupLocation {
  /** The path of a directory, or `s3://bucket/prefix`. */
  readonly url: string;
  /**
   * Encryption key of 64 hexadecimal digits, as from `openssl rand -hex 32`. In a list, the first
   * key encrypts and all of them decrypt. Without its key, a backup cannot be restored.
   *
   * @default no encryption
   */
  readonly key?: string | readonly string[] | undefined;
  /**
   * Endpoint, region and credentials for an `s3://` URL.
   *
   * @default from the `AWS_*` environment variables
   */
  readonly s3?: S3Options | undefined;
}

/** Options of a continuous backup. Use the same on all members. */
export interface ContinuousBackupOptions extends BackupLocation {
  /**
   * Milliseconds for which each point stays restorable, at least 60,000.
   *
   * @default 7 days
   */
  readonly retentionMs?: number | undefined;
  /**
   * Bytes of log that each member keeps while the destination is behind. Beyond that, the backup
   * gets a gap, and a new full backup follows.
   *
   * @default 256 MiB
   */
  readonly logBytesMax?: number | undefined;
  /**
   * Milliseconds between uploads of new writes, from 10 to 60,000. A longer interval needs fewer
   * requests, and loses more writes if all disks are lost.
   *
   * @default 500
   */
  readonly intervalMs?: number | undefined;
}

/** Validated options of a continuous backup. */
export interface ShippingSettings {
  readonly archive: Archive;
  readonly spool: Spool;
  readonly retentionMs: number;
  readonly logBytesMax: number;
  readonly intervalMs: number;
}

/** Option names of a `BackupLocation`. */
export const LOCATION_OPTIONS: OptionNames<BackupLocation> = { url: true, key: true, s3: true };

const SHIPPING_OPTIONS = {
  url: true,
  key: true,
  s3: true,
  retentionMs: { default: 7 * 24 * 3_600_000, min: 60_000 },
  logBytesMax: { default: 256 * 1024 * 1024, min: 1 },
  intervalMs: { default: 500, min: 10, max: 60_000 },
} satisfies OptionTable<ContinuousBackupOptions>;

/** Validates the `backup` option of a node with the data directory `data`. Throws `ConfigError`. */
export async function shippingSettings(
  backup: string | ContinuousBackupOptions,
  data: string | undefined,
): Promise<ShippingSettings> {
  const options: ContinuousBackupOptions = typeof backup === "string" ? { url: backup } : backup;
  const archive = await openArchive(options, "backup", SHIPPING_OPTIONS);
  if (data !== undefined && (archive.destination.url + sep).startsWith(resolve(data) + sep)) {
    throw new ConfigError(
      `backup must be outside the data directory: current value is ${options.url}`,
    );
  }
  const { retentionMs, logBytesMax, intervalMs } = applyOptionTable(
    options,
    SHIPPING_OPTIONS,
    "backup",
  );
  return { archive, spool: fileSpool(data ?? tmpdir()), retentionMs, logBytesMax, intervalMs };
}

/**
 * Validates a location, without accessing it.
 *
 * @param option The name of the option, for errors.
 * @param names The accepted option names.
 */
export async function openArchive(
  location: BackupLocation,
  option: string,
  names: object,
): Promise<Archive> {
  checkOptionNames(location, names, option);
  const { url, key, s3 } = location;
  if (typeof url !== "string" || url === "" || /^(?!s3:\/\/)\w{2,}:\//.test(url)) {
    throw new ConfigError(`${option} must be a path or s3://bucket/prefix`);
  }
  const keys = key === undefined ? [] : parseKeys([key].flat(), option);
  if (url.startsWith("s3://")) return { destination: await openBucket(url, s3), keys };
  if (s3 !== undefined) {
    throw new ConfigError(`${option}.s3 needs an s3:// URL: current value is ${url}`);
  }
  return { destination: new DirectoryDestination(url), keys };
}

function parseKeys(texts: readonly string[], option: string): Uint8Array[] {
  const isKey = (text: string) => typeof text === "string" && /^[0-9a-f]{64}$/i.test(text.trim());
  if (texts.length > 0 && texts.every(isKey)) {
    return texts.map((it) => Buffer.from(it.trim(), "hex"));
  }
  throw new ConfigError(
    `${option}.key must be 64 hexadecimal digits: create one with \`openssl rand -hex 32\``,
  );
}
