/** Cancellation, resumption and leadership handover of membership calls and transfers. */

import assert from "node:assert/strict";
import { getEventListeners } from "node:events";
import { test } from "node:test";
import type { Node, RequestOptions } from "../../../src/node/mod.ts";
import { NoResponseError } from "../../../src/transport/contract.ts";
import { ManualCluster, settle } from "../../harness/manual_cluster.ts";
import { withResource } from "../../harness/with_resource.ts";
import { join } from "../support/join.ts";
import { command, ListMachine } from "../../harness/list_machine.ts";

const LONG = { timeoutMs: 30_000 };
const member = (peerId: number) => ({ peerId, address: "memory:1" });
const noEffect = (code: string) => ({ code, mayHaveTakenEffect: false });

/** Runs `body` with three voters. It receives the leader and the two followers. */
async function withVoters(body: (cluster: ManualCluster, ...nodes: Node[]) => Promise<void>) {
  await withResource(await ManualCluster.open(), async (cluster) => {
    const leader = await cluster.leader();
    await body(cluster, ...[leader, ...cluster.others(leader)].map((id) => cluster.node(id)));
  });
}

/** Returns one call of each kind, which changes `target` or adds peer 4. */
function callsOf(node: Node, target: number, options: RequestOptions): Promise<unknown>[] {
  return [
    node.remove(target, options),
    node.addLearner(member(4), options),
    node.promote(4, options),
    node.updateMember({ peerId: target, name: "a" }, options),
    node.replace(target, member(4), options),
    node.transferLeader(target, options),
  ];
}

test("calls aborted before they start have no effect, on the leader and on a follower", () =>
  withVoters(async (cluster, leader, follower, target) => {
    const { lastIndex, term } = leader.status();
    for (const node of [leader, follower]) {
      const controller = new AbortController();
      const calls = [AbortSignal.abort(), controller.signal]
        .flatMap((signal) => callsOf(node, target.nodeId, { signal }));
      controller.abort();
      await Promise.all(calls.map((call) => assert.rejects(call, noEffect("CANCELLED"))));
    }
    await cluster.ticks(3);
    assert.deepEqual([leader.status().lastIndex, leader.status().term], [lastIndex, term]);
  }));

test("calls that wait for a leader are cancelled without a tick, and are not sent later", () =>
  withVoters(async (cluster, leader, follower, target) => {
    cluster.isolate(follower.nodeId);
    await cluster.until("it has no leader", () => follower.status().leaderPeerId === 0);
    const controller = new AbortController();
    const calls = callsOf(follower, target.nodeId, { ...LONG, signal: controller.signal });
    await cluster.ticks(2);
    controller.abort();
    await Promise.all(calls.map((call) => assert.rejects(call, noEffect("CANCELLED"))));
    const { lastIndex } = leader.status();
    cluster.network.heal();
    await cluster.ticks(5);
    assert.equal(leader.status().lastIndex, lastIndex);
  }));

test("a change that is aborted after it was proposed reports an unknown outcome", async () => {
  for (const isForwarded of [false, true]) {
    await withVoters(async (cluster, leader, follower) => {
      cluster.network.setDeliveryPolicy(() => []);
      const controller = new AbortController();
      const { signal } = controller;
      const call = (isForwarded ? follower : leader).addLearner(member(4), { signal });
      await settle();
      controller.abort();
      await assert.rejects(call, { code: "CANCELLED", mayHaveTakenEffect: true });
    });
  }
});

test("finished calls leave no listener on their signal", () =>
  withVoters(async (cluster, leader, follower, target) => {
    const { signal } = new AbortController();
    for (const node of [leader, follower]) {
      const calls = callsOf(node, target.nodeId, { signal, timeoutMs: 300 });
      await cluster.complete(Promise.allSettled(calls));
    }
    await cluster.complete(follower.transferLeader(follower.nodeId, { signal }));
    assert.equal(getEventListeners(signal, "abort").length, 0);
  }));

test("replace() can be repeated after a timeout, an abort and its success", () =>
  withVoters(async (cluster, leader, follower, { nodeId: old }) => {
    const by = { ...member(5), becomesVoter: true };
    await assert.rejects(cluster.complete(leader.replace(old, by, { timeoutMs: 300 })), {
      code: "TIMED_OUT",
      mayHaveTakenEffect: true,
    });
    const controller = new AbortController();
    const aborted = follower.replace(old, by, { signal: controller.signal });
    await cluster.ticks(1);
    controller.abort();
    await assert.rejects(aborted, { code: "CANCELLED", mayHaveTakenEffect: true });
    await join(cluster, by, "repeated/5");
    await cluster.until("it is a voter", () => leader.status().voters.includes(5));
    for (const node of [leader, follower]) {
      const { voters, learners } = await cluster.complete(node.replace(old, by));
      assert.deepEqual([voters, learners], [[leader.nodeId, follower.nodeId, 5].sort(), []]);
    }
  }));

test("a learner that was added without an address can replace a voter", () =>
  withVoters(async (cluster, leader, follower, { nodeId: old }) => {
    await cluster.complete(leader.addLearner({ peerId: 4 }));
    const replaced = follower.replace(old, member(4), LONG);
    await cluster.ticks(1);
    await join(cluster, member(4), "unaddressed/4");
    const { voters } = await cluster.complete(replaced);
    assert.deepEqual(voters, [leader.nodeId, follower.nodeId, 4].sort());
  }));

