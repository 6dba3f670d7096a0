/** A node's reactions to the state of its links. */

import assert from "node:assert/strict";
import { test } from "node:test";
import { laneOf, type LinkStatus } from "../../../src/transport/mod.ts";
import { command, type ListMachine } from "../../harness/list_machine.ts";
import { ManualCluster } from "../../harness/manual_cluster.ts";
import { withResource } from "../../harness/with_resource.ts";
import { SessionListMachine } from "../sessions/machine.ts";

async function withLeader(body: (cluster: ManualCluster, leader: number) => Promise<void>) {
  const cluster = await ManualCluster.open({
    machine: (state) => new SessionListMachine(state) as unknown as ListMachine,
  });
  await withResource(cluster, async () => body(cluster, await cluster.leader()));
}

/** Keeps a node's entries from arriving. By default, its links report slow progress. */
function block(
  cluster: ManualCluster,
  nodeId: number,
  changes: (now: number) => Partial<LinkStatus> = () => ({}),
) {
  cluster.network.setDeliveryPolicy(({ fromNodeId, item }) =>
    fromNodeId === nodeId && laneOf(item) === "bulk" ? [] : [0]
  );
  cluster.linkStatus = (from) =>
    from !== nodeId ? undefined : {
      isConnected: true,
      isFull: true,
      roundTripMs: 80,
      queuedBytes: 1_000_000,
      deliveredBytes: cluster.clock.now(),
      disconnects: 0,
      ...changes(cluster.clock.now()),
    };
  cluster.batches = [];
}

function sent(cluster: ManualCluster, type: string): number {
  return cluster.batches.flatMap(({ batch }) => batch).filter((it) => it.message.type === type)
    .length;
}

const LINKS: [string, boolean, (now: number) => Partial<LinkStatus>][] = [
  ["are slow", true, () => ({})],
  [
    "have delivered everything, as to slow disks",
    true,
    () => ({ queuedBytes: 0, deliveredBytes: 0 }),
  ],
  ["deliver nothing", false, () => ({ deliveredBytes: 0 })],
  ["do not connect", false, () => ({ isConnected: false, queuedBytes: 0, deliveredBytes: 0 })],
  ["keep being reset within an entry", false, (now) => ({ disconnects: Math.floor(now / 500) })],
];

for (const [name, stays, changes] of LINKS) {
  test(`a leader whose links ${name} ${stays ? "stays" : "is replaced"}`, () =>
    withLeader(async (cluster, leader) => {
      block(cluster, leader, changes);
      cluster.node(leader).propose(command("a")).catch(() => {});
      await cluster.ticks(40);
      assert.equal(await cluster.leader() === leader, stays);
    }));
}

test("heartbeat responses do not repeat an append that is still on the link", () =>
  withLeader(async (cluster, leader) => {
    block(cluster, leader);
    cluster.node(leader).propose(command("a")).catch(() => {});
    await cluster.ticks(20);
    assert.ok(sent(cluster, "append") <= 4, `${sent(cluster, "append")} appends`);
  }));

test("a session does not send a command into a full link again", () =>
  withLeader(async (cluster, leader) => {
    const [follower] = cluster.others(leader);
    const session = await cluster.complete(cluster.node(follower).openSession());
    block(cluster, follower);
    const write = session.propose(command("a"), { timeoutMs: 5_000 });
    await assert.rejects(cluster.complete(write), { code: "TIMED_OUT" });
    assert.equal(sent(cluster, "propose"), 1);
  }));

test("writes wait behind one that timed out on a full link, until it is applied", () =>
  withLeader(async (cluster, leader) => {
    block(cluster, leader, () => ({ queuedBytes: 0 }));
    const write = () =>
      cluster.complete(cluster.node(leader).propose(command("a"), { timeoutMs: 800 }));
    await assert.rejects(write(), { code: "TIMED_OUT", mayHaveTakenEffect: true });
    await assert.rejects(write(), { code: "TIMED_OUT", mayHaveTakenEffect: false });
    cluster.network.setDeliveryPolicy(() => [0]);
    await write();
  }));

test("delayed messages are not reported as clock skew", () =>
  withLeader(async (cluster, leader) => {
    cluster.linkStatus = () => ({
      isConnected: true,
      isFull: false,
      roundTripMs: 2 * cluster.delayMs,
      queuedBytes: 0,
      deliveredBytes: 0,
      disconnects: 0,
    });
    // The delay grows gradually, as a queue does, so that no gap causes an election.
    for (; cluster.delayMs < 3_000; cluster.delayMs += 100) await cluster.ticks(1);
    await cluster.ticks(70);
    const { role, problem } = cluster.node(leader).status();
    assert.deepEqual([role, problem], ["leader", undefined]);
  }));
