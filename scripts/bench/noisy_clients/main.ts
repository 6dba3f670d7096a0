/**
 * `deno task bench noisy-clients`: measures how expensive but valid requests affect other clients
 * of a three-process cluster. Reports every ten seconds. Exits with 1 if p99 put latency reaches
 * one second or the term changes.
 *
 * @module
 */

import { tmpdir } from "node:os";
import process from "node:process";
import { Option } from "commander";
import { integer, subset, task } from "../../options.ts";
import { startCluster } from "../cluster/cluster.ts";
import { RUNTIME_NAMES } from "../../npm/runtimes.ts";
import { findSystems } from "../cluster/systems.ts";
import { NOISES, startNoise } from "./noise.ts";
import { fill, type Observation, observe } from "./observe.ts";

function describe({ second, puts, failed, p50, p99, longest, term, memoryMib }: Observation) {
  return `${String(second).padStart(4)} s: ${puts} puts, ${failed} failed, ` +
    `p50 ${p50.toFixed(0)} ms, p99 ${p99.toFixed(0)} ms, longest ${longest.toFixed(0)} ms; ` +
    `term ${term}; RSS ${memoryMib.map((mib) => mib.toFixed(0)).join(", ")} MiB`;
}

async function main(): Promise<void> {
  const names = Object.keys(NOISES);
  const parseNames = (text: string) => text === "none" ? [] : subset(names)(text);
  const { seconds, runtime, keys, only } = task("bench noisy-clients")
    .option("--seconds <n>", "duration", integer(1), 300)
    .addOption(
      new Option("--runtime <name>", "member runtime").choices(RUNTIME_NAMES).default("node"),
    )
    .option("--keys <n>", "preloaded keys of 2 KiB", integer(1), 8000)
    .option("--only <list>", "noisy clients to run, or `none`", parseNames, names)
    .parse().opts();
  const [system] = findSystems({ runtimes: [runtime], runtimeFlags: [], etcd: "never" });
  if (system === undefined) throw new Error(`runtime ${runtime} is not available`);
  const cluster = await startCluster(system, tmpdir());
  console.log(`${system.name}: ${keys} keys; ${only.join(", ") || "no noise"}`);
  let noise: ReturnType<typeof startNoise> | undefined;
  try {
    await fill(cluster.endpoints, keys);
    noise = startNoise(cluster.endpoints, only);
    const report = (observation: Observation) => console.log(describe(observation));
    const { first, all } = await observe(cluster, seconds, report);
    console.log(`total: ${describe(all).trim()}`);
    if (all.term !== first.term) throw new Error(`the term rose from ${first.term} to ${all.term}`);
    if (!(all.p99 < 1_000)) {
      throw new Error(`p99 put latency is ${all.p99.toFixed(0)} ms; it must be below 1000 ms`);
    }
  } finally {
    noise?.kill();
    await cluster.stop();
  }
}

try {
  await main();
} catch (error) {
  console.error(`failed: ${error instanceof Error ? error.message : error}`);
  process.exitCode = 1;
}
