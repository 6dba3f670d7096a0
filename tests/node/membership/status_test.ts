/** The status exchange between members, and the request table that serves it. */

import assert from "node:assert/strict";
import { test } from "node:test";
import { namedMembers } from "../../../src/node/mod.ts";
import { MemberStatusResponse, PeerRequest } from "../../../src/proto/generated/raft.ts";
import { ManualCluster, settle } from "../../harness/manual_cluster.ts";
import { withResource } from "../../harness/with_resource.ts";
import { join } from "../support/join.ts";

const ELECTION_TICKS = 10;

/** Runs a node that sends no Raft messages, and returns the requests that it receives. */
async function listenAs(
  cluster: ManualCluster,
  nodeId: number,
  respond: () => Promise<Uint8Array>,
) {
  const requests: { from: number; request: PeerRequest }[] = [];
  const transport = await cluster.stranger(nodeId, {
    respond(from, bytes) {
      requests.push({ from, request: PeerRequest.decode(bytes) });
      return respond();
    },
  });
  return { requests, transport };
}

test("a leader sends its address to a silent node once per election timeout", async () => {
  await withResource(await ManualCluster.open(), async (cluster) => {
    const leader = await cluster.leader();
    const [silent] = cluster.others(leader);
    await cluster.crash(silent);
    await cluster.ticks(2 * ELECTION_TICKS);
    let response = Promise.resolve(MemberStatusResponse.encode({}));
    const { requests, transport } = await listenAs(cluster, silent, () => response);
    await cluster.ticks(3 * ELECTION_TICKS);
    assert.deepEqual(
      requests.map(({ from, request }) => [from, request.memberStatus?.address]),
      Array(3).fill([leader, "memory:1"]),
    );
    const held = Promise.withResolvers<Uint8Array>();
    response = held.promise;
    await cluster.ticks(3 * ELECTION_TICKS);
    assert.equal(requests.length, 4, "only one request is in flight");
    held.resolve(MemberStatusResponse.encode({}));
    await settle();
    await transport.close();
  });
});

test("a follower sends its address to a silent leader without waiting to campaign", async () => {
  await withResource(await ManualCluster.open({ nodes: 1 }), async (cluster) => {
    const learner = { peerId: 2, address: "memory:1" };
    await cluster.complete(cluster.node(await cluster.leader()).addLearner(learner));
    await join(cluster, learner, "follower/2");
    await cluster.complete(cluster.node(2).read());
    await cluster.crash(1);
    const respond = () => Promise.resolve(MemberStatusResponse.encode({}));
    const { requests, transport } = await listenAs(cluster, 1, respond);
    await cluster.ticks(2 * ELECTION_TICKS);
    await transport.close();
    const toNode = requests.filter(({ request }) => request.memberStatus?.regionId === 0);
    assert.equal(toNode[0]?.request.memberStatus?.address, "memory:1");
  });
});

test("certificates are bound to the name of a member that a replica has only learned of", async () => {
  await withResource(await ManualCluster.open(), async (cluster) => {
    const leader = await cluster.leader();
    const [away, replaces] = cluster.others(leader);
    await cluster.crash(away);
    // Unlike a further voter, a replacement is promoted while a voter is down.
    const added = { peerId: 4, address: "memory:1", name: "d", becomesVoter: true, replaces };
    await cluster.complete(cluster.node(leader).addLearner(added));
    await join(cluster, added, "learned/4");
    await cluster.until("it is a voter", () => cluster.node(leader).status().voters.includes(4));
    await cluster.complete(cluster.node(leader).transferLeader(4));
    cluster.network.setDeliveryPolicy(({ toNodeId, item }) =>
      toNodeId === away && item.message.type !== "heartbeat" ? [] : [0]
    );
    const node = await cluster.start(away);
    await cluster.until("it follows the new member", () => node.status().leaderPeerId === 4);
    assert.deepEqual(node.members().map(({ nodeId }) => nodeId), [1, 2, 3]);
    const named = namedMembers([], () => node);
    assert.equal(named().find(({ nodeId }) => nodeId === 4)?.name, "d");

    cluster.network.setDeliveryPolicy(() => [0]);
    await cluster.complete(cluster.node(leader).remove(4));
    await cluster.until("the name is forgotten", () => named().every(({ nodeId }) => nodeId !== 4));
  });
});

test("the request table refuses unknown kinds, and members-only kinds from others", async () => {
  await withResource(await ManualCluster.open(), async (cluster) => {
    const leader = await cluster.leader();
    const stranger = await cluster.stranger(9);
    const ask = (bytes: Uint8Array) => stranger.request(leader, bytes, 1_000);
    await assert.rejects(ask(new Uint8Array()), /unsupported kind of PeerRequest/);
    await assert.rejects(ask(Uint8Array.of(0xff)), /malformed PeerRequest/);
    for (
      const request of [{ join: {} }, { application: Uint8Array.of(1) }]
    ) {
      await assert.rejects(ask(PeerRequest.encode(request)), /node 9 is not a member/);
    }
    for (const request of [{ memberStatus: {} }, { comparison: {} }]) {
      assert.equal((await ask(PeerRequest.encode(request))).length, 0);
    }
    await stranger.close();
  });
});

test("a restarted replica that hears no leader sends its address to every member", async () => {
  await withResource(await ManualCluster.open(), async (cluster) => {
    const leader = await cluster.leader();
    const [moved, other] = cluster.others(leader);
    for (const nodeId of [leader, moved, other]) await cluster.crash(nodeId);
    const respond = () => Promise.resolve(MemberStatusResponse.encode({}));
    const members = [
      await listenAs(cluster, leader, respond),
      await listenAs(cluster, other, respond),
    ];
    await cluster.start(moved);
    await cluster.ticks(ELECTION_TICKS / 2 + 1);
    for (const { requests, transport } of members) {
      assert.deepEqual(
        requests.map(({ from, request }) => [from, request.memberStatus?.address]),
        [[moved, "memory:1"]],
      );
      await transport.close();
    }
  });
});
