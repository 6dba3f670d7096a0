/** Automatic compaction, tested with a fake clock. */

import assert from "node:assert/strict";
import { Buffer } from "node:buffer";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { AutoCompaction } from "../../../../src/server/etcd/capacity/auto_compaction.ts";
import type { AutoCompactionOptions } from "../../../../src/server/etcd/api_options.ts";
import type { CheckedServerOptions } from "../../../../src/server/etcd/options.ts";
import { encodeCommand, KvStore, putRequest } from "../../../../src/server/kv/mod.ts";
import { SYSTEM_CLOCK } from "../../../../src/node/mod.ts";
import { SingleNode } from "../support.ts";

/** Writes and compacts once per simulated second. Returns the retained revision counts. */
async function keptAfter(
  autoCompaction: AutoCompactionOptions,
  seconds: number,
  prepare: (node: SingleNode, second: number) => void = () => {},
): Promise<number[]> {
  const directory = mkdtempSync(join(tmpdir(), "flaredb-auto-compaction-"));
  const store = KvStore.open({ directory });
  const node = new SingleNode(store);
  const logger = { debug() {}, info() {}, warn() {}, error() {} };
  const options = { node, store, autoCompaction, logger } as unknown as CheckedServerOptions;
  let second = 0;
  const compaction = new AutoCompaction(options, { ...SYSTEM_CLOCK, now: () => second * 1000 });
  const kept: number[] = [];
  try {
    for (; second < seconds; second++) {
      await node.propose(
        encodeCommand("put", putRequest({ key: Buffer.from("a") })),
      );
      prepare(node, second);
      await compaction.tick();
      node.failure = undefined;
      kept.push(store.revision - Math.max(1, store.compactedRevision));
    }
    return kept;
  } finally {
    store.close();
    rmSync(directory, { recursive: true, force: true });
  }
}

test("revision mode retains the configured number of revisions", async () => {
  const kept = await keptAfter({ mode: "revision", retentionRevisions: 5 }, 10);
  assert.deepEqual(kept, [1, 2, 3, 4, 5, 5, 5, 5, 5, 5]);
});

test("periodic mode retains the configured period and little more", async () => {
  const kept = await keptAfter({ mode: "periodic", retentionMs: 20_000 }, 60);
  assert.deepEqual(kept.slice(0, 20), Array.from({ length: 20 }, (_, i) => i + 1));
  for (const count of kept.slice(20)) assert.ok(count >= 20 && count <= 23, `${kept}`);
});

test("a follower does not compact, but uses its samples once it becomes leader", async () => {
  const kept = await keptAfter({ mode: "periodic", retentionMs: 10_000 }, 30, (node, second) => {
    node.leaderNodeId = second < 25 ? 1 : 2;
  });
  assert.equal(kept[24], 25);
  assert.ok(kept[25] <= 12, `${kept}`);
});

test("a failed compaction is retried", async () => {
  const kept = await keptAfter({ mode: "revision", retentionRevisions: 2 }, 6, (node, second) => {
    if (second < 4) node.failure = new Error("no quorum");
  });
  assert.deepEqual(kept, [1, 2, 3, 4, 2, 2]);
});
