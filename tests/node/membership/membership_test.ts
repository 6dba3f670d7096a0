/** Adding, promoting, removing and replacing members of a running region. */

import assert from "node:assert/strict";
import { test } from "node:test";
import { PeerRequest } from "../../../src/proto/generated/raft.ts";
import { PACE_MS } from "../../../src/node/peer/send_policy.ts";
import { MembershipError } from "../../../src/node/mod.ts";
import { ManualCluster, settle } from "../../harness/manual_cluster.ts";
import { withResource } from "../../harness/with_resource.ts";
import { command, ListMachine } from "../../harness/list_machine.ts";
import { join, machines } from "../support/join.ts";

const COMPACTION = { entriesMax: 20, keepEntries: 5 };

async function open(): Promise<ManualCluster> {
  return await ManualCluster.open({
    node: { compaction: COMPACTION },
  });
}

async function write(cluster: ManualCluster, nodeId: number, count: number): Promise<void> {
  const proposals = Array.from(
    { length: count },
    (_, at) => cluster.node(nodeId).propose(command(`${at}`)),
  );
  await cluster.complete(Promise.all(proposals));
}

async function rejection(cluster: ManualCluster, promise: Promise<unknown>): Promise<string> {
  const error = await cluster.complete(promise.then(() => undefined, (error) => error));
  assert.ok(error instanceof MembershipError, `found ${error}`);
  assert.equal(error.mayHaveTakenEffect, false);
  return error.code;
}

test("a learner catches up by snapshot and is promoted, then a voter is removed", async () => {
  await withResource(await open(), async (cluster) => {
    const leader = await cluster.leader();
    for (let round = 0; round < 6; round++) await write(cluster, leader, 10);
    await cluster.until(
      "the log is compacted",
      () => cluster.node(leader).status().firstIndex > 20,
    );

    const member = { peerId: 4, address: "memory:1" };
    const added = await cluster.complete(cluster.node(leader).addLearner(member));
    assert.deepEqual([added.voters, added.learners], [[1, 2, 3], [4]]);
    assert.equal(await rejection(cluster, cluster.node(leader).promote(4)), "NOT_CAUGHT_UP");

    const joined = await join(cluster, member, "added/4");
    await cluster.until(
      "the member has caught up",
      () => joined.status().lastApplied >= cluster.node(leader).status().lastApplied - 2,
    );
    assert.equal(machines.get("added/4")!.applied.length, 60);
    assert.deepEqual(joined.members().map(({ peerId, voter }) => [peerId, voter]), [
      [1, true],
      [2, true],
      [3, true],
      [4, false],
    ]);

    const promoted = await cluster.complete(cluster.node(leader).promote(4));
    assert.deepEqual([promoted.voters, promoted.learners], [[1, 2, 3, 4], []]);
    const removed = cluster.others(leader).find((id) => id !== 4)!;
    const left = await cluster.complete(cluster.node(leader).remove(removed));
    assert.ok(!left.voters.includes(removed) && left.voters.length === 3);
    await cluster.crash(removed);
    await write(cluster, leader, 5);
    await cluster.until(
      "the new member has applied all writes",
      () => machines.get("added/4")!.applied.length === 65,
    );

    assert.equal(
      await rejection(cluster, cluster.node(leader).addLearner({ peerId: removed })),
      "PEER_ID_USED",
    );
  });
});

