/**
 * Tests the packed tarballs end to end: lints and installs them, compiles a consumer, runs a cluster
 * and a server on every runtime, runs `npx flaredb dev` and the tutorial, and checks the sizes of
 * the library and the core bundle. Needs the npm registry.
 *
 * @module
 */

import { type ChildProcess, spawn } from "node:child_process";
import { mkdtempSync, readdirSync, rmSync, statSync } from "node:fs";
import { tmpdir } from "node:os";
import { basename, delimiter, dirname, join } from "node:path";
import process from "node:process";
import { createInterface } from "node:readline";
import { reservePorts } from "../../tests/harness/reserved_ports.ts";
import {
  builtFile,
  entryPoints,
  packages,
  projectManifest,
  QUERY_BUILDER_ENTRY_POINTS,
  QUERY_BUILDERS,
} from "./manifest.ts";
import { DRIZZLE_PROGRAMS } from "./drizzle_consumer.ts";
import { measureCore } from "./size.ts";
import {
  compileConsumer,
  compileProgram,
  STORE,
  STORE_LINE,
  THREE_NODES_LINES,
  writeConsumer,
} from "./consumer.ts";
import { pathOf, runArguments, type Runtime, RUNTIMES } from "./runtimes.ts";
import { checkTutorial } from "./tutorial.ts";

const PUBLINT = "publint@0.3.25";
const ARE_THE_TYPES_WRONG = "@arethetypeswrong/cli@0.18.5";
const TIMEOUT_MS = 180_000;

/**
 * Budget for the library with its dependencies: the 3.6 MB that `build_test.ts` allows a package,
 * about 13.7 MB of dependencies, and a margin for new versions of the indirect ones.
 */
const LIBRARY_BYTES_MAX = 17_500_000;

/** Runtimes to test the package on, including the oldest supported Node. */
const RUN_ON: readonly Runtime[] = [
  RUNTIMES.node22Built,
  RUNTIMES.node24,
  RUNTIMES.node26,
  RUNTIMES.bun,
  RUNTIMES.deno,
];

/** Checks the built packages and prints each passing step. Rejects at the first failure. */
export async function checkPackages(directory: string): Promise<void> {
  const temporary = mkdtempSync(join(tmpdir(), "flaredb-package-check-"));
  try {
    const node = pathOf(RUNTIMES.node24);
    const tarballs: string[] = [];
    for (const built of packages()) {
      const cwd = join(directory, built.directory);
      const name = (await run("npm", ["pack", "--pack-destination", temporary], { cwd })).trim();
      reportPassed(`packed ${name}`);
      tarballs.push(join(temporary, name));
      await lint(join(temporary, name), node);
    }
    const consumer = join(temporary, "consumer");
    writeConsumer(consumer);
    const [library, server] = tarballs;
    const bytes = await install(consumer, library);
    if (bytes > LIBRARY_BYTES_MAX) {
      throw new Error(`the library exceeds ${LIBRARY_BYTES_MAX} bytes`);
    }
    // The library must work without the server and its dependencies.
    await run(node, ["--input-type=module", "-e", importsOfLibrary()], { cwd: consumer });
    await install(consumer, server);
    for (const name of QUERY_BUILDERS) {
      await install(consumer, `${name}@${projectManifest().peerDependencies[name]}`);
    }
    for (const resolution of ["bundler", "nodenext"] as const) {
      const errors = compileConsumer(consumer, resolution);
      if (errors.length > 0) throw new Error(`under ${resolution}:\n${errors.join("\n")}`);
      reportPassed(`TypeScript compiles under ${resolution}`);
    }
    for (const runtime of RUN_ON) {
      await embed(consumer, runtime);
      await serve(consumer, runtime);
    }
    await queryBuilders(consumer, node);
    await dev(consumer, node);
    await checkTutorial(temporary);
    const { line, problem } = measureCore();
    if (problem !== undefined) throw new Error(problem);
    reportPassed(line);
  } finally {
    rmSync(temporary, { recursive: true, force: true });
  }
}

async function lint(tarball: string, node: string): Promise<void> {
  await run("npx", ["--yes", PUBLINT, "run", tarball, "--strict"], { node });
  reportPassed("publint passes");
  // The package is ESM-only, so skip the CommonJS checks.
  await run("npx", ["--yes", ARE_THE_TYPES_WRONG, tarball, "--profile", "esm-only"], { node });
  reportPassed("are-the-types-wrong passes");
}

/** Adds a package to the project, and returns the size of `node_modules` in bytes. */
async function install(consumer: string, tarball: string): Promise<number> {
  await run("npm", ["install", "--ignore-scripts", "--no-audit", "--no-fund", tarball], {
    cwd: consumer,
  });
  const modules = join(consumer, "node_modules");
  const bytes = readdirSync(modules, { recursive: true, withFileTypes: true }).filter((entry) =>
    entry.isFile()
  ).reduce((sum, file) => sum + statSync(join(file.parentPath, file.name)).size, 0);
  reportPassed(`npm installs ${basename(tarball)}: ${(bytes / 1e6).toFixed(1)} MB in all`);
  return bytes;
}

function importsOfLibrary(): string {
  return entryPoints(packages()[0]).filter(([specifier]) =>
    !QUERY_BUILDER_ENTRY_POINTS.includes(specifier)
  )
    .map(([specifier]) => `import "${specifier}";`).join("");
}