test("a second replacement of a voter supersedes the first", () =>
  withVoters(async (cluster, leader, follower, { nodeId: old }) => {
    const first = assert.rejects(leader.replace(old, member(4), LONG), { code: "DROPPED" });
    await cluster.ticks(1);
    const second = follower.replace(old, member(5), LONG);
    await cluster.complete(first);
    for (const id of [4, 5]) await join(cluster, member(id), `superseded/${id}`);
    await cluster.complete(second);
    await cluster.ticks(12);
    const { voters, learners } = leader.status();
    assert.deepEqual([voters, learners], [[leader.nodeId, follower.nodeId, 5].sort(), [4]]);
  }));

test("promoting a learner that never started says so", () =>
  withVoters(async (cluster, leader) => {
    await cluster.complete(leader.addLearner(member(4)));
    await assert.rejects(leader.promote(4), /peer 4 .* has not responded/);
  }));

test("a transfer to a member that cannot lead fails quickly and does not pause writes", () =>
  withVoters(async (cluster, leader, follower, { nodeId: dead }) => {
    await cluster.complete(leader.addLearner(member(4)));
    await join(cluster, member(4), "target/4");
    const { term } = leader.status();
    for (const node of [leader, follower]) {
      await assert.rejects(node.transferLeader(4), noEffect("CANNOT_LEAD"));
      await assert.rejects(node.transferLeader(9), noEffect("UNKNOWN_PEER"));
      await assert.rejects(node.transferLeader(0), { name: "ConfigError" });
    }
    await cluster.crash(dead);
    for (const node of [leader, follower]) {
      const start = cluster.clock.now();
      const failed = assert.rejects(node.transferLeader(dead), noEffect("CANNOT_LEAD"));
      await settle();
      await Promise.all([leader.propose(command("a")), follower.propose(command("b"))]);
      await cluster.complete(failed);
      assert.ok(cluster.clock.now() - start <= 300);
    }
    assert.equal(leader.status().term, term);
  }));

test("a transfer succeeds through a leader that serves no RPC, such as raft-rs", () =>
  withVoters(async (cluster, _leader, { nodeId }, target) => {
    await cluster.crash(nodeId);
    const transport = cluster.network.transport(nodeId);
    transport.request = () => Promise.reject(new NoResponseError(1, "unimplemented", true));
    const follower = await cluster.start(nodeId, { transport });
    await cluster.complete(follower.transferLeader(target.nodeId));
    assert.equal(target.status().role, "leader");
  }));

test("writes that are forwarded during a failed transfer are applied once", () =>
  withVoters(async (cluster, leader, follower, target) => {
    cluster.network.setDeliveryPolicy(({ item }) => item.message.type === "timeout-now" ? [] : [0]);
    const failed = assert.rejects(leader.transferLeader(target.nodeId), { code: "CANNOT_LEAD" });
    await settle();
    await cluster.complete(Promise.all([follower.propose(command("a")), failed]));
    assert.deepEqual(cluster.machine(leader.nodeId).texts, ["a"]);
  }));

test("a leader hands over before it is removed or replaced", async () => {
  for (const [caller, isReplaced] of [[0, false], [1, false], [0, true], [1, true]] as const) {
    await withVoters(async (cluster, ...nodes) => {
      const [{ nodeId: old }, follower] = nodes;
      if (isReplaced) {
        await cluster.complete(follower.addLearner(member(4)));
        const joined = await join(cluster, member(4), `handover/${caller}`);
        await cluster.complete(joined.read());
      }
      const start = cluster.clock.now();
      const { voters } = await cluster.complete(
        isReplaced ? nodes[caller].replace(old, member(4)) : nodes[caller].remove(old),
      );
      assert.ok(!voters.includes(old));
      await cluster.complete(follower.propose(command("a")));
      assert.ok(cluster.clock.now() - start < 1_000, "writes waited for an election timeout");
    });
  }
});

test("the replacement of the only voter leads without an election timeout", async () => {
  await withResource(await ManualCluster.open({ nodes: 1 }), async (cluster) => {
    const joined = await join(cluster, member(2), "only/2");
    await cluster.complete(cluster.node(1).replace(1, member(2), LONG));
    await cluster.ticks(3);
    assert.equal(joined.status().role, "leader");
  });
});

test("initial members publish their client addresses without failing a caller's change", async () => {
  await withResource(await ManualCluster.open({ started: [] }), async (cluster) => {
    for (const id of [1, 2, 3]) {
      const members = cluster.members.with(id - 1, { ...member(id), clientAddress: `admin:${id}` });
      await cluster.start(id, { regions: [{ members, machine: new ListMachine() }] });
    }
    const leader = cluster.node(await cluster.leader());
    cluster.delayMs = 100;
    await cluster.ticks(1);
    await cluster.complete(leader.addLearner(member(4)));
    await cluster.ticks(10);
    for (const node of cluster.nodes.values()) {
      const addresses = node.members().map(({ clientAddress }) => clientAddress);
      assert.deepEqual(addresses, ["admin:1", "admin:2", "admin:3", undefined]);
    }
  });
});
