/**
 * A watcher while members are killed, one after the other: it must see every revision once, in order.
 *
 * @module
 */

import { setTimeout } from "node:timers/promises";
import { EtcdClient, EtcdError, type EtcdWatch } from "../../../../src/etcd/mod.ts";
import { TortureCluster } from "../cluster.ts";
import { untilAllServe } from "../convergence.ts";

/** Writes under way at a time. */
const WRITERS = 256;

const PREFIX = "watched/";
const LAST = `${PREFIX}last`;
const SERVING_DEADLINE_MS = 300_000;

/** What is to be seen, and how far it has come. */
export interface WatchRun {
  /** Holds the data and logs of the members. */
  readonly folder: string;
  /** How many puts are answered at least; it goes on until every member was killed. */
  readonly puts: number;
  /** For how long all members serve between two kills, in milliseconds. */
  readonly calmMs: number;
  readonly log: (text: string) => void;
}

/** Runs it. @returns how many revisions were seen, and through how many kills */
export async function watchThroughKills(
  { folder, puts, calmMs, log }: WatchRun,
): Promise<{ revisions: number; kills: number }> {
  const cluster = await TortureCluster.start(folder, 3, false);
  const { endpoints } = cluster;
  const client = new EtcdClient({ endpoints, deadlineMs: 10_000 });
  const watcher = new EtcdClient({ endpoints, deadlineMs: SERVING_DEADLINE_MS });
  const check = () => cluster.check();
  const serving = { endpoints, deadlineMs: SERVING_DEADLINE_MS, check };
  let isOver = false;
  try {
    await untilAllServe(serving);
    let [answered, kills] = [0, 0];
    // The first revision of an empty store is 1.
    const watch = watcher.watch(PREFIX, { prefix: true, startRevision: 2 });
    await watch.created;
    const seeing = seeAll(watch);
    // What it throws is told at the end; until then it would count as unhandled.
    seeing.catch(() => isOver = true);
    const writing = Promise.all(Array.from({ length: WRITERS }, async (_, writer) => {
      while (!isOver) {
        if (await isPut(client, `${PREFIX}${writer}`)) answered++;
      }
    }));
    const { ids } = cluster;
    while (!isOver && (answered < puts || kills < ids.length)) {
      const id = ids[kills++ % ids.length];
      await cluster.kill(id);
      await cluster.startNode(id);
      await untilAllServe(serving);
      log(`${answered} puts were answered, through ${kills} kills`);
      await setTimeout(calmMs);
    }
    isOver = true;
    await writing;
    while (!await isPut(client, LAST));
    return { revisions: await seeing, kills };
  } finally {
    isOver = true;
    watcher.close();
    client.close();
    await cluster.close();
  }
}

/** Whether a put was answered; without an answer it may have taken effect. */
async function isPut(client: EtcdClient, key: string): Promise<boolean> {
  try {
    await client.put(key, "");
    return true;
  } catch (error) {
    if (error instanceof EtcdError) return false;
    throw error;
  }
}

/** Reads up to the last put. Each of the others is a revision of its own. */
async function seeAll(watch: EtcdWatch): Promise<number> {
  const decoder = new TextDecoder();
  let revision = 1;
  for await (const { kv } of watch) {
    if (kv.modRevision !== revision + 1) {
      throw new Error(`after revision ${revision} the watcher was told of ${kv.modRevision}`);
    }
    revision++;
    if (decoder.decode(kv.key) === LAST) return revision - 1;
  }
  throw new Error(`the watch has ended after revision ${revision}`);
}
