/** Failover of embedded nodes over gRPC. */

import assert from "node:assert/strict";
import { elect, LONG, NO_ELECTION_TIMEOUT } from "./support.ts";
import { withLoopbackCluster } from "../../harness/loopback_cluster.ts";
import { integrationTest } from "../../harness/tiers.ts";

integrationTest(
  "a leader that ends is replaced without an election timeout",
  () =>
    withLoopbackCluster({ initial: [1, 2, 3] }, async ({ start }) => {
      const nodes = await Promise.all([1, 2, 3].map((id) => start(id, NO_ELECTION_TIMEOUT)));
      const [leader, follower] = nodes;
      await elect(leader, nodes.slice(1));
      const { term } = await follower.propose(new Uint8Array(1), LONG);
      await Promise.all(nodes.map((node) => node.read(LONG)));
      await leader.stop({ handoverMs: 0 });
      assert.ok((await follower.propose(new Uint8Array(1), LONG)).term > term);
    }),
);
