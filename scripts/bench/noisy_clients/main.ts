/**
 * `deno task bench noisy-clients`: measures how misbehaving clients affect the other clients of a
 * three-process cluster with authentication enabled. Exits with 1 if a member exits or a criterion
 * of `violationsOf` fails.
 *
 * @module
 */

import { tmpdir } from "node:os";
import process from "node:process";
import { Option } from "commander";
import { EtcdClient } from "../../../src/server/etcd/mod.ts";
import { withClient } from "../../../tests/harness/process_cluster.ts";
import { integer, subset, task } from "../../options.ts";
import { readSource } from "../../project_files.ts";
import { type Cluster, startCluster } from "../cluster/cluster.ts";
import { peakResidentMib, residentMib } from "../cluster/measurements.ts";
import { RUNTIME_NAMES } from "../../npm/runtimes.ts";
import { findSystems } from "../cluster/systems.ts";
import { NOISES, startNoise } from "./noise.ts";
import { holdLock, observe } from "./observe.ts";
import {
  describeLatencies,
  describeReport,
  documentedMib,
  type Report,
  violationsOf,
} from "./report.ts";
import { BULK_PREFIX, enableAuth, fill, ROOT } from "./setup.ts";

const CALM_SECONDS_MAX = 30;
const LONG_DEADLINE = { timeoutMs: 60_000 };

interface RunOptions {
  readonly seconds: number;
  readonly keys: number;
  readonly bulkKeys: number;
  readonly only: readonly string[];
}

async function highestTerm(clients: readonly EtcdClient[]): Promise<number> {
  const statuses = await Promise.all(clients.map((client) => client.status(LONG_DEADLINE)));
  return Math.max(...statuses.map(({ raftTerm }) => raftTerm));
}

/** Preloads the cluster, then observes it without noise and with noise. */
async function measure({ endpoints, members }: Cluster, options: RunOptions): Promise<Report> {
  const { seconds, keys, bulkKeys, only: names } = options;
  const runtimeMib = Math.round(Math.min(...members.pids.map(residentMib)));
  const boundMib = runtimeMib + documentedMib(readSource("docs/server/tuning.md"));
  await withClient(endpoints, async (client) => {
    await fill(client, "key-", keys, 2_048);
    if (names.includes("deletions")) await fill(client, BULK_PREFIX, bulkKeys);
    await enableAuth(client);
  }, LONG_DEADLINE);
  const clients = endpoints.map((endpoint) =>
    new EtcdClient({ endpoints: [endpoint], credentials: ROOT })
  );
  let noise: ReturnType<typeof startNoise> | undefined;
  try {
    // Wait until every member has applied the preload.
    await Promise.all(clients.map((client) => client.get("key-0", LONG_DEADLINE)));
    const firstTerm = await highestTerm(clients);
    const releases = await Promise.all(clients.map((client, at) => holdLock(client, `lock-${at}`)));
    const calm = await observe(clients, Math.min(seconds, CALM_SECONDS_MAX));
    const { child, outcomes } = noise = startNoise({ endpoints, names, bulkKeys });
    const noisy = await observe(clients, seconds, (second, recent) => {
      members.checkRunning();
      const rss = members.pids.map(residentMib).map(Math.round).join(", ");
      console.log(`${String(second).padStart(4)} s: ${describeLatencies(recent)}; RSS ${rss} MiB`);
    });
    const exit = child.exitCode ?? child.signalCode;
    if (exit !== null) throw new Error(`the noisy clients exited early with ${exit}`);
    child.kill();
    members.checkRunning();
    const lost = await Promise.all(releases.map((release) => release()));
    return {
      calm,
      noisy,
      outcomes,
      elections: await highestTerm(clients) - firstTerm,
      locksLost: lost.filter(Boolean).length,
      peakMib: members.pids.map(peakResidentMib),
      boundMib,
    };
  } finally {
    noise?.child.kill();
    for (const client of clients) client.close();
  }
}

async function main(): Promise<void> {
  const names = Object.keys(NOISES);
  const parseNames = (text: string) => text === "none" ? [] : subset(names)(text);
  const { seconds, runtime, keys, bulkKeys, only } = task("bench noisy-clients")
    .option("--seconds <n>", "how long the noisy clients run", integer(1), 300)
    .addOption(
      new Option("--runtime <name>", "member runtime").choices(RUNTIME_NAMES).default("node"),
    )
    .option("--keys <n>", "preloaded keys of 2 KiB", integer(1), 8000)
    .option("--bulk-keys <n>", "keys per mass deletion", integer(1), 300_000)
    .option("--only <list>", "noisy clients to run, or `none`", parseNames, names)
    .parse().opts();
  const [system] = findSystems({ runtimes: [runtime], runtimeFlags: [], etcd: "never" });
  if (system === undefined) throw new Error(`runtime ${runtime} is not available`);
  const cluster = await startCluster(system, tmpdir());
  console.log(`${system.name}: ${keys} keys; ${only.join(", ") || "no noise"}`);
  try {
    const report = await measure(cluster, { seconds, keys, bulkKeys, only });
    console.log(describeReport(report));
    const violations = violationsOf(report);
    if (violations.length > 0) throw new Error(violations.join("\nfailed: "));
  } finally {
    await cluster.stop();
  }
}

try {
  await main();
} catch (error) {
  console.error(`failed: ${error instanceof Error ? error.message : error}`);
  process.exitCode = 1;
}