test("a leader that joined later rejects a removed member's ID, even after a restart", async () => {
  await withResource(await open(), async (cluster) => {
    const leader = await cluster.leader();
    await write(cluster, leader, 5);
    const removed = cluster.others(leader)[0];
    await cluster.complete(cluster.node(leader).remove(removed));
    await cluster.crash(removed);
    const member = { peerId: 4, address: "memory:1", becomesVoter: true };
    await cluster.complete(cluster.node(leader).addLearner(member));
    const joined = await join(cluster, member, "later/4");
    await cluster.until("the learner is promoted", () => joined.status().voters.includes(4));
    await cluster.complete(joined.transferLeader(4));
    for (const { nodeId } of [...cluster.nodes.values()]) {
      const again = cluster.node(nodeId).addLearner({ peerId: removed, address: "memory:1" });
      assert.equal(await rejection(cluster, again), "PEER_ID_USED");
    }
    await cluster.crash(4);
    const restarted = await join(cluster, member, "later/4");
    await cluster.leader();
    await cluster.complete(restarted.transferLeader(4));
    assert.equal(
      await rejection(cluster, restarted.addLearner({ peerId: removed, address: "memory:1" })),
      "PEER_ID_USED",
    );
    await cluster.until("all members have the same applied index", () => {
      const applied = [...cluster.nodes.values()].map((node) => node.status().lastApplied);
      return applied.every((index) => index === applied[0]);
    });
    const voters = [...cluster.nodes.values()].map((node) => node.status().voters);
    for (const each of voters) assert.deepEqual(each, voters[0]);
  });
});

test("only a voter and its replacement share a name, and they never both vote", async () => {
  await withResource(await open(), async (cluster) => {
    const leader = await cluster.leader();
    const node = cluster.node(leader);
    const [a, b] = cluster.others(leader);
    await cluster.complete(node.updateMember({ peerId: a, name: "a" }));
    await cluster.complete(node.addLearner({ peerId: 4, address: "memory:4" }));
    await cluster.complete(node.addLearner({ peerId: 5, name: "a", replaces: a }));
    const ambiguous = [
      () => node.updateMember({ peerId: b, name: "a" }),
      () => node.addLearner({ peerId: 6, address: "memory:4" }),
      () => node.addLearner({ name: "c", address: "memory:4" }),
      () => node.replace(b, { name: "a" }),
    ];
    for (const call of ambiguous) assert.equal(await rejection(cluster, call()), "ALREADY_MEMBER");
    assert.equal(await rejection(cluster, node.promote(5)), "CHANGE_IN_PROGRESS");
    const superseding = node.addLearner({ peerId: 6, name: "c", replaces: a });
    assert.deepEqual((await cluster.complete(superseding)).learners, [4, 6]);
  });
});

test("invalid membership changes are rejected with a specific code", async () => {
  await withResource(await open(), async (cluster) => {
    const leader = await cluster.leader();
    const node = cluster.node(leader);
    const [other] = cluster.others(leader);
    assert.equal(await rejection(cluster, node.addLearner({ peerId: other })), "ALREADY_MEMBER");
    assert.equal(
      await rejection(cluster, node.addLearner({ peerId: 9, nodeId: other })),
      "ALREADY_MEMBER",
    );
    assert.equal(await rejection(cluster, node.promote(other)), "NOT_A_LEARNER");
    assert.equal(await rejection(cluster, node.promote(9)), "UNKNOWN_PEER");
    assert.equal(await rejection(cluster, node.remove(9)), "UNKNOWN_PEER");
    // Replacing an unknown peer would add a voter instead.
    assert.equal(
      await rejection(cluster, node.addLearner({ peerId: 5, replaces: 9 })),
      "UNKNOWN_PEER",
    );

    const first = node.addLearner({ peerId: 7, address: "memory:1" });
    const second = rejection(cluster, node.addLearner({ peerId: 8, address: "memory:1" }));
    assert.equal(await second, "CHANGE_IN_PROGRESS");
    assert.deepEqual((await cluster.complete(first)).learners, [7]);
    assert.equal(await rejection(cluster, node.replace(9, { peerId: 7 })), "UNKNOWN_PEER");
  });
});

test("a removal that would leave no active quorum is rejected", async () => {
  await withResource(await open(), async (cluster) => {
    const leader = await cluster.leader();
    const [dead, alive] = cluster.others(leader);
    await cluster.crash(dead);
    await cluster.until("the leader marks the follower inactive", () => {
      const { progress } = cluster.node(leader).status();
      return progress!.get(dead)!.recentActive === false;
    });
    await cluster.ticks(15);
    assert.equal(await rejection(cluster, cluster.node(leader).remove(alive)), "QUORUM_AT_RISK");
    const left = await cluster.complete(cluster.node(leader).remove(dead));
    assert.equal(left.voters.length, 2);
  });
});

