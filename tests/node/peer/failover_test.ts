/** Failover after the transport has found the leader's node gone, on a manual clock. */

import assert from "node:assert/strict";
import { test } from "node:test";
import { ELECTIONS_MAX } from "../../../src/node/context/resolved_options.ts";
import { ManualCluster, settle } from "../../harness/manual_cluster.ts";
import { withResource } from "../../harness/with_resource.ts";
import { command } from "../../harness/list_machine.ts";

/** Time between the campaigns of two voters. */
const TURN_MS = 20;

async function elapse(cluster: ManualCluster, ms: number): Promise<void> {
  await settle();
  for (let elapsed = 0; elapsed < ms; elapsed += 5) {
    cluster.clock.advance(5);
    await settle();
  }
}

/** Asserts that the nodes agree on a leader among them in `term`. */
function assertLeader(cluster: ManualCluster, among: number[], term: number, regionId = 1): void {
  const seen = among.map((id) => cluster.node(id).status(regionId));
  const { leaderNodeId } = seen[0];
  assert.ok(among.includes(leaderNodeId), `the leader is ${leaderNodeId}`);
  for (const it of seen) assert.deepEqual([it.leaderNodeId, it.term], [leaderNodeId, term]);
}

/** Runs `body` on a cluster whose followers have just heard from their leader. */
async function withLeader(
  nodes: number,
  body: (
    cluster: ManualCluster,
    leader: number,
    followers: number[],
    term: number,
  ) => Promise<void>,
): Promise<void> {
  await withResource(await ManualCluster.open({ nodes }), async (cluster) => {
    const leader = await cluster.leader();
    await cluster.ticks(2);
    await body(cluster, leader, cluster.others(leader), cluster.node(leader).status().term);
  });
}

for (const nodes of [3, 5]) {
  test(`calls in flight finish on the new leader of ${nodes} members without a tick`, () =>
    withLeader(nodes, async (cluster, leader, followers, term) => {
      const node = cluster.node(followers[0]);
      const done: string[] = [];
      cluster.isolate(leader);
      void node.propose(command("lost")).then(() => done.push("lost"));
      void node.read().then(() => done.push("read"));
      await settle();
      await cluster.crash(leader);
      void node.propose(command("unsent")).then(() => done.push("unsent"));
      await settle();
      cluster.reportGone(leader, followers);
      await elapse(cluster, TURN_MS);
      assertLeader(cluster, followers, term + 1);
      assert.deepEqual(done.sort(), ["lost", "read", "unsent"]);
      assert.deepEqual([...cluster.machine(followers[0]).texts].sort(), ["lost", "unsent"]);
    }));

  test(`a minority of ${nodes} members that finds the leader gone does not depose it`, () =>
    withLeader(nodes, async (cluster, leader, followers, term) => {
      const rejected = followers.slice(0, nodes >> 1);
      cluster.network.partition([leader], rejected);
      cluster.reportGone(leader, rejected);
      await elapse(cluster, 5 * TURN_MS);
      await cluster.ticks(25);
      cluster.network.heal();
      await cluster.ticks(2);
      assertLeader(cluster, [leader, ...followers], term);
    }));
}

for (const at of [0, 1]) {
  test(`the other follower wins in its turn if follower ${at} lags`, () =>
    withLeader(3, async (cluster, leader, followers, term) => {
      cluster.network.cut(leader, followers[at]);
      await cluster.complete(cluster.node(leader).propose(command("a")));
      await cluster.crash(leader);
      cluster.reportGone(leader, followers);
      await elapse(cluster, TURN_MS);
      assertLeader(cluster, followers, term + 1);
      assert.equal(cluster.node(followers[1 - at]).status().role, "leader");
    }));

  test(`follower ${at} repeats its pre-vote until the lagging one has noticed too`, () =>
    withLeader(3, async (cluster, leader, followers, term) => {
      const [early, late] = [followers[at], followers[1 - at]];
      cluster.network.cut(leader, late);
      await cluster.complete(cluster.node(leader).propose(command("a")));
      await cluster.crash(leader);
      cluster.reportGone(leader, [early]);
      await elapse(cluster, 1.5 * TURN_MS);
      cluster.reportGone(leader, [late]);
      await elapse(cluster, 2 * TURN_MS);
      assertLeader(cluster, followers, term + 1);
    }));
}

test("pre-votes that cross on a slow network do not split the vote", () =>
  withLeader(3, async (cluster, leader, followers, term) => {
    await cluster.crash(leader);
    cluster.delayMs = 50;
    cluster.reportGone(leader, followers);
    await elapse(cluster, 6 * cluster.delayMs);
    assertLeader(cluster, followers, term + 1);
  }));

test("a leader that was replaced while it runs confirms no read, and its term is fenced", () =>
  withLeader(3, async (cluster, leader, followers, term) => {
    const terms: number[] = [];
    for (const node of cluster.nodes.values()) node.whileLeader(({ term }) => terms.push(term));
    cluster.isolate(leader);
    cluster.reportGone(leader, followers);
    await elapse(cluster, TURN_MS);
    assert.equal(cluster.node(leader).status().role, "leader");
    assert.deepEqual(terms, [term, term + 1]);
    const read = cluster.node(leader).read({ timeoutMs: 300 });
    await assert.rejects(cluster.complete(read), { code: "TIMED_OUT" });
  }));

test("quiesced regions fail over within their election slots, and those with callers at once", async () => {
  const regionIds = Array.from({ length: ELECTIONS_MAX + 20 }, (_, at) => at + 1);
  await withResource(await ManualCluster.open({ regionIds }), async (cluster) => {
    const statuses = (id: number) => regionIds.map((regionId) => cluster.node(id).status(regionId));
    for (const regionId of regionIds) await cluster.leader(undefined, regionId);
    await cluster.complete(
      Promise.all(regionIds.map((regionId) => cluster.node(1).transferLeader(1, { regionId }))),
    );
    await cluster.until(
      "all quiesce",
      () => [1, 2, 3].flatMap(statuses).every((it) => it.isQuiesced),
    );
    const elected = () => statuses(2).filter(({ leaderNodeId }) => leaderNodeId > 1);
    await cluster.crash(1);
    cluster.reportGone(1, [2, 3]);
    await elapse(cluster, TURN_MS);
    assert.equal(elected().length, ELECTIONS_MAX);
    assert.equal(elected().filter(({ role }) => role === "leader").length, ELECTIONS_MAX / 2);
    let isWritten = false;
    const regionId = regionIds.length;
    void cluster.node(2).propose(command("a"), { regionId }).then(() => isWritten = true);
    await elapse(cluster, TURN_MS);
    assert.ok(isWritten);
    assert.equal(elected().length, ELECTIONS_MAX + 1);
    await cluster.until("all have a leader", () => elected().length === regionIds.length);
  });
});
