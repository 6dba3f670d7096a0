/**
 * The systems that benchmarks measure: FlareDB on each runtime, and etcd.
 *
 * @module
 */

import { spawnSync } from "node:child_process";
import { mkdtempSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { homedir, tmpdir } from "node:os";
import { join } from "node:path";
import process from "node:process";
import { bundleCommand, COMMAND_DIRECTORY } from "../../npm/bundle.ts";
import { findRuntime, type Runtime, RUNTIMES } from "../../npm/runtimes.ts";
import { PROJECT_ROOT } from "../../project_files.ts";
import { etcdSystem, flaredbSystem, type RuntimeProgram, type System } from "./cluster.ts";

const RUNTIME_VERSIONS = { deno: RUNTIMES.deno, node: RUNTIMES.node24, bun: RUNTIMES.bun };

/** Where etcd is looked for beside the PATH. */
const ETCD = "flaredb-peers/etcd-v3.7.4/etcd";

/** How to put it there: `go install` refuses it, as its module replaces others. */
const INSTALL_ETCD = `go -C scripts/clients/go build -o ~/.cache/${ETCD} go.etcd.io/etcd/server/v3`;

/** What is measured. */
export interface SystemChoice {
  /** The runtimes of FlareDB. */
  readonly runtimes: readonly Runtime["name"][];
  /** More arguments for the runtime of each member, such as those of a profiler. */
  readonly runtimeFlags: readonly string[];
  /** Whether etcd is measured: when it is found, always (or it is an error), or never. */
  readonly etcd: "found" | "required" | "never";
}

/** The programs of runtimes that are there; says which are not. */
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

/**
 * Builds the command as npm installs it, into a folder that is removed when this process ends, and returns its
 * file. From the sources Node would take 40 MiB more, for what removes their types.
 */
function buildCommand(): string {
  const folder = mkdtempSync(join(tmpdir(), "flaredb-command-"));
  process.once("exit", () => rmSync(folder, { recursive: true, force: true }));
  writeFileSync(join(folder, "package.json"), '{"type":"module"}');
  symlinkSync(join(PROJECT_ROOT, "node_modules"), join(folder, "node_modules"));
  bundleCommand(folder);
  return join(folder, COMMAND_DIRECTORY, "main.js");
}

/** The systems to measure that are there; says which are not. */
export function findSystems({ runtimes, runtimeFlags, etcd }: SystemChoice): System[] {
  const main = buildCommand();
  const systems = findPrograms(runtimes).map((one) => flaredbSystem(one, main, runtimeFlags));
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

/** The first version that a program names, or nothing when it cannot be run. */
function versionOf(program: string): string {
  const { stdout } = spawnSync(program, ["--version"], { encoding: "utf8" });
  return /\d+\.\d+\.\d+/.exec(stdout ?? "")?.[0] ?? "";
}