test("a removed leader steps down and the others elect a new one", async () => {
  await withResource(await open(), async (cluster) => {
    const leader = await cluster.leader();
    const others = cluster.others(leader);
    const { stopped } = cluster.node(leader);
    const removed = await cluster.complete(cluster.node(leader).remove(leader));
    assert.deepEqual(removed.voters, others);
    const next = await cluster.leader(others);
    await write(cluster, next, 3);
    assert.equal((await cluster.complete(stopped))?.code, "REMOVED");
  });
});

test("a removed leader keeps voting until another member learns of its removal", async () => {
  await withResource(await open(), async (cluster) => {
    const leader = await cluster.leader();
    const [last, other] = cluster.others(leader);
    await cluster.complete(cluster.node(leader).remove(other));
    const removed = cluster.node(leader);
    const index = removed.status().lastIndex + 1;
    cluster.network.setDeliveryPolicy(({ fromNodeId, item }) =>
      fromNodeId === leader && item.message.commit >= index ? [] : [0]
    );
    await cluster.complete(removed.remove(leader));
    cluster.network.partition([leader], [last]);
    await cluster.ticks(60);
    cluster.network.heal();
    assert.equal(await cluster.leader([last]), last);
    assert.equal((await cluster.complete(removed.stopped))?.code, "REMOVED");
  });
});

test("a voter being replaced counts toward the quorum while another voter is down", async () => {
  await withResource(await open(), async (cluster) => {
    const leader = await cluster.leader();
    const [replaced, dead] = cluster.others(leader);
    const by = { peerId: 4, address: "memory:1" };
    await cluster.complete(cluster.node(leader).addLearner(by));
    await join(cluster, by, "joint/4");
    await cluster.until("the member has caught up", () => {
      const { progress, lastIndex } = cluster.node(leader).status();
      return progress?.get(4)?.matchIndex === lastIndex;
    });
    await cluster.crash(dead);
    const { voters } = await cluster.complete(cluster.node(leader).replace(replaced, by));
    assert.deepEqual([...voters], [leader, dead, 4].sort((a, b) => a - b));
    await write(cluster, leader, 1);
  });
});

test("a voter being replaced stays a member until joint consensus ends, across restarts", async () => {
  await withResource(await open(), async (cluster) => {
    const leader = await cluster.leader();
    const [dead, other] = cluster.others(leader);
    const joined = [4, 5].map((peerId) => ({ peerId, address: "memory:1" }));
    for (const member of joined) {
      await cluster.complete(cluster.node(leader).addLearner(member));
      await join(cluster, member, `leaving/${member.peerId}`);
    }
    await cluster.until("both new members have caught up", () => {
      const { progress, lastIndex } = cluster.node(leader).status();
      return joined.every(({ peerId }) => progress?.get(peerId)?.matchIndex === lastIndex);
    });
    await cluster.complete(cluster.node(leader).promote(4));
    await cluster.crash(dead);
    // A follower that was spare until now gets no append within the pacing interval.
    cluster.clock.advance(PACE_MS);
    cluster.node(leader).replace(4, joined[1]).catch(() => {});
    await settle();
    cluster.clock.advance(100);
    for (let turn = 0; cluster.node(leader).status().votersOutgoing.length === 0; turn++) {
      assert.ok(turn < 2_000, "the change does not begin");
      await settle(1);
    }
    cluster.network.partition([leader], [other, 4, 5]);
    const members = () =>
      cluster.node(leader).members().map(({ peerId, voter }) => [peerId, voter]);
    assert.deepEqual(members(), [1, 2, 3, 4, 5].map((peerId) => [peerId, true]));

    for (const nodeId of [leader, other, 4, 5]) await cluster.crash(nodeId);
    cluster.network.heal();
    for (const nodeId of [leader, other]) await cluster.start(nodeId);
    for (const member of joined) await join(cluster, member, `leaving/${member.peerId}`);
    await cluster.until("the change is done", () => members().every(([peerId]) => peerId !== 4));
  });
});

