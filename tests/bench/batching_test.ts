/** Tests that concurrent clients of a real cluster share messages, transactions and read rounds. */
import assert from "node:assert/strict";
import { tmpdir } from "node:os";
import { join } from "node:path";
import process from "node:process";
import { flaredbSystem, startCluster } from "../../scripts/bench/cluster/cluster.ts";
import { currentRuntime } from "../../scripts/npm/runtimes.ts";
import { PROJECT_ROOT } from "../../scripts/project_files.ts";
import { EtcdClient } from "../../src/server/etcd/mod.ts";
import { fullTest } from "../harness/tiers.ts";

const MAIN = join(PROJECT_ROOT, "src/server/cli/main.ts");
const CALLERS = 64;
const CALLS_PER_CALLER = 30;

/**
 * Runs the callers, spread over the clients. Returns a function that asserts a lower bound on the
 * ratio of two counters' increments over all members.
 */
async function load(
  clients: readonly EtcdClient[],
  call: (client: EtcdClient, key: string) => Promise<unknown>,
) {
  const sample = () => Promise.all(clients.map((client) => client.counters()));
  const before = await sample();
  await Promise.all(Array.from({ length: CALLERS }, async (_, caller) => {
    for (let at = 0; at < CALLS_PER_CALLER; at++) {
      await call(clients[caller % clients.length], `${caller}/${at}`);
    }
  }));
  const after = await sample();
  const increment = (name: string) =>
    after.reduce((total, counters, at) => total + counters[name] - before[at][name], 0);
  return (items: string, batches: string, min: number): void => {
    const ratio = increment(items) / increment(batches);
    assert.ok(ratio > min, `${items} per ${batches}: ${ratio}`);
  };
}

fullTest(
  "64 clients cause batching of proposals, transactions, frames and reads, and all values verify",
  { timeout: 300_000 },
  async () => {
    const { name } = currentRuntime();
    const system = flaredbSystem({ name, path: process.execPath, title: name }, MAIN);
    const cluster = await startCluster(system, tmpdir());
    const clients = cluster.endpoints.map((endpoint) =>
      new EtcdClient({ endpoints: [endpoint], timeoutMs: 30_000 })
    );
    try {
      const assertPuts = await load(clients, (client, key) => client.put(key, key));
      assertPuts("peer.proposalEntries", "peer.proposalMessages", 2);
      assertPuts("storage.entries", "storage.transactions", 2);
      // A lone put takes at least four frames.
      assertPuts("peer.proposalEntries", "transport.framesSent", 1);
      const assertGets = await load(clients.toReversed(), async (client, key) => {
        assert.equal(new TextDecoder().decode((await client.get(key)).kvs[0].value), key);
      });
      // A lone read takes at least two frames.
      assertGets("peer.reads", "transport.framesSent", 2);
      assertGets("peer.reads", "peer.readRounds", 2);
    } finally {
      for (const client of clients) client.close();
      await cluster.stop();
    }
  },
);
