/**
 * Kills members in turn while a watcher must receive every revision exactly once, in order.
 *
 * @module
 */

import { setTimeout } from "node:timers/promises";
import { EtcdClient, EtcdError, type EtcdWatch } from "../../../../src/server/etcd/mod.ts";
import { TortureCluster } from "../cluster.ts";
import { untilAllServe } from "../convergence.ts";

/** Number of writes in flight. */
const WRITERS = 256;

const PREFIX = "watched/";
const LAST = `${PREFIX}last`;
const SERVING_TIMEOUT_MS = 300_000;

/** Options for {@linkcode watchThroughKills}. */
export interface WatchRun {
  /** Directory for the members' data and logs. */
  readonly directory: string;
  /** Minimum acknowledged puts. The run also continues until every member has been killed. */
  readonly puts: number;
  /** Time between full recovery and the next kill. */
  readonly calmMs: number;
  readonly log: (text: string) => void;
}

/** Runs the workload and returns the number of observed revisions and kills. */
export async function watchThroughKills(
  { directory, puts, calmMs, log }: WatchRun,
): Promise<{ revisions: number; kills: number }> {
  const cluster = await TortureCluster.start(directory, 3, false);
  const { endpoints } = cluster;
  const client = new EtcdClient({ endpoints, timeoutMs: 10_000 });
  const watcher = new EtcdClient({ endpoints, timeoutMs: SERVING_TIMEOUT_MS });
  const check = () => cluster.check();
  const serving = { endpoints, timeoutMs: SERVING_TIMEOUT_MS, check };
  let isOver = false;
  try {
    await untilAllServe(serving);
    let [acknowledged, kills] = [0, 0];
    // The first revision of an empty store is 1.
    const watch = watcher.watch(PREFIX, { prefix: true, startRevision: 2 });
    await watch.created;
    const checking = checkEvents(watch);
    // Avoid an unhandled rejection. The error is thrown when the promise is awaited below.
    checking.catch(() => isOver = true);
    const writing = Promise.all(Array.from({ length: WRITERS }, async (_, writer) => {
      while (!isOver) {
        if (await tryPut(client, `${PREFIX}${writer}`)) acknowledged++;
      }
    }));
    const { ids } = cluster;
    while (!isOver && (acknowledged < puts || kills < ids.length)) {
      const id = ids[kills++ % ids.length];
      await cluster.kill(id);
      await cluster.startNode(id);
      await untilAllServe(serving);
      log(`${acknowledged} puts acknowledged, ${kills} kills`);
      await setTimeout(calmMs);
    }
    isOver = true;
    await writing;
    while (!await tryPut(client, LAST));
    return { revisions: await checking, kills };
  } finally {
    isOver = true;
    watcher.close();
    client.close();
    await cluster.close();
  }
}

/** Returns whether the put was acknowledged. An unacknowledged put may still take effect. */
async function tryPut(client: EtcdClient, key: string): Promise<boolean> {
  try {
    await client.put(key, "");
    return true;
  } catch (error) {
    if (error instanceof EtcdError) return false;
    throw error;
  }
}

/** Reads events up to the final put and checks that their revisions are consecutive. */
async function checkEvents(watch: EtcdWatch): Promise<number> {
  const decoder = new TextDecoder();
  let revision = 1;
  for await (const { kv } of watch) {
    if (kv.modRevision !== revision + 1) {
      throw new Error(`the watcher received revision ${kv.modRevision} after ${revision}`);
    }
    revision++;
    if (decoder.decode(kv.key) === LAST) return revision - 1;
  }
  throw new Error(`the watch has ended after revision ${revision}`);
}
