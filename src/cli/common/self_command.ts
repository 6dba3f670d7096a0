/**
 * How to start another process of this very command on the same runtime.
 *
 * @module
 */

import process from "node:process";
import { fileURLToPath } from "node:url";
import { WORKER_FILE } from "../../storage/sqlite/mod.ts";

/** The environment variable in which `flaredb dev` tells its nodes where the page reaches it. */
export const CONTROL_VARIABLE = "FLAREDB_DEV_CONTROL";

/** What a process of `flaredb` may use, where the runtime can limit it (Deno). */
export interface Permissions {
  /** Addresses, `host:port`, it may listen on or connect to. */
  readonly net: readonly string[];
  /** Directories it may read and write. */
  readonly folders: readonly string[];
  /** Files it may read, such as certificates; that of the thread that writes is added. */
  readonly files?: readonly string[];
  /** Environment variables it may read, besides those of gRPC. */
  readonly env?: readonly string[];
}

/**
 * The program and arguments that run `flaredb` with `args` on this runtime: with all permissions, or
 * with those given.
 */
export function ownCommand(
  args: readonly string[],
  permissions?: Permissions,
): readonly [string, readonly string[]] {
  // The npm bundle puts every chunk next to the entry point.
  const entry = import.meta.url.endsWith(".ts") ? "../main.ts" : "./main.js";
  const main = fileURLToPath(new URL(entry, import.meta.url));
  if (process.versions.deno === undefined) return [process.execPath, [main, ...args]];
  const worker = fileURLToPath(WORKER_FILE);
  const flags = ["run", ...denoFlags(permissions && withFile(permissions, worker))];
  return [process.execPath, [...flags, main, ...args]];
}

function withFile(permissions: Permissions, file: string): Permissions {
  return { ...permissions, files: [...permissions.files ?? [], file] };
}

/** Deno's options for these permissions, beside which a node needs no others. */
export function denoFlags(permissions: Permissions | undefined): string[] {
  if (permissions === undefined) return ["-A"];
  const { net, folders, files = [], env = [] } = permissions;
  // A comma in a path is doubled, as a single one separates paths.
  const list = (paths: readonly string[]): string =>
    paths.map((path) => path.replaceAll(",", ",,")).join(",");
  return [
    "--no-prompt",
    `--allow-net=${net.join(",")}`,
    `--allow-read=${list([...folders, ...files])}`,
    `--allow-write=${list(folders)}`,
    `--allow-env=${["GRPC_*", ...env].join(",")}`,
  ];
}
