/**
 * Tests a cluster with one node each on Deno, Node and Bun, killing and restarting each in turn.
 */
import assert from "node:assert/strict";
import { Buffer } from "node:buffer";
import { join } from "node:path";
import { PROJECT_ROOT } from "../../scripts/project_files.ts";
import { findRuntime, runArguments, type Runtime, RUNTIMES } from "../../scripts/npm/runtimes.ts";
import type { EtcdClient } from "../../src/server/etcd/mod.ts";
import { fullTest } from "../harness/tiers.ts";
import { withSandbox } from "./support.ts";
import {
  allocateMembers,
  FAST_TIMING,
  flaredbArguments,
  ProcessCluster,
  withClient,
} from "../harness/process_cluster.ts";

const LONG = { timeout: 300_000 };
const CLIENT = { timeoutMs: 30_000 };
const WRITES = 20;
const MIX: readonly Runtime[] = [RUNTIMES.deno, RUNTIMES.node24, RUNTIMES.bun];
const MAIN = join(PROJECT_ROOT, "src/server/cli/main.ts");

/** Returns the runtime executables in node ID order, or the reason to skip the test. */
function findPrograms(): { programs: string[] } | { why: string } {
  const found = MIX.map((runtime) => findRuntime(runtime));
  const missing = found.flatMap((item) => "missing" in item ? [item.missing] : []);
  if (missing.length > 0) return { why: `runtimes not available: ${missing.join(", ")}` };
  return { programs: found.flatMap((item) => "path" in item ? [item.path] : []) };
}

/** Writes `WRITES` new keys, rotating through the running members, and appends them to `keys`. */
async function write({ endpoints }: ProcessCluster, keys: string[]): Promise<void> {
  for (let count = 0; count < WRITES; count++) {
    const key = `key-${keys.length}`;
    const endpoint = endpoints[count % endpoints.length];
    await withClient([endpoint], (client) => client.put(key, `value of ${key}`), CLIENT);
    keys.push(key);
  }
}

/** Asserts that a linearizable read on each running member returns every written key. */
async function assertComplete(cluster: ProcessCluster, keys: readonly string[]): Promise<void> {
  const read = (client: EtcdClient) => client.get("key-", { prefix: true });
  for (const { id, client } of cluster.running.values()) {
    const { kvs } = await withClient([client], read, CLIENT);
    const found = new Map(kvs.map(({ key, value }) => [text(key), text(value)]));
    assert.equal(found.size, keys.length, `node ${id}, on ${MIX[id - 1].name}`);
    for (const [key, value] of found) assert.equal(value, `value of ${key}`);
  }
}

const text = (bytes: Uint8Array) => Buffer.from(bytes).toString("utf8");
const found = findPrograms();

fullTest("nodes on Deno, Node and Bun replicate, fail over and restart as one cluster", {
  ...LONG,
  skip: "why" in found ? found.why : false,
}, () =>
  withSandbox(async (sandbox) => {
    const { programs } = found as { programs: string[] };
    const members = await allocateMembers(sandbox.directory, MIX.length);
    const cluster = new ProcessCluster(members, (member) =>
      sandbox.spawn(programs[member.id - 1], [
        ...runArguments(MIX[member.id - 1].name, MAIN),
        ...flaredbArguments(member, members),
        ...FAST_TIMING,
      ]));
    const keys: string[] = [];
    await cluster.leader();
    await write(cluster, keys);
    await assertComplete(cluster, keys);
    // Kill the leader first, so that leadership moves, then restart each remaining runtime.
    const first = await cluster.leader();
    for (const id of [first, ...[1, 2, 3].filter((item) => item !== first)]) {
      await cluster.kill(id);
      assert.notEqual(await cluster.leader(), id);
      await write(cluster, keys);
      cluster.run(members[id - 1]);
      await cluster.leader();
      await write(cluster, keys);
      await assertComplete(cluster, keys);
    }
  }));
