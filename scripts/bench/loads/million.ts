/**
 * A million keys, each written once, so that the log has a million entries: the memory of a member then,
 * and how long a member takes to catch up with them, and to start with them.
 *
 * @module
 */

import { Buffer } from "node:buffer";
import { setTimeout } from "node:timers/promises";
import { EtcdClient } from "../../../src/etcd/client/mod.ts";
import { Cluster, type System } from "../cluster/cluster.ts";
import { Http2Connection } from "../cluster/http2_connection.ts";
import { PUT_PATH } from "../cluster/load.ts";
import { residentMib } from "../cluster/measurements.ts";
import { putRequest } from "../cluster/workload.ts";
import { count, fixed } from "../../markdown_table.ts";
import type { LoadOptions, Rows } from "./loads.ts";

const CALLS_UNDER_WAY = 256;
const POLL_MS = 20;
const DEADLINE_MS = 600_000;

/** Small, so that a million entries stay below the bytes at which the log is compacted. */
const VALUE = Buffer.alloc(24, "value ");

/** Fills a cluster while a member is down, which then catches up and is started anew. */
export async function million(system: System, { directory, keys }: LoadOptions): Promise<Rows> {
  const cluster = await Cluster.start(system, directory, system.keepLog);
  try {
    const endpoint = cluster.endpoints[2];
    const member = cluster.member(endpoint);
    await member.stop();
    const begun = performance.now();
    await fill(cluster.endpoints.slice(0, 2), keys);
    const perSecond = keys / (performance.now() - begun) * 1000;
    const memory = cluster.endpoints.slice(0, 2).map((one) => residentMib(cluster.member(one).pid));
    const written = await appliedIndex(cluster.endpoints[0]);
    member.start();
    const caughtUp = await secondsUntil(
      cluster,
      async () => await appliedIndex(endpoint) >= written,
    );
    await member.stop();
    member.start();
    const restarted = await secondsUntil(cluster, () => readsLastKey(endpoint, keys));
    const all = count(keys);
    return {
      [`${all} keys are written: puts a second`]: count(perSecond),
      [`${all} keys: memory of leader and follower, MiB`]: memory.map(count).join(" and "),
      [`${all} entries: a follower catches up, s`]: fixed(caughtUp, 1),
      [`${all} entries: a member restarts, s`]: fixed(restarted, 1),
    };
  } finally {
    await cluster.stop();
  }
}

function nameOf(key: number): string {
  return `load/${String(key).padStart(7, "0")}`;
}

async function fill(endpoints: readonly string[], keys: number): Promise<void> {
  const connections = await Promise.all(endpoints.map((one) => Http2Connection.connect(one)));
  let [next, answered] = [0, 0];
  await new Promise<void>((resolve, reject) => {
    const put = (connection: Http2Connection): void => {
      if (next === keys) return;
      const request = putRequest(Buffer.from(nameOf(next++)), VALUE);
      connection.call(PUT_PATH, request, (response, failure) => {
        if (response === undefined) return reject(new Error(`a put failed: ${failure}`));
        if (++answered === keys) resolve();
        put(connection);
      });
    };
    for (let call = 0; call < CALLS_UNDER_WAY; call++) put(connections[call % connections.length]);
    for (const connection of connections) connection.flush();
  });
  for (const connection of connections) connection.close();
}

async function secondsUntil(cluster: Cluster, isSo: () => Promise<boolean>): Promise<number> {
  const begun = performance.now();
  while (!await isSo().catch(() => false)) {
    cluster.checkRunning();
    if (performance.now() > begun + DEADLINE_MS) throw new Error("a member does not get ready");
    await setTimeout(POLL_MS);
  }
  return (performance.now() - begun) / 1000;
}

function appliedIndex(endpoint: string): Promise<number> {
  return ask(endpoint, async (client) => (await client.status({ endpoint })).raftAppliedIndex);
}

function readsLastKey(endpoint: string, keys: number): Promise<boolean> {
  return ask(endpoint, async (client) => (await client.get(nameOf(keys - 1))).kvs.length === 1);
}

async function ask<T>(endpoint: string, work: (client: EtcdClient) => Promise<T>): Promise<T> {
  const client = new EtcdClient({ endpoints: [endpoint], deadlineMs: 2_000 });
  try {
    return await work(client);
  } finally {
    client.close();
  }
}
