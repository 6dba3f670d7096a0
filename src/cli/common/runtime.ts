/**
 * JavaScript runtime detection and compatibility warnings.
 *
 * @module
 */

import process from "node:process";

/** Returns the runtime's name and version, such as `"Deno 2.9.3"`. */
export function runtimeName(): string {
  const { deno, bun } = process.versions as Record<string, string | undefined>;
  if (deno !== undefined) return `Deno ${deno}`;
  if (bun !== undefined) return `Bun ${bun}`;
  return `Node ${process.versions.node}`;
}

/** Returns a warning if the runtime is known to abort while serving gRPC. */
export function runtimeWarning(name: string = runtimeName()): string | undefined {
  if (!/^Deno 2\.9\.[456]$/.test(name)) return undefined;
  return `${name} can abort without a message while it serves gRPC (denoland/deno#36788): ` +
    "use Deno 2.9.3, Node or Bun";
}

/**
 * Returns upgrade advice if `error` reports a missing built-in module, such as `node:sqlite` on
 * Node 20. Returns undefined for other errors.
 */
export function runtimeTooOld(error: unknown, name: string = runtimeName()): string | undefined {
  if ((error as { code?: unknown }).code !== "ERR_UNKNOWN_BUILTIN_MODULE") return undefined;
  return `this command requires Node 22.16 or later, Deno or Bun: found ${name}. Upgrade, or use ` +
    "`npx --yes deno@2.9.3 run -A npm:@flaredb/raft/flaredb` in place of `npx flaredb`";
}

/** Returns the `flaredb` invocation to show in hints, for the npm package or a source checkout. */
export function displayedCommand(module: string = import.meta.url): string {
  return module.endsWith(".ts") ? "npx --yes deno@2.9.3 task flaredb" : "npx flaredb";
}
