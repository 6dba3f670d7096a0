/**
 * Installs pinned versions of third-party etcd clients in the user's cache, and provides the
 * commands that run their scenarios.
 *
 * @module
 */

import { spawnSync } from "node:child_process";
import { createHash } from "node:crypto";
import { existsSync, mkdirSync, readdirSync, readFileSync } from "node:fs";
import { homedir } from "node:os";
import { join } from "node:path";
import process from "node:process";
import { fileURLToPath } from "node:url";
import { findRuntime, RUNTIMES } from "../../../../scripts/npm/runtimes.ts";

const SOURCES = fileURLToPath(new URL(".", import.meta.url));
const NODE_PACKAGE = "etcd3@1.1.2";

/** Command and environment that run an installed client's scenario. */
export interface Program {
  readonly command: readonly string[];
  readonly environment?: Readonly<Record<string, string>>;
}

/** Installers by client name. Each throws if a prerequisite is missing. */
export const PROGRAMS = {
  go: () => ({ command: [join(installGo(), "clients")] }),
  node: () => {
    const packages = installNode();
    return {
      command: [node(), join(SOURCES, "node/main.mjs")],
      environment: { PACKAGES: packages },
    };
  },
  aetcd: () => ({ command: [installPython(), join(SOURCES, "python/aio.py")] }),
  etcd3gw: () => ({ command: [installPython(), join(SOURCES, "python/gateway.py")] }),
  etcdctl: () => ({
    command: [node(), join(SOURCES, "etcdctl.ts")],
    environment: { ETCDCTL: join(installGo(), "etcdctl") },
  }),
} satisfies Record<string, () => Program>;

/** Name of a third-party client. */
export type ProgramName = keyof typeof PROGRAMS;

/** Builds the Go scenario, etcdctl and the etcd server, and returns their directory. */
export function installGo(): string {
  const tools = ["go.etcd.io/etcd/etcdctl/v3", "go.etcd.io/etcd/server/v3"];
  return buildGo("go", join(SOURCES, "go"), tools);
}

/** Builds a Go module and the given tools, and returns the directory of the binaries. */
export function buildGo(name: string, directory: string, tools: readonly string[] = []): string {
  return install(
    name,
    readdirSync(directory).map((file) => readFileSync(join(directory, file), "utf8")),
    (target) => run("go", ["build", "-o", `${target}/`, ".", ...tools], directory),
  );
}

function installNode(): string {
  return install("node", [NODE_PACKAGE], (target) => {
    run("npm", ["install", "--ignore-scripts", "--prefix", target, NODE_PACKAGE], target);
  });
}

function node(): string {
  const found = findRuntime(RUNTIMES.node24);
  if ("missing" in found) throw new Error(found.missing);
  return found.path;
}

function installPython(): string {
  const requirements = join(SOURCES, "python/requirements.txt");
  const directory = install("python", [readFileSync(requirements, "utf8")], (target) => {
    run("python3", ["-m", "venv", target], target);
    run(
      join(target, "bin/python"),
      ["-m", "pip", "install", "--requirement", requirements],
      target,
    );
  });
  return join(directory, "bin/python");
}

/** Returns a cache directory keyed by the hash of `sources`, calling `fill` on first use. */
function install(name: string, sources: string[], fill: (directory: string) => void): string {
  const version = createHash("sha256").update(sources.join("\0")).digest("hex").slice(0, 12);
  const cache = process.env.XDG_CACHE_HOME || join(homedir(), ".cache");
  const directory = join(cache, "flaredb-clients", `${name}-${version}`);
  const isComplete = join(directory, "complete");
  if (existsSync(isComplete)) return directory;
  mkdirSync(directory, { recursive: true });
  fill(directory);
  mkdirSync(isComplete);
  return directory;
}

function run(program: string, args: string[], cwd: string): void {
  const { status, stderr, error } = spawnSync(program, args, { cwd, encoding: "utf8" });
  if (status === 0) return;
  throw new Error(`${program} ${args[0]}: ${error?.message ?? stderr.trim().split("\n").at(-1)}`);
}
