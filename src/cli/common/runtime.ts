/**
 * The runtime this process runs on, and what is known about it.
 *
 * @module
 */

import process from "node:process";

/** The runtime's name and version, such as `"Deno 2.9.3"`. */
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
 * What to tell people when a command could not be loaded because the runtime lacks a part that it needs, such
 * as SQLite in Node 20; undefined for any other error.
 */
export function runtimeTooOld(error: unknown, name: string = runtimeName()): string | undefined {
  if ((error as { code?: unknown }).code !== "ERR_UNKNOWN_BUILTIN_MODULE") return undefined;
  return `this needs Node 22.16 or later, Deno or Bun, and runs on ${name}. With any Node, use ` +
    "`npx --yes deno@2.9.3 run -A npm:@flaredb/raft/flaredb` in place of `npx flaredb`";
}

/** How people run this `flaredb`: from the package, which holds JavaScript, or from the sources. */
export function commandForPeople(module: string = import.meta.url): string {
  return module.endsWith(".ts") ? "npx --yes deno@2.9.3 task flaredb" : "npx flaredb";
}
