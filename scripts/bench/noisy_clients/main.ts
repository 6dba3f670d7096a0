/**
 * Plays the worst requests that ordinary clients may send against a cluster of three processes, and
 * measures what others notice of it: puts must take less than a second at the 99th percentile, and the
 * leader must stay. Prints the figures every ten seconds; ends with 1 when one of the two fails.
 *
 *     deno task noisy:clients --seconds 300
 *
 * @module
 */

import { tmpdir } from "node:os";
import process from "node:process";
import { Option } from "commander";
import { integer, subset, task } from "../../options.ts";
import { Cluster } from "../cluster/cluster.ts";
import { RUNTIME_NAMES } from "../../npm/runtimes.ts";
import { findSystems } from "../cluster/systems.ts";
import { NOISES, startNoise } from "./noise.ts";
import { fill, type Observation, observe } from "./observe.ts";

function describe({ second, puts, failed, p50, p99, longest, term, memoryMib }: Observation) {
  return `${String(second).padStart(4)} s: ${puts} puts, ${failed} failed, ` +
    `p50 ${p50.toFixed(0)} ms, p99 ${p99.toFixed(0)} ms, longest ${longest.toFixed(0)} ms; ` +
    `term ${term}; members take ${memoryMib.map((one) => one.toFixed(0)).join(", ")} MiB`;
}

async function main(): Promise<void> {
  const names = Object.keys(NOISES);
  const parseNames = (text: string) => text === "none" ? [] : subset(names)(text);
  const { seconds, runtime, keys, only } = task("noisy:clients")
    .option("--seconds <n>", "duration", integer(1), 300)
    .addOption(
      new Option("--runtime <name>", "member runtime").choices(RUNTIME_NAMES).default("node"),
    )
    .option("--keys <n>", "preloaded keys of 2 KiB", integer(1), 8000)
    .option("--only <list>", "noisy clients to run, or `none`", parseNames, names)
    .parse().opts();
  const [system] = findSystems({ runtimes: [runtime], runtimeFlags: [], etcd: "never" });
  if (system === undefined) throw new Error("there is no runtime to measure");
  const cluster = await Cluster.start(system, tmpdir());
  console.log(`${system.name}: ${keys} keys; ${only.join(", ") || "no noise"}`);
  let noise: ReturnType<typeof startNoise> | undefined;
  try {
    await fill(cluster.endpoints, keys);
    noise = startNoise(cluster.endpoints, only);
    const report = (one: Observation) => console.log(describe(one));
    const { first, all } = await observe(cluster, seconds, report);
    console.log(`in all: ${describe(all).trim()}`);
    if (all.term !== first.term) throw new Error(`the term rose from ${first.term} to ${all.term}`);
    if (!(all.p99 < 1_000)) throw new Error(`puts took ${all.p99.toFixed(0)} ms at the p99`);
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
