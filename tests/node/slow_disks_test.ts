/** Slow disks mean slow writes. Leadership moves only to members that are faster. */

import assert from "node:assert/strict";
import { test } from "node:test";
import { ManualCluster } from "../harness/manual_cluster.ts";
import { withResource } from "../harness/with_resource.ts";
import { Gate, gated } from "./support/gated_storage.ts";
import { command } from "../harness/list_machine.ts";

const PATIENT = { timeoutMs: 60_000 };

/** Runs a test in which the first, second and third sync time apply to the leader and its followers. */
function withSyncTimes(
  syncMs: readonly number[],
  body: (cluster: ManualCluster, leader: number, term: number) => Promise<void>,
): () => Promise<void> {
  return async () => {
    const gates = [1, 2, 3].map(() => new Gate());
    const cluster = await ManualCluster.open({
      storage: (storage, nodeId) => gated(storage, gates[nodeId - 1]),
    });
    await withResource(cluster, async () => {
      const leader = await cluster.leader();
      await cluster.ticks(3);
      for (const [at, nodeId] of [leader, ...cluster.others(leader)].entries()) {
        if (syncMs[at] === 0) continue;
        // Writes complete in order, each after the sync time.
        gates[nodeId - 1].pass = () => new Promise((done) => cluster.clock.after(syncMs[at], done));
      }
      try {
        await body(cluster, leader, cluster.node(leader).status().term);
      } finally {
        await cluster.complete(cluster[Symbol.asyncDispose]());
      }
    });
  };
}

for (const syncMs of [[1_300, 1_300, 1_300], [2_600, 1_300, 1_300], [3_000, 0, 3_000]]) {
  test(
    `syncs of ${syncMs.join(", ")} ms cause no election`,
    withSyncTimes(syncMs, async (cluster, leader, term) => {
      for (const node of cluster.nodes.values()) {
        await cluster.complete(node.propose(command("a"), PATIENT));
      }
      assert.ok(cluster.node(leader).status().counters.diskStalls > 0);
      for (const node of cluster.nodes.values()) assert.equal(node.status().term, term);
    }),
  );
}

test(
  "a leader hands over to slow followers once its own write has taken much longer",
  withSyncTimes([15_000, 1_300, 1_300], async (cluster, leader) => {
    cluster.node(leader).propose(command("a"), PATIENT).catch(() => {});
    await cluster.ticks(40);
    assert.equal(cluster.node(leader).status().role, "leader");
    await cluster.ticks(60);
    assert.ok(cluster.others(leader).some((id) => cluster.node(id).status().role === "leader"));
  }),
);

for (const syncMs of [[0, 3_000, 3_000], [0, 0, 3_000]]) {
  test(
    `an election succeeds with syncs of ${syncMs[1]} and ${syncMs[2]} ms`,
    withSyncTimes(syncMs, async (cluster, leader, term) => {
      await cluster.crash(leader);
      const terms = cluster.node(await cluster.leader()).status().term - term;
      assert.ok(terms <= 4, `the election took ${terms} terms`);
    }),
  );
}

test("many elections that a failing disk aborted do not delay the next one for long", async () => {
  const electionTick = 3;
  const gates = [1, 2, 3].map(() => new Gate());
  const opened = ManualCluster.open({
    node: { electionTick },
    storage: (storage, nodeId) => gated(storage, gates[nodeId - 1]),
  });
  await withResource(await opened, async (cluster) => {
    const leader = await cluster.leader();
    const [survivor, failing] = cluster.others(leader);
    // Only the survivor can win, because the other log is shorter.
    await cluster.crash(failing);
    await cluster.complete(cluster.node(survivor).propose(command("a")));
    await cluster.crash(leader);
    // The failing node never campaigns. It grants each pre-vote, and stops when it writes its vote.
    gates[failing - 1].failure = new Error("the disk is full");
    for (let restart = 0; restart < 25; restart++) {
      const { stopped } = await cluster.start(failing, { electionTick: 1_000 });
      await cluster.complete(stopped);
    }
    gates[failing - 1].failure = undefined;
    await cluster.start(failing);
    const startMs = cluster.clock.now();
    await cluster.leader();
    const timeouts = (cluster.clock.now() - startMs) / (100 * electionTick);
    assert.ok(timeouts <= 20, `the election took ${timeouts} election timeouts`);
  });
});
