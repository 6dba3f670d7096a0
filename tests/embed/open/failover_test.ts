/** Failover of embedded nodes over gRPC. */

import assert from "node:assert/strict";
import { until } from "../../harness/wait.ts";
import { LONG } from "./support.ts";
import { withLoopbackCluster } from "../../harness/loopback_cluster.ts";
import { integrationTest } from "../../harness/tiers.ts";

integrationTest(
  "a leader that ends is replaced without an election timeout",
  () =>
    withLoopbackCluster({ initial: [1, 2, 3] }, async ({ start }) => {
      // No timeout can elapse during the test.
      const nodes = await Promise.all([1, 2, 3].map((id) => start(id, { electionTick: 100_000 })));
      const [leader, follower] = nodes;
      await until(
        "the first leader",
        () => {
          if (leader.status().role !== "candidate") leader.campaign();
          return nodes.every((node) => node.status().leaderNodeId === 1);
        },
        undefined,
        100,
      );
      const { term } = await follower.propose(new Uint8Array(1), LONG);
      await Promise.all(nodes.map((node) => node.read(LONG)));
      await leader.stop({ handoverMs: 0 });
      assert.ok((await follower.propose(new Uint8Array(1), LONG)).term > term);
    }),
);
