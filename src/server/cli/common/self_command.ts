/**
 * Command line for spawning another `flaredb` process on the current runtime.
 *
 * @module
 */

import process from "node:process";
import { fileURLToPath } from "node:url";

/** Environment variable that passes the URL of the `flaredb dev` control server to its nodes. */
export const CONTROL_VARIABLE = "FLAREDB_DEV_CONTROL";

/** Deno permissions of a child process. Ignored on other runtimes. */
export interface Permissions {
  /** Addresses (`host:port`) that the process may listen on or connect to. */
  readonly net: readonly string[];
  /** Directories with read and write access. */
  readonly directories: readonly string[];
  /** Readable files, such as certificates. */
  readonly files?: readonly string[];
  /** Readable environment variables, in addition to `GRPC_*`. */
  readonly env?: readonly string[];
}

/**
 * Returns the executable and arguments that run `flaredb` with `args`. Grants all permissions
 * unless `permissions` is given.
 */
export function selfCommand(
  args: readonly string[],
  permissions?: Permissions,
): readonly [string, readonly string[]] {
  // The npm bundle puts every chunk next to the entry point.
  const entry = import.meta.url.endsWith(".ts") ? "../main.ts" : "./main.js";
  const main = fileURLToPath(new URL(entry, import.meta.url));
  if (process.versions.deno === undefined) return [process.execPath, [main, ...args]];
  // Otherwise Deno reports that it waits for a sibling's lock on `node_modules`.
  return [process.execPath, ["run", "--quiet", ...denoFlags(permissions), main, ...args]];
}

/** Converts permissions to `deno run` flags. */
export function denoFlags(permissions: Permissions | undefined): string[] {
  if (permissions === undefined) return ["-A"];
  const { net, directories, files = [], env = [] } = permissions;
  // Deno separates paths with commas; a literal comma is escaped by doubling it.
  const list = (paths: readonly string[]): string =>
    paths.map((path) => path.replaceAll(",", ",,")).join(",");
  return [
    "--no-prompt",
    `--allow-net=${net.join(",")}`,
    `--allow-read=${list([...directories, ...files])}`,
    `--allow-write=${list(directories)}`,
    `--allow-env=${["GRPC_*", ...env].join(",")}`,
  ];
}
