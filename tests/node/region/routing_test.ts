/** Sender authorization: a node may send only on behalf of the peers it hosts. */

import assert from "node:assert/strict";
import { test } from "node:test";
import {
  decodeMemberRole,
  encodeMemberRequest,
} from "../../../src/node/membership/request_codec.ts";
import { createMessage, type Message } from "../../../src/raft/mod.ts";
import type { Transport } from "../../../src/transport/mod.ts";
import { settle, TestCluster, withResource } from "../support/cluster.ts";
import { command } from "../support/machines.ts";
import { join } from "../support/join.ts";
import { snapshotMessage } from "../support/snapshot_messages.ts";

function open(): Promise<TestCluster> {
  return TestCluster.open();
}

/** Runs `body` with a raw transport that can send arbitrary messages as `nodeId`. */
async function withTransport(
  cluster: TestCluster,
  nodeId: number,
  body: (transport: Transport) => Promise<void>,
): Promise<void> {
  const transport = await cluster.stranger(nodeId);
  await body(transport);
  await transport.close();
}

/** Sends messages and returns the receiver's term, leader and rejection count. */
async function send(cluster: TestCluster, transport: Transport, ...messages: Partial<Message>[]) {
  const to = messages[0].to!;
  const batch = messages.map((message) => ({
    regionId: 1,
    message: createMessage({ type: "heartbeat", from: 0, to, ...message }),
  }));
  transport.send(to, batch);
  await settle();
  const { term, leaderPeerId, nodeCounters } = cluster.node(to).status();
  return { term, leaderPeerId, rejected: nodeCounters.messagesUnauthorized };
}

test("messages from a non-member are rejected regardless of the claimed sender", async () => {
  await withResource(await open(), async (cluster) => {
    const leader = await cluster.leader();
    const [to, other] = cluster.others(leader);
    const { term } = cluster.node(to).status();
    await withTransport(cluster, 9, async (transport) => {
      for (const from of [leader, other, 9]) {
        await send(cluster, transport, { from, to, term: term + 100 });
        await send(cluster, transport, { type: "append", from, to, term: term + 100 });
        await cluster.ticks(4);
      }
      const found = await send(cluster, transport, { type: "read-index", from: leader, to });
      assert.deepEqual(found, { term, leaderPeerId: leader, rejected: 7 });
      const message = snapshotMessage({ from: leader, to, index: 90, term: term + 100 });
      const chunks = { async *[Symbol.asyncIterator]() {} };
      const outcome = await transport.sendSnapshot(to, { regionId: 1, message, chunks }).done;
      assert.match(
        JSON.stringify(outcome),
        new RegExp(`peer ${leader} is hosted by node ${leader}`),
      );
    });
  });
});

test("messages from a removed member are rejected", async () => {
  await withResource(await open(), async (cluster) => {
    const leader = await cluster.leader();
    const [to, removed] = cluster.others(leader);
    await cluster.complete(cluster.node(leader).remove(removed));
    await cluster.until(
      "the follower has applied the removal",
      () => cluster.node(to).members().length === 2,
    );
    await cluster.crash(removed);
    const { term } = cluster.node(to).status();
    await withTransport(cluster, removed, async (transport) => {
      const found = await send(cluster, transport, { from: removed, to, term: term + 100 });
      assert.deepEqual(found, { term, leaderPeerId: leader, rejected: 1 });
    });
  });
});

test("a member follows a leader added during its downtime once a known member confirms it", async () => {
  await withResource(await open(), async (cluster) => {
    const leader = await cluster.leader();
    const [away, third] = cluster.others(leader);
    await cluster.crash(away);
    const added = { peerId: 4, address: "memory:1", becomesVoter: true };
    await cluster.complete(cluster.node(leader).addLearner(added));
    await join(cluster, added, "vouched/4");
    await cluster.until(
      "the learner is promoted",
      () => cluster.node(leader).status().voters.includes(4),
    );
    await cluster.complete(cluster.node(leader).transferLeader(4));
    await cluster.complete(cluster.node(third).propose(command("a")));
    await cluster.start(away);
    assert.equal(await cluster.leader(), 4);
    await cluster.until(
      "the member has applied the write",
      () => cluster.machine(away).texts.includes("a"),
    );
  });
});

test("a member whose known peers were all replaced recovers when configured with a new one", async () => {
  await withResource(await open(), async (cluster) => {
    const leader = await cluster.leader();
    const [away, third] = cluster.others(leader);
    await cluster.crash(away);
    for (const [peerId, replaced] of [[4, third], [5, leader]]) {
      const by = { peerId, address: "memory:1" };
      await join(cluster, by, `left/${peerId}`);
      const [any] = cluster.nodes.keys();
      await cluster.complete(cluster.node(any).replace(replaced, by, { deadlineMs: 60_000 }));
      await cluster.crash(replaced);
    }
    const node = await cluster.start(away);
    await cluster.until(
      "a message from the new leader is rejected",
      () => node.status().nodeCounters.messagesUnauthorized > 0,
    );
    await cluster.ticks(30);
    assert.equal(node.status().leaderPeerId, 0);
    await cluster.crash(away);
    const members = [...cluster.members, { peerId: 4, address: "memory:1" }];
    const stateMachine = cluster.machine(away);
    await cluster.start(away, { regions: [{ members, stateMachine }] });
    await cluster.leader([away, 4, 5]);
  });
});

test("a non-member may query only its own role", async () => {
  await withResource(await open(), async (cluster) => {
    const leader = await cluster.leader();
    const query = (peerId: number) => encodeMemberRequest({ kind: "role", regionId: 1, peerId });
    await withTransport(cluster, 9, async (transport) => {
      const own = await transport.request(leader, query(9), 1_000);
      assert.equal(decodeMemberRole(own).role, "none");
      await assert.rejects(
        transport.request(leader, query(leader), 1_000),
        /may not query peer/,
      );
    });
  });
});
