/**
 * The options of continuous backups.
 *
 * @module
 */

import { Buffer } from "node:buffer";
import { checkOptionNames, type OptionNames } from "../../base/option_names.ts";
import { ConfigError } from "../../raft/mod.ts";
import { DirectoryDestination } from "./directory.ts";
import type { Archive } from "./history.ts";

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
}

/** Option names of a `BackupLocation`. */
export const LOCATION_OPTIONS: OptionNames<BackupLocation> = { url: true, key: true };

/**
 * Validates a location, without accessing it.
 *
 * @param option The name of the option, for errors.
 * @param names The accepted option names.
 */
export function openArchive(
  location: BackupLocation,
  option: string,
  names: object,
): Promise<Archive> {
  checkOptionNames(location, names, option);
  const { url, key } = location;
  if (typeof url !== "string" || url === "" || /^(?!s3:\/\/)\w{2,}:\//.test(url)) {
    throw new ConfigError(`${option} must be a path or s3://bucket/prefix`);
  }
  const keys = key === undefined ? [] : parseKeys([key].flat(), option);
  return Promise.resolve({ destination: new DirectoryDestination(url), keys });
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
