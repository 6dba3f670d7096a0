/** A member whose heap is limited to 256 MiB. */

import assert from "node:assert/strict";
import { Buffer } from "node:buffer";
import { join } from "node:path";
import process from "node:process";
import { PROJECT_ROOT } from "../../scripts/project_files.ts";
import { EtcdClient } from "../../src/server/etcd/mod.ts";
import { putRequest, rangeRequest } from "../../src/server/kv/mod.ts";
import { TestProcess } from "../harness/process.ts";
import { allocateMembers, flaredbArguments, ProcessCluster } from "../harness/process_cluster.ts";
import { fullTest } from "../harness/tiers.ts";
import { withDirectory } from "../harness/temporary_directory.ts";

const KEYS = 300_000;
const KEYS_PER_TXN = 125;
const RANGE = { key: Buffer.from("k"), rangeEnd: Buffer.from("l") };

const HEAP_FLAG = "--max-old-space-size=256";
/** Bun has no heap limit, so there the member runs with its full budgets. */
const HAS_HEAP_LIMIT = process.versions.bun === undefined;
const RUNTIME_FLAGS = process.versions.deno !== undefined
  ? ["run", "-A", `--v8-flags=${HEAP_FLAG}`]
  : HAS_HEAP_LIMIT
  ? [HEAP_FLAG]
  : [];

function withSmallMember(
  action: (client: EtcdClient, url: string, cluster: ProcessCluster) => Promise<void>,
): Promise<void> {
  return withDirectory(async (directory) => {
    const members = await allocateMembers(directory, 1);
    const main = [...RUNTIME_FLAGS, join(PROJECT_ROOT, "src/server/cli/main.ts")];
    const cluster = new ProcessCluster(members, (member) =>
      new TestProcess(process.execPath, [
        ...main,
        ...flaredbArguments(member, members),
      ]));
    const client = new EtcdClient({ endpoints: cluster.endpoints, timeoutMs: 300_000 });
    try {
      await cluster.leader();
      await action(client, `http://${members[0].client}`, cluster);
      cluster.checkRunning();
    } finally {
      client.close();
      await cluster.killAll();
    }
  });
}

fullTest(
  "a member with a 256 MiB heap serves a watched deletion of 300,000 keys",
  () =>
    withSmallMember(async (client, url, cluster) => {
      const metrics = await (await fetch(`${url}/metrics`)).text();
      const budget = Number(/limit_bytes\{budget="responses"\} (\d+)/.exec(metrics)![1]);
      if (HAS_HEAP_LIMIT) assert.ok(budget <= 2 ** 24);
      for (let first = 0; first < KEYS; first += KEYS_PER_TXN) {
        const success = Array.from({ length: KEYS_PER_TXN }, (_, i) => ({
          kind: "put" as const,
          request: putRequest({
            key: Buffer.from(`k${1e6 + first + i}`),
            value: Buffer.alloc(20),
          }),
        }));
        await client.txn({ compare: [], success, failure: [] });
      }
      assert.equal((await client.range(rangeRequest(RANGE))).kvs.length, KEYS);
      const watch = client.watch("k", { prefix: true, prevKv: true });
      await watch.created;
      // On a slow machine the call times out, but the deletion is still applied.
      await client.delete("k", { prefix: true }).catch(() => cluster.checkRunning());
      let count = 0;
      for await (const { kv, prevKv } of watch) {
        assert.equal(`${Buffer.from(kv.key)} ${prevKv?.value.length}`, `k${1e6 + count} 20`);
        if (++count === KEYS) break;
      }
      assert.equal(count, KEYS);
    }),
);

fullTest(
  "idle JSON watchers do not keep their last event in a 256 MiB heap",
  () =>
    withSmallMember(async (client, url) => {
      const done = new AbortController();
      try {
        for (let i = 0; i < 200; i++) {
          const { body } = await fetch(`${url}/v3/watch`, {
            method: "POST",
            body: JSON.stringify({ create_request: { key: btoa("k"), start_revision: 2 } }),
            signal: done.signal,
          });
          if (i === 0) await client.put("k", Buffer.alloc(1_400_000));
          const reader = body!.getReader();
          for (let bytes = 0; bytes < 1_400_000 * 4 / 3;) {
            bytes += (await reader.read()).value!.length;
          }
        }
      } finally {
        done.abort();
      }
    }),
);