async function queryBuilders(consumer: string, node: string): Promise<void> {
  await run(node, ["query_builders/kysely.js", "data-kysely"], { cwd: consumer });
  reportPassed("Kysely migrates and commits");
  for (const { version, text } of DRIZZLE_PROGRAMS) {
    await install(consumer, `drizzle-orm@${version}`);
    const errors = compileProgram(consumer, "drizzle.ts", text);
    if (errors.length > 0) throw new Error(`with Drizzle ${version}:\n${errors.join("\n")}`);
    await run(node, ["drizzle.js", `data-${version}`], { cwd: consumer });
    reportPassed(`Drizzle ${version} compiles and runs`);
  }
}

async function serve(consumer: string, runtime: Runtime): Promise<void> {
  const args = runArguments(runtime.name, join(consumer, builtFile(STORE)));
  const output = await run(pathOf(runtime), args, { cwd: consumer });
  if (!output.trim().endsWith(STORE_LINE)) throw new Error(`unexpected output:\n${output}`);
  reportPassed(`a server serves a client on ${runtime.name} ${runtime.version}`);
}

async function embed(consumer: string, runtime: Runtime): Promise<void> {
  const addresses = (await reservePorts(3)).map((port) => `127.0.0.1:${port}`);
  const args = [...runArguments(runtime.name, join(consumer, "three_nodes.js")), ...addresses];
  const output = await run(pathOf(runtime), args, { cwd: consumer });
  const last = output.trim().split("\n").slice(-THREE_NODES_LINES.length);
  if (last.join() !== THREE_NODES_LINES.join()) throw new Error(`unexpected output:\n${output}`);
  reportPassed(`three nodes elect and replicate on ${runtime.name} ${runtime.version}`);
}

/** Starts `npx flaredb dev`, runs `put` and `get` against it, and stops it with SIGINT. */
async function dev(consumer: string, node: string): Promise<void> {
  const [port] = await reservePorts(6);
  const child = start("npx", [
    "flaredb",
    "dev",
    "--json",
    "--port",
    String(port),
    "--heartbeat-interval",
    "50",
  ], {
    cwd: consumer,
    node,
  });
  try {
    const line = await firstLine(child);
    const { nodes } = JSON.parse(line) as { nodes: { client: string }[] };
    const endpoints = ["--endpoints", nodes.map(({ client }) => client).join(",")];
    await run("npx", ["flaredb", "put", "greeting", "hello", ...endpoints], {
      cwd: consumer,
      node,
    });
    const got = await run("npx", ["flaredb", "get", "greeting", ...endpoints], {
      cwd: consumer,
      node,
    });
    if (got !== "greeting\nhello\n") throw new Error(`flaredb get printed:\n${got}`);
  } finally {
    await interrupt(child);
  }
  reportPassed("npx flaredb dev, put and get work");
}

interface RunOptions {
  readonly cwd?: string;
  /** Node binary to put first on the PATH. */
  readonly node?: string;
}

function start(program: string, args: readonly string[], options: RunOptions): ChildProcess {
  const path = process.env.PATH ?? "";
  return spawn(program, [...args], {
    cwd: options.cwd,
    stdio: ["ignore", "pipe", "pipe"],
    // Use a new process group, so that SIGINT also reaches the children of npx, as Ctrl-C does.
    detached: true,
    env: {
      ...process.env,
      PATH: options.node === undefined ? path : `${dirname(options.node)}${delimiter}${path}`,
      NO_COLOR: "1",
      npm_config_update_notifier: "false",
    },
  });
}

/** Runs a program to completion and returns its stdout. */
async function run(
  program: string,
  args: readonly string[],
  options: RunOptions = {},
): Promise<string> {
  const child = start(program, args, options);
  let output = "";
  let everything = "";
  child.stdout?.setEncoding("utf8").on("data", (text) => (output += text, everything += text));
  child.stderr?.setEncoding("utf8").on("data", (text) => everything += text);
  const code = await ended(child);
  if (code === 0) return output;
  throw new Error(`${program} ${args.join(" ")}: exit code ${code}\n${everything}`);
}

async function ended(child: ChildProcess): Promise<number | null> {
  const timer = setTimeout(() => signalGroup(child, "SIGKILL"), TIMEOUT_MS);
  try {
    return await new Promise((resolve, reject) => {
      child.once("error", reject);
      child.once("close", (code) => resolve(code));
    });
  } finally {
    clearTimeout(timer);
  }
}

async function firstLine(child: ChildProcess): Promise<string> {
  let errors = "";
  child.stderr?.setEncoding("utf8").on("data", (text) => errors += text);
  const lines = createInterface({ input: child.stdout! });
  const timer = setTimeout(() => signalGroup(child, "SIGKILL"), TIMEOUT_MS);
  try {
    for await (const line of lines) return line;
    throw new Error(`flaredb dev exited without printing JSON:\n${errors}`);
  } finally {
    clearTimeout(timer);
  }
}

async function interrupt(child: ChildProcess): Promise<void> {
  child.stdout?.resume();
  const end = ended(child);
  signalGroup(child, "SIGINT");
  await end;
}

function signalGroup(child: ChildProcess, signal: "SIGINT" | "SIGKILL"): void {
  if (child.pid === undefined || child.exitCode !== null) return;
  try {
    process.kill(-child.pid, signal);
  } catch {
    // The process has already exited.
  }
}

function reportPassed(text: string): void {
  console.log(`ok: ${text}`);
}
