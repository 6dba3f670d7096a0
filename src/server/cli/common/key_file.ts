/**
 * The file that holds the encryption keys of a continuous backup.
 *
 * @module
 */

import { readFileSync } from "node:fs";
import { attempt, UsageError } from "./errors.ts";

/** Returns the keys in a file, one per line, or undefined without a file. */
export function readKeyFile(path: string | undefined): string[] | undefined {
  if (path === undefined) return undefined;
  const text = attempt("cannot read the key file", () => readFileSync(path, "utf8"));
  const keys = text.trim().split(/\s+/);
  if (keys.every((key) => /^[0-9a-f]{64}$/i.test(key))) return keys;
  throw new UsageError(
    `each line of ${path} must be 64 hexadecimal digits: create a key with \`openssl rand -hex 32\``,
  );
}
