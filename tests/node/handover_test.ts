/** Leadership transfer on graceful shutdown. */

import assert from "node:assert/strict";
import { test } from "node:test";
import { ManualCluster, settle } from "../harness/manual_cluster.ts";
import { withResource } from "../harness/with_resource.ts";
import { command } from "../harness/list_machine.ts";

const withCluster = (body: (cluster: ManualCluster) => Promise<void>): Promise<void> =>
  ManualCluster.open().then((cluster) => withResource(cluster, body));

/** Stops a node gracefully. */
async function stop(cluster: ManualCluster, nodeId: number): Promise<void> {
  await cluster.node(nodeId).stop();
  cluster.nodes.delete(nodeId);
}

test("a rolling restart takes one term per leader and no election timeout", () =>
  withCluster(async (cluster) => {
    for (let restart = 0; restart < 3; restart++) {
      const leader = await cluster.leader();
      const { term } = cluster.node(leader).status();
      const now = cluster.clock.now();
      const [first, other] = cluster.others(leader);
      await stop(cluster, leader);
      await settle();
      assert.equal(cluster.clock.now(), now, "time has passed");
      const seen = [first, other].map((id) => cluster.node(id).status());
      assert.deepEqual(seen.map((status) => status.term), [term + 1, term + 1]);
      assert.ok([first, other].includes(seen[0].leaderNodeId), `${seen[0].leaderNodeId} leads`);
      assert.equal(seen[0].leaderNodeId, seen[1].leaderNodeId);
      await cluster.start(leader);
      await cluster.complete(cluster.node(leader).propose(command(`${restart}`)));
    }
  }));

test("stopping a follower does not change the leader or term", () =>
  withCluster(async (cluster) => {
    const leader = await cluster.leader();
    const { term } = cluster.node(leader).status();
    await stop(cluster, cluster.others(leader)[0]);
    await cluster.ticks(30);
    assert.equal(cluster.node(leader).status().term, term);
    assert.equal(cluster.node(leader).status().role, "leader");
  }));

test("a stopping leader does not wait for a successor that has stopped", () =>
  withCluster(async (cluster) => {
    const leader = await cluster.leader();
    const now = cluster.clock.now();
    for (const other of cluster.others(leader)) await cluster.crash(other);
    await stop(cluster, leader);
    assert.equal(cluster.clock.now(), now, "time has passed");
  }));

test("an isolated leader stops after one election timeout", () =>
  withCluster(async (cluster) => {
    const leader = await cluster.leader();
    const now = cluster.clock.now();
    cluster.isolate(leader);
    await cluster.complete(stop(cluster, leader));
    const waitedMs = cluster.clock.now() - now;
    assert.ok(waitedMs >= 1_000 && waitedMs <= 1_200, `${waitedMs} ms`);
  }));
