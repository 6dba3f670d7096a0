/**
 * Hints that depend on how the CLI is run.
 *
 * @module
 */

import { runtimeName } from "../../../api/internal_client.ts";

/**
 * Returns upgrade advice if `error` reports a missing built-in module, such as `node:sqlite` on
 * Node 20. Returns undefined for other errors.
 */
export function runtimeTooOld(error: unknown, name: string = runtimeName()): string | undefined {
  if ((error as { code?: unknown }).code !== "ERR_UNKNOWN_BUILTIN_MODULE") return undefined;
  return `this command requires Node 22.16 or later, Deno or Bun: found ${name}. Upgrade, or use ` +
    "`npx --yes deno@2.9.3 run -A npm:flaredb` in place of `npx flaredb`";
}

/** Returns the `flaredb` invocation to show in hints, for the npm package or a source checkout. */
export function displayedCommand(module: string = import.meta.url): string {
  return module.endsWith(".ts") ? "npx --yes deno@2.9.3 task flaredb" : "npx flaredb";
}
