/**
 * Locates the systems to benchmark: FlareDB on each runtime, and etcd.
 *
 * @module
 */

import { spawnSync } from "node:child_process";
import { mkdtempSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { homedir, tmpdir } from "node:os";
import { basename, join, resolve } from "node:path";
import process from "node:process";
import { bundleCommand, COMMAND_DIRECTORY } from "../../npm/bundle.ts";
import { findRuntime, type Runtime, RUNTIMES } from "../../npm/runtimes.ts";
import { PROJECT_ROOT } from "../../project_files.ts";
import { etcdSystem, flaredbSystem, type RuntimeProgram, type System } from "./cluster.ts";

const RUNTIME_VERSIONS = { deno: RUNTIMES.deno, node: RUNTIMES.node24, bun: RUNTIMES.bun };

/** Location of etcd in the user's cache directory, used if etcd is not on the PATH. */
const ETCD = "flaredb-peers/etcd-v3.7.4/etcd";

/** Command that builds etcd. `go install` rejects its module, which has replace directives. */
const INSTALL_ETCD =
  `go -C tests/harness/compat/clients/go build -o ~/.cache/${ETCD} go.etcd.io/etcd/server/v3`;

/** Selection of systems to benchmark. */
export interface SystemChoice {
  /** Runtimes to run FlareDB on. */
  readonly runtimes: readonly Runtime["name"][];
  /** Extra runtime flags for each member, such as profiler flags. */
  readonly runtimeFlags: readonly string[];
  /** Another checkout to measure beside this one. Its dependencies must be installed. */
  readonly baseline?: string;
  /** Whether to measure etcd: if installed, always (failing if it is missing), or never. */
  readonly etcd: "found" | "required" | "never";
}

/** Returns the available runtimes and reports the missing ones. */
export function findPrograms(names: readonly Runtime["name"][]): RuntimeProgram[] {
  return names.flatMap((name) => {
    const found = findRuntime(RUNTIME_VERSIONS[name]);
    if ("missing" in found) {
      console.error(`SKIPPED ${found.missing}`);
      return [];
    }
    const title = `${name[0].toUpperCase()}${name.slice(1)} ${versionOf(found.path)}`;
    return [{ name, path: found.path, title }];
  });
}

/** Returns each available runtime with this checkout, and again with `baseline` if it is given. */
export function findBuilds(names: readonly Runtime["name"][], baseline?: string) {
  return findPrograms(names).flatMap((runtime) => {
    const current = { runtime, checkout: PROJECT_ROOT };
    if (baseline === undefined) return [current];
    const checkout = resolve(baseline);
    const title = `${runtime.title} (${basename(checkout)})`;
    return [current, { runtime: { ...runtime, title }, checkout }];
  });
}

/** Creates a directory in `parent` that is deleted when this process exits. */
export function temporaryDirectory(parent: string): string {
  const directory = mkdtempSync(join(parent, "flaredb-bench-"));
  process.once("exit", () => rmSync(directory, { recursive: true, force: true, maxRetries: 3 }));
  return directory;
}

/**
 * Bundles the CLI into a temporary directory, as in the npm package, and returns its entry point.
 * Running from source would add 40 MiB on Node for type stripping.
 */
function buildCommand(checkout: string): string {
  const directory = temporaryDirectory(tmpdir());
  writeFileSync(join(directory, "package.json"), '{"type":"module"}');
  symlinkSync(join(checkout, "node_modules"), join(directory, "node_modules"));
  bundleCommand(directory, checkout);
  return join(directory, COMMAND_DIRECTORY, "main.js");
}

/** Returns the available systems and reports the missing ones. */
export function findSystems({ runtimes, runtimeFlags, baseline, etcd }: SystemChoice): System[] {
  const systems = findBuilds(runtimes, baseline).map(({ runtime, checkout }) =>
    flaredbSystem(runtime, buildCommand(checkout), runtimeFlags)
  );
  if (etcd === "never") return systems;
  const cache = process.env.XDG_CACHE_HOME || join(homedir(), ".cache");
  for (const path of ["etcd", join(cache, ETCD)]) {
    const version = versionOf(path);
    if (version !== "") return [...systems, etcdSystem(path, version)];
  }
  const missing = `etcd is neither in PATH nor in ${cache}; to install it: ${INSTALL_ETCD}`;
  if (etcd === "required") throw new Error(missing);
  console.error(`SKIPPED ${missing}`);
  return systems;
}

/** Returns a program's version, or an empty string if it cannot be run. */
function versionOf(program: string): string {
  const { stdout } = spawnSync(program, ["--version"], { encoding: "utf8" });
  return /\d+\.\d+\.\d+/.exec(stdout ?? "")?.[0] ?? "";
}
