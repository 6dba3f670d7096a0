/**
 * Well-behaved clients that put small values to every member at a constant rate, and record
 * latency, term and member memory.
 *
 * @module
 */

import { setTimeout } from "node:timers/promises";
import { EtcdClient } from "../../../src/etcd/mod.ts";
import type { Cluster } from "../cluster/cluster.ts";
import { percentile, residentMib } from "../cluster/measurements.ts";

const PUTS_PER_SECOND = 10;
const REPORT_SECONDS = 10;
const VALUE_BYTES = 2_048;

/** Put statistics for one interval. Latencies are in milliseconds. */
export interface Observation {
  readonly second: number;
  readonly puts: number;
  readonly failed: number;
  readonly p50: number;
  readonly p99: number;
  readonly longest: number;
  readonly term: number;
  /** Resident memory of each member. */
  readonly memoryMib: readonly number[];
}

/** Preloads `keys` keys. */
export async function fill(endpoints: readonly string[], keys: number): Promise<void> {
  const client = new EtcdClient({ endpoints });
  for (let at = 0; at < keys; at += 100) {
    await Promise.all(Array.from({ length: Math.min(100, keys - at) }, (_, i) => {
      return client.put(`key-${at + i}`, new Uint8Array(VALUE_BYTES).fill(at + i));
    }));
  }
  client.close();
}

/** Sends puts for `seconds` and reports statistics. Latencies include failed puts. */
export async function observe(
  cluster: Cluster,
  seconds: number,
  report: (observation: Observation) => void,
): Promise<{ first: Observation; all: Observation }> {
  const { endpoints, members: { pids } } = cluster;
  const clients = endpoints.map((endpoint) => new EtcdClient({ endpoints: [endpoint] }));
  const status = new EtcdClient({ endpoints, deadlineMs: 60_000 });
  const all: number[] = [];
  const [start, inFlight] = [performance.now(), new Set<Promise<void>>()];
  let [recent, failed, recentFailed, term]: [number[], number, number, number] = [[], 0, 0, 0];
  const put = async (client: EtcdClient, number: number): Promise<void> => {
    const before = performance.now();
    await client.put(`other-${number % 50}`, "value").catch(() => {
      failed++;
      recentFailed++;
    });
    recent.push(performance.now() - before);
  };
  const summarize = async (times: readonly number[], failures: number): Promise<Observation> => {
    cluster.members.checkRunning();
    term = Math.max(term, (await status.status()).raftTerm);
    const sorted = Float64Array.from(times).sort();
    return {
      second: Math.round((performance.now() - start) / 1_000),
      puts: times.length,
      failed: failures,
      p50: percentile(sorted, 0.5),
      p99: percentile(sorted, 0.99),
      longest: sorted.at(-1) ?? NaN,
      term,
      memoryMib: pids.map(residentMib),
    };
  };
  try {
    const first = await summarize([], 0);
    for (let number = 1; number <= seconds * PUTS_PER_SECOND; number++) {
      const pending = put(clients[number % clients.length], number);
      inFlight.add(pending);
      pending.finally(() => inFlight.delete(pending));
      await setTimeout(Math.max(0, start + number * 1_000 / PUTS_PER_SECOND - performance.now()));
      if (number % (REPORT_SECONDS * PUTS_PER_SECOND) !== 0) continue;
      const [times, failures] = [recent, recentFailed];
      [recent, recentFailed] = [[], 0];
      all.push(...times);
      report(await summarize(times, failures));
    }
    await Promise.all(inFlight);
    all.push(...recent);
    return { first, all: await summarize(all, failed) };
  } finally {
    for (const client of [...clients, status]) client.close();
  }
}
