/**
 * The clients of others, each with its scenario: how it is installed, in its pinned version and into the
 * user's cache, and what starts it.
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

/** A client that is installed. */
export interface Program {
  readonly command: readonly string[];
  readonly environment?: Readonly<Record<string, string>>;
}

/** The clients by name. Each function installs one. @throws Error that says what is missing */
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

/** A client. */
export type ProgramName = keyof typeof PROGRAMS;

/** The folder of `clients`, which is the scenario in Go, and of `etcdctl` and the server of etcd. */
export function installGo(): string {
  const tools = ["go.etcd.io/etcd/etcdctl/v3", "go.etcd.io/etcd/server/v3"];
  return buildGo("go", join(SOURCES, "go"), tools);
}

/** The folder of the program whose sources are in `folder`, and of tools that its module names. */
export function buildGo(name: string, folder: string, tools: readonly string[] = []): string {
  return install(
    name,
    readdirSync(folder).map((file) => readFileSync(join(folder, file), "utf8")),
    (target) => run("go", ["build", "-o", `${target}/`, ".", ...tools], folder),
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
  const folder = install("python", [readFileSync(requirements, "utf8")], (target) => {
    run("python3", ["-m", "venv", target], target);
    run(
      join(target, "bin/python"),
      ["-m", "pip", "install", "--requirement", requirements],
      target,
    );
  });
  return join(folder, "bin/python");
}

/** A folder that `fill` has filled once for each state of what it is made from. */
function install(name: string, sources: string[], fill: (folder: string) => void): string {
  const version = createHash("sha256").update(sources.join("\0")).digest("hex").slice(0, 12);
  const cache = process.env.XDG_CACHE_HOME || join(homedir(), ".cache");
  const folder = join(cache, "flaredb-clients", `${name}-${version}`);
  const isComplete = join(folder, "complete");
  if (existsSync(isComplete)) return folder;
  mkdirSync(folder, { recursive: true });
  fill(folder);
  mkdirSync(isComplete);
  return folder;
}

function run(program: string, args: string[], cwd: string): void {
  const { status, stderr, error } = spawnSync(program, args, { cwd, encoding: "utf8" });
  if (status === 0) return;
  throw new Error(`${program} ${args[0]}: ${error?.message ?? stderr.trim().split("\n").at(-1)}`);
}
