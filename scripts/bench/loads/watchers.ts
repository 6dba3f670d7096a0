/**
 * Measures watch throughput and put-to-event latency. Every watcher must receive every event.
 *
 * @module
 */

import { setTimeout } from "node:timers/promises";
import { EtcdClient } from "../../../src/server/etcd/client/mod.ts";
import { type Cluster, startCluster, type System } from "../cluster/cluster.ts";
import { percentile } from "../cluster/measurements.ts";
import { count, fixed } from "../../markdown_table.ts";
import type { LoadOptions, Rows } from "./types.ts";

/** Number of concurrent writes. */
const WRITERS = 16;

/** Number of connections shared by the watches. */
const CONNECTIONS = 12;

/**
 * JIT warm-up for the members and this process. Identical clusters differed by 20% after 10 s, and
 * not at all after 40 s.
 */
const WARMUP_SECONDS = 30;

/** Time after which an undelivered event counts as lost. */
const LATE_MS = 60_000;

const decoder = new TextDecoder();

/** Measures watchers that share one key, then watchers with one key each. */
export async function watchers(system: System, options: LoadOptions): Promise<Rows> {
  const cluster = await startCluster(system, options.directory);
  const rows: Record<string, string> = {};
  try {
    await measure({ cluster, watchers: 1, seconds: WARMUP_SECONDS }, "warm-up", () => "key");
    for (const watchers of options.watchers) {
      const load = { cluster, watchers, seconds: options.seconds };
      Object.assign(rows, await measure(load, "one key", () => "key"));
      if (watchers === 1) continue;
      Object.assign(rows, await measure(load, "a key each", (number) => `key ${number}`));
    }
    return rows;
  } finally {
    await cluster.stop();
  }
}

/** Parameters of one watch measurement. */
interface WatchLoad {
  readonly cluster: Cluster;
  readonly watchers: number;
  readonly seconds: number;
}

async function measure(
  { cluster: { endpoints }, watchers, seconds }: WatchLoad,
  label: string,
  keyOf: (number: number) => string,
): Promise<Rows> {
  const clients = Array.from({ length: Math.min(CONNECTIONS, watchers) }, (_, at) => {
    const first = at % endpoints.length;
    return new EtcdClient({
      endpoints: [...endpoints.slice(first), ...endpoints.slice(0, first)],
      timeoutMs: LATE_MS,
    });
  });
  const writer = new EtcdClient({ endpoints, timeoutMs: LATE_MS });
  const watches = Array.from(
    { length: watchers },
    (_, at) => clients[at % clients.length].watch(keyOf(at)),
  );
  await Promise.all(watches.map((watch) => watch.created));
  const delays: number[] = [];
  const reading = Promise.all(watches.map(async (watch) => {
    for await (const { kv } of watch) {
      delays.push(performance.now() - Number(decoder.decode(kv.value)));
    }
  }));
  const begun = performance.now();
  let puts = 0;
  await Promise.all(Array.from({ length: WRITERS }, async () => {
    while (performance.now() < begun + seconds * 1000) {
      await writer.put(keyOf(puts++ % watchers), String(performance.now()));
    }
  }));
  const expected = keyOf(0) === keyOf(1) ? puts * watchers : puts;
  for (const late = performance.now() + LATE_MS; delays.length < expected; await setTimeout(10)) {
    if (performance.now() > late) throw new Error(`${expected - delays.length} events are missing`);
  }
  const tookSeconds = (performance.now() - begun) / 1000;
  for (const watch of watches) watch.end();
  await reading;
  for (const client of [...clients, writer]) client.close();
  const sorted = Float64Array.from(delays).sort();
  const title = `${count(watchers)} ${watchers === 1 ? "watcher" : "watchers"} of ${label}`;
  return {
    [`${title}: events/s`]: count(expected / tookSeconds),
    [`${title}: p50 ms`]: fixed(percentile(sorted, 0.5), 1),
    [`${title}: p99 ms`]: fixed(percentile(sorted, 0.99), 1),
  };
}