test("replace() swaps a voter atomically, and the result survives restarts", async () => {
  await withResource(await open(), async (cluster) => {
    const leader = await cluster.leader();
    const [replaced, kept] = cluster.others(leader);
    for (let round = 0; round < 5; round++) await write(cluster, leader, 10);
    await cluster.crash(replaced);
    const by = { peerId: 5, address: "memory:1" };
    await join(cluster, by, "replacing/5");
    const result = await cluster.complete(
      cluster.node(leader).replace(replaced, by, { timeoutMs: 60_000 }),
    );
    assert.deepEqual([...result.voters], [leader, kept, 5].sort((a, b) => a - b));

    for (const nodeId of [leader, kept, 5]) await cluster.crash(nodeId);
    for (const nodeId of [leader, kept]) await cluster.start(nodeId);
    // With no configured members, the node must learn them from its log.
    machines.get("replacing/5");
    const again = await cluster.start(5, {
      regions: [{
        peerId: 5,
        join: true,
        members: [],
        machine: new ListMachine(machines.get("replacing/5")!),
      }],
    });
    const next = await cluster.leader([leader, kept, 5]);
    await write(cluster, next, 3);
    await write(cluster, 5, 1);
    await settle();
    assert.deepEqual(again.members().map(({ peerId }) => peerId), [...result.voters]);
    assert.equal(again.members().every(({ address }) => address === "memory:1"), true);
    const error = await cluster.complete(
      cluster.node(next).addLearner({ peerId: replaced }).catch((error) => error),
    );
    assert.equal(error.code, "PEER_ID_USED");
  });
});

for (const [code, writes] of [["DROPPED", 0], ["OUTCOME_UNKNOWN", 60]] as const) {
  const fate = writes === 0 ? "truncated" : "covered by a snapshot";
  test(`a former leader's change that is ${fate} fails, and blocks no later change`, async () => {
    const compaction = { ...COMPACTION, laggingEntriesMax: 20 };
    await withResource(await ManualCluster.open({ node: { compaction } }), async (cluster) => {
      const old = await cluster.leader();
      const node = cluster.node(old);
      await write(cluster, old, 1);
      cluster.isolate(old);
      // These put the change beyond the end of the next leader's log.
      const timedOut = Array.from(
        { length: 10 },
        () => assert.rejects(node.propose(command("lost"), { timeoutMs: 100 })),
      );
      await settle();
      const change = node.addLearner({ peerId: 4, address: "memory:1" }, { timeoutMs: Infinity });
      const failed = assert.rejects(change, { code, mayHaveTakenEffect: writes > 0 });
      await cluster.complete(Promise.all(timedOut));
      const next = await cluster.leader(cluster.others(old));
      for (let done = 0; done < writes; done += 10) await write(cluster, next, 10);
      const { lastIndex } = node.status();
      await cluster.until(
        "the log is compacted",
        () => writes === 0 || cluster.node(next).status().firstIndex > lastIndex,
      );
      cluster.network.heal();
      await cluster.until("it follows", () => node.status().leaderPeerId === next);
      await cluster.complete(node.read());
      await cluster.complete(node.transferLeader(old));
      await cluster.complete(failed);
      const added = await cluster.complete(node.addLearner({ peerId: 5, address: "memory:1" }));
      assert.deepEqual(added.learners, [5]);
    });
  });
}

test("a node whose addition was lost is not trusted as a member", async () =>
  withResource(await ManualCluster.open(), async (cluster) => {
    const leader = await cluster.leader();
    const node = cluster.node(leader);
    node.serveRequests((request) => Promise.resolve(request));
    cluster.isolate(leader);
    const lost = assert.rejects(node.addLearner({ peerId: 4, address: "memory:1" }), {
      code: "DROPPED",
    });
    await cluster.leader(cluster.others(leader));
    cluster.network.heal();
    await cluster.complete(lost);
    const stranger = await cluster.stranger(4);
    const request = PeerRequest.encode({ application: Uint8Array.of(1) });
    await assert.rejects(stranger.request(leader, request, 1_000), /member/);
    await stranger.close();
  }));
