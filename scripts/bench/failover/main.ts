/**
 * `deno task bench failover`: compares the time without writes after the leader's process is killed
 * or frozen, for the server and `open()` on each runtime, and for etcd. All have their default
 * timeouts. Run it on an idle machine.
 *
 * @module
 */

import { mkdtempSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import process from "node:process";
import { reservePorts } from "../../../tests/harness/reserved_ports.ts";
import { count, fixed, markdownTable } from "../../markdown_table.ts";
import { RUNTIME_NAMES } from "../../npm/runtimes.ts";
import { integer, subset, task } from "../../options.ts";
import { startCluster, type System } from "../cluster/cluster.ts";
import { median } from "../cluster/measurements.ts";
import { findBuilds, findSystems, temporaryDirectory } from "../cluster/systems.ts";
import { JsonProcess } from "../json_process.ts";
import { leaderOf, memberCommand } from "../library/members.ts";
import { type FailoverCluster, firstWrite, outageMs, WRITE_TIMEOUT_MS } from "./outage.ts";

const FAULTS = ["killed", "frozen"] as const;

const options = task("bench failover")
  .option("--runtime <list>", "runtimes to measure", subset(RUNTIME_NAMES), RUNTIME_NAMES)
  .option("--baseline <directory>", "another checkout to measure")
  .option("--rounds <n>", "measurements per system and fault", integer(1, 100), 7)
  .option("--directory <dir>", "parent of the data directories", tmpdir())
  .option("--no-library", "do not measure open()")
  .option("--no-etcd", "do not measure etcd")
  .parse().opts();
const parent = temporaryDirectory(options.directory);

/** Starts servers, which are written to through the JSON gateway. */
async function startServers(system: System): Promise<FailoverCluster> {
  const { members, stop } = await startCluster(system, parent);
  const put = async (id: number): Promise<void> => {
    const response = await fetch(`http://${members.running.get(id)!.client}/v3/kv/put`, {
      method: "POST",
      body: JSON.stringify({ key: btoa("k"), value: btoa("v") }),
      signal: AbortSignal.timeout(WRITE_TIMEOUT_MS),
    });
    if ((await response.json()).header === undefined) throw new Error("The put failed");
  };
  return {
    leader: () => members.leader(),
    write: (id) => firstWrite(() => put(id)),
    pid: (id) => members.running.get(id)!.process.pid,
    kill: (id) => members.kill(id).then((member) => () => members.run(member)),
    stop,
  };
}

/** Starts members of the library benchmark, which propose in their own process. */
async function startLibrary(command: readonly string[]): Promise<FailoverCluster> {
  const directory = mkdtempSync(join(parent, "cluster-"));
  const addresses = (await reservePorts(3)).map((port) => `127.0.0.1:${port}`);
  const start = (id: number) =>
    new JsonProcess([...command, `${id}`, join(directory, `${id}`), ...addresses]);
  const members = [1, 2, 3].map(start);
  return {
    leader: async () => members.indexOf(await leaderOf(members)) + 1,
    write: (id) => members[id - 1].call("write"),
    pid: (id) => members[id - 1].pid,
    kill: (id) => members[id - 1].kill().then(() => () => members[id - 1] = start(id)),
    stop: async () => void await Promise.all(members.map((member) => member.kill())),
  };
}

/** Returns the outages of each of `FAULTS`, in milliseconds. */
async function measure(name: string, cluster: FailoverCluster): Promise<number[][]> {
  const outages = FAULTS.map((): number[] => []);
  try {
    for (let round = 1; round <= options.rounds; round++) {
      for (const [at, fault] of FAULTS.entries()) {
        outages[at].push(await outageMs(cluster, fault));
        console.error(`${name}, round ${round}, ${fault}: ${count(outages[at].at(-1)!)} ms`);
      }
    }
    return outages;
  } finally {
    await cluster.stop();
  }
}

// Run the exit handlers, which kill the members.
for (const signal of ["SIGINT", "SIGTERM"]) process.once(signal, () => process.exit(1));
const { runtime: runtimes, baseline } = options;
const results = new Map<string, number[][]>();
for (const build of options.library ? findBuilds(runtimes, baseline) : []) {
  const name = `\`open\` on ${build.runtime.title}`;
  results.set(name, await measure(name, await startLibrary(memberCommand(build))));
}
const etcd = options.etcd ? "found" : "never";
for (const system of findSystems({ runtimes, runtimeFlags: [], baseline, etcd })) {
  results.set(system.name, await measure(system.name, await startServers(system)));
}

const [, reference] = [...results].find(([name]) => name.startsWith("etcd")) ?? [];
const rows = [...results].map(([name, outages]) => [
  name,
  ...outages.map((times, at) => {
    const ratio = reference === undefined || reference === outages
      ? ""
      : ` (${fixed(median(times) / median(reference[at]), 2)})`;
    const range = `${count(Math.min(...times))} to ${count(Math.max(...times))}`;
    return `${count(median(times))}${ratio}, ${range}`;
  }),
]);
console.log(`Median (ratio to etcd) and range. Rounds: ${options.rounds}.\n`);
console.log(markdownTable([["ms without writes", ...FAULTS.map((it) => `leader ${it}`)], ...rows]));
