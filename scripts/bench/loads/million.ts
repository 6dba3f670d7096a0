/**
 * Writes a million keys, one log entry each, then measures memory, follower catch-up time and
 * restart time.
 *
 * @module
 */

import { execFile } from "node:child_process";
import { setTimeout } from "node:timers/promises";
import { promisify } from "node:util";
import { EtcdClient } from "../../../src/server/etcd/client/mod.ts";
import { type Cluster, startCluster, type System } from "../cluster/cluster.ts";
import { residentMib } from "../cluster/measurements.ts";
import { goProgram } from "../go_program.ts";
import { count, fixed } from "../../markdown_table.ts";
import type { LoadOptions, Rows } from "./types.ts";

const POLL_MS = 20;
const TIMEOUT_MS = 600_000;

/** Writes the keys while one member is down, then times that member's catch-up and restart. */
export async function million(system: System, { directory, keys }: LoadOptions): Promise<Rows> {
  const program = goProgram();
  if (program === undefined) return {};
  const cluster = await startCluster(system, directory, system.keepLog);
  try {
    const endpoint = cluster.endpoints[2];
    const { members } = cluster;
    const memberAt = (address: string) =>
      [...members.running.values()].find(({ client }) => client === address)!;
    const member = memberAt(endpoint);
    await members.kill(member.id, "SIGTERM");
    const begun = performance.now();
    await promisify(execFile)(program, ["fill", `${keys}`, ...cluster.endpoints.slice(0, 2)]);
    const perSecond = keys / (performance.now() - begun) * 1000;
    const memory = cluster.endpoints.slice(0, 2).map((address) =>
      residentMib(memberAt(address).process.pid)
    );
    const written = await appliedIndex(cluster.endpoints[0]);
    members.run(member);
    const caughtUp = await secondsUntil(
      cluster,
      async () => await appliedIndex(endpoint) >= written,
    );
    await members.kill(member.id, "SIGTERM");
    members.run(member);
    const restarted = await secondsUntil(cluster, () => readsLastKey(endpoint, keys));
    const all = count(keys);
    return {
      [`${all} keys: puts/s`]: count(perSecond),
      [`${all} keys: memory of leader and follower, MiB`]: memory.map(count).join(" and "),
      [`${all} entries: follower catch-up, s`]: fixed(caughtUp, 1),
      [`${all} entries: member restart, s`]: fixed(restarted, 1),
    };
  } finally {
    await cluster.stop();
  }
}

function nameOf(key: number): string {
  return `load/${String(key).padStart(7, "0")}`;
}

async function secondsUntil(cluster: Cluster, condition: () => Promise<boolean>): Promise<number> {
  const begun = performance.now();
  while (!await condition().catch(() => false)) {
    cluster.members.checkRunning();
    if (performance.now() > begun + TIMEOUT_MS) {
      throw new Error("timed out waiting for the restarted member");
    }
    await setTimeout(POLL_MS);
  }
  return (performance.now() - begun) / 1000;
}

function appliedIndex(endpoint: string): Promise<number> {
  return query(endpoint, async (client) => (await client.status({ endpoint })).raftAppliedIndex);
}

function readsLastKey(endpoint: string, keys: number): Promise<boolean> {
  return query(endpoint, async (client) => (await client.get(nameOf(keys - 1))).kvs.length === 1);
}

async function query<T>(endpoint: string, work: (client: EtcdClient) => Promise<T>): Promise<T> {
  const client = new EtcdClient({ endpoints: [endpoint], timeoutMs: 2_000 });
  try {
    return await work(client);
  } finally {
    client.close();
  }
}
