/**
 * The runtime test matrix. Runtimes are fetched from npm, so no other installation is needed.
 *
 * @module
 */

import { spawnSync } from "node:child_process";
import process from "node:process";

/** A runtime and its version. */
export interface Runtime {
  /** Name of both the npm package and its executable. */
  readonly name: "node" | "deno" | "bun";
  /** Exact or major version. */
  readonly version: string;
}

/** Tested runtimes. `node22Built` can run only the built package, not the sources. */
export const RUNTIMES = {
  node22Built: { name: "node", version: "22.16.0" },
  node22: { name: "node", version: "22.18.0" },
  node24: { name: "node", version: "24" },
  node26: { name: "node", version: "26" },
  bun: { name: "bun", version: "1.5.0" },
  deno: { name: "deno", version: "2.9.3" },
} as const satisfies Record<string, Runtime>;

/** Names of the supported runtimes. */
export const RUNTIME_NAMES: Runtime["name"][] = ["deno", "node", "bun"];

/** Timeout for downloading a runtime. */
const FETCH_TIMEOUT_MS = 120_000;

const PRINT_PATH: Readonly<Record<Runtime["name"], readonly string[]>> = {
  node: ["-p", "process.execPath"],
  bun: ["-p", "process.execPath"],
  deno: ["eval", "-p", "Deno.execPath()"],
};

/**
 * Returns the path of a runtime's executable, or the reason it is unavailable. Uses the current
 * executable if it matches, and npx otherwise.
 */
export function findRuntime(runtime: Runtime): { path: string } | { missing: string } {
  const { name, version } = runtime;
  if (isCurrent(runtime)) return { path: process.execPath };
  const args = ["--yes", `--package=${name}@${version}`, "--", name, ...PRINT_PATH[name]];
  const { status, stdout, stderr, error } = spawnSync("npx", args, {
    encoding: "utf8",
    timeout: FETCH_TIMEOUT_MS,
    env: { ...process.env, NO_COLOR: "1", npm_config_update_notifier: "false" },
  });
  const path = (stdout ?? "").trim();
  if (status === 0 && path !== "") return { path };
  return {
    missing: `${name}@${version}: ${error?.message ?? (stderr.trim() || `exit ${status}`)}`,
  };
}

/** Returns the path of a runtime's executable, or throws if it is unavailable. */
export function pathOf(runtime: Runtime): string {
  const found = findRuntime(runtime);
  if ("missing" in found) throw new Error(found.missing);
  return found.path;
}

/** Returns the runtime of this process. */
export function currentRuntime(): Runtime {
  const { deno, bun, node } = process.versions as Record<string, string | undefined>;
  if (deno !== undefined) return { name: "deno", version: deno };
  if (bun !== undefined) return { name: "bun", version: bun };
  return { name: "node", version: node ?? "" };
}

function isCurrent({ name, version }: Runtime): boolean {
  const current = currentRuntime();
  return current.name === name && `${current.version}.`.startsWith(`${version}.`);
}

/** Returns the runtime arguments that run `program` with all permissions. */
export function runArguments(name: Runtime["name"], program: string): string[] {
  return name === "deno" ? ["run", "-A", program] : [program];
}
