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
