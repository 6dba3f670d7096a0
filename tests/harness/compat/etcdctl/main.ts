/**
 * Runs the same `etcdctl` 3.7.4 commands against three-member etcd and FlareDB clusters, and prints
 * the outputs that differ, ignoring IDs, addresses, times and sizes.
 * `docs/server/etcd-compatibility.md` lists the intended differences.
 *
 * @module
 */

import { spawn } from "node:child_process";
import { mkdirSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import process from "node:process";
import { setTimeout as pause } from "node:timers/promises";
import { task } from "../../../../scripts/options.ts";
import { installGo } from "../clients/programs.ts";
import { startEtcd, startFlaredb, type Target } from "../clients/targets.ts";
import { CALLS, type EtcdctlCall, FOUND } from "./calls.ts";

const TIMEOUT_MS = 30_000;

/** etcd rejects membership changes until all members have been connected for this long. */
const HEALTHY_AFTER_MS = 6_000;

/** Patterns of output that varies between runs, with their placeholders. */
const NORMALIZATIONS: readonly (readonly [RegExp, string])[] = [
  [/\/tmp\/\S+?(?=\/snapshot)/g, "DIRECTORY"],
  [/127\.0\.0\.1:\d{3,}/g, "ADDRESS"],
  [
    /("?(raft_?term|raft_?(applied_?)?index|db_?size(_?in_?use)?|hash|took)"? ?: ?)[^,}\n]+/gi,
    "$1N",
  ],
  [/("ttl":)\d+/g, "$1N"],
  [/\+flaredb[.\d]+/g, ""],
  [/\bnode-\d/g, "NAME"],
  [/\d+%(.*?)(true|false)(.*?)\d+(\D*?)\d+(\D*?)\d+/g, "PERCENT$1LEADER$3N$4N$5N"],
  [/\b(?=[0-9a-f]*\d)[0-9a-f]{10,16}\b/g, "ID"],
  [/-?\b\d{7,}\b/g, "ID"],
  [/\d+(\.\d+)?(ns|µs|ms|m?s)\b/g, "TIME"],
  [/\d+(\.\d+)? [kMG]?B\b/g, "SIZE"],
  [/[ ─-]{2,}/g, " "],
];

/** Runs etcdctl and returns its standard output, last error line and exit code. */
async function outputOf(
  program: string,
  { words, input, lines }: EtcdctlCall,
  endpoints: readonly string[],
): Promise<string> {
  const args = words.split(" ").map((word) => word.replaceAll('"', ""));
  // etcdctl rejects endpoints that are set both by flag and by environment variable.
  const hasEndpoints = words.includes("--endpoints");
  const env = { ...process.env, ...!hasEndpoints && { ETCDCTL_ENDPOINTS: endpoints.join() } };
  const child = spawn(program, args, { env, stdio: ["pipe", "pipe", "pipe"] });
  const interrupt = (): void => void child.kill("SIGINT");
  const timer = setTimeout(interrupt, lines === 0 ? 1_000 : TIMEOUT_MS);
  let [output, stderr] = ["", ""];
  child.stdout.on("data", (chunk) => {
    output += chunk;
    if (lines !== undefined && lines > 0 && output.split("\n").length > lines) interrupt();
  });
  child.stderr.on("data", (chunk) => stderr += chunk);
  child.stdin.on("error", () => {}).write(input ?? "");
  if (lines === undefined) child.stdin.end();
  const code = await new Promise((resolve) => child.once("close", resolve));
  clearTimeout(timer);
  // Any further output before the interrupt depends on timing.
  if (lines !== undefined) return output.split("\n").slice(0, lines).join("\n");
  const last = stderr.split("\n").filter((line) => line !== "" && !line.startsWith("{")).at(-1);
  return `${output}${last === undefined ? "" : `${last}\n`}exit code ${code}`;
}

/** Runs all invocations in order and returns their normalized outputs. */
async function outputsOf(program: string, target: Target, directory: string): Promise<string[]> {
  const found = new Map([["DIRECTORY", directory], ["FIRST", target.endpoints[0]]]);
  await pause(HEALTHY_AFTER_MS);
  const outputs: string[] = [];
  for (const call of CALLS) {
    const words = call.words.replace(/\$(\w+)/g, (_, name) => found.get(name) ?? "none");
    const output = await outputOf(program, { ...call, words }, target.endpoints);
    for (const [name, pattern] of Object.entries(FOUND)) {
      const value = pattern.exec(output)?.[1];
      if (value !== undefined) found.set(name, value);
    }
    outputs.push(
      NORMALIZATIONS.reduce((text, [pattern, name]) => text.replace(pattern, name), output),
    );
  }
  return outputs;
}

async function compare(showAll: boolean): Promise<number> {
  const installed = installGo();
  const root = mkdtempSync(join(tmpdir(), "flaredb-etcdctl-"));
  const run = async (name: string, start: (directory: string) => Promise<Target>) => {
    const directory = join(root, name);
    mkdirSync(directory);
    const target = await start(directory);
    try {
      return await outputsOf(join(installed, "etcdctl"), target, directory);
    } finally {
      await target.close();
    }
  };
  try {
    const expected = await run(
      "etcd",
      (directory) => startEtcd(join(installed, "server"), directory),
    );
    const found = await run("flaredb", startFlaredb);
    let different = 0;
    CALLS.forEach(({ words }, at) => {
      const isEqual = expected[at] === found[at];
      if (!isEqual) different++;
      if (showAll || !isEqual) console.log(`\n$ etcdctl ${words}\n${expected[at]}`);
      if (!isEqual) console.log(`--- but on FlareDB\n${found[at]}`);
    });
    console.log(`\n${different} of ${CALLS.length} outputs differ`);
    return different;
  } finally {
    rmSync(root, { recursive: true, force: true });
  }
}

const { all: showAll } = task("compat etcdctl")
  .option("--all", "also print matching outputs", false)
  .parse().opts();
process.exit(await compare(showAll) === 0 ? 0 : 1);
