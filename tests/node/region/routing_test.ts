/** Whose messages count: a node speaks for the peers that live on it, and for no others. */

import assert from "node:assert/strict";
import { test } from "node:test";
import { decodeStanding, encodeMemberRequest } from "../../../src/node/membership/request_codec.ts";
import { createMessage, type Message } from "../../../src/raft/mod.ts";
import type { Transport } from "../../../src/transport/mod.ts";
import { settle, TestCluster, withResource } from "../support/cluster.ts";
import { command } from "../support/machines.ts";
import { join } from "../support/join.ts";
import { snapshotMessage } from "../support/snapshot_messages.ts";

function open(): Promise<TestCluster> {
  return TestCluster.open();
}

/** Runs `body` with the bare transport of a node, which says whatever the test wants. */
async function withTransport(
  cluster: TestCluster,
  nodeId: number,
  body: (transport: Transport) => Promise<void>,
): Promise<void> {
  const transport = await cluster.stranger(nodeId);
  await body(transport);
  await transport.close();
}

/** Has a transport send messages, and returns what the receiver makes of them. */
async function say(cluster: TestCluster, transport: Transport, ...messages: Partial<Message>[]) {
  const to = messages[0].to!;
  const batch = messages.map((message) => ({
    regionId: 1,
    message: createMessage({ type: "heartbeat", from: 0, to, ...message }),
  }));
  transport.send(to, batch);
  await settle();
  const { term, leaderPeerId, nodeCounters } = cluster.node(to).status();
  return { term, leaderPeerId, refused: nodeCounters.messagesUnauthorized };
}

test("a node that was never a member is followed in no name, neither another's nor its own", async () => {
  await withResource(await open(), async (cluster) => {
    const leader = await cluster.leader();
    const [to, other] = cluster.others(leader);
    const { term } = cluster.node(to).status();
    await withTransport(cluster, 9, async (transport) => {
      for (const from of [leader, other, 9]) {
        await say(cluster, transport, { from, to, term: term + 100 });
        await say(cluster, transport, { type: "append", from, to, term: term + 100 });
        await cluster.ticks(4);
      }
      const found = await say(cluster, transport, { type: "read-index", from: leader, to });
      assert.deepEqual(found, { term, leaderPeerId: leader, refused: 7 });
      const message = snapshotMessage({ from: leader, to, index: 90, term: term + 100 });
      const chunks = { async *[Symbol.asyncIterator]() {} };
      const outcome = await transport.sendSnapshot(to, { regionId: 1, message, chunks }).done;
      assert.match(JSON.stringify(outcome), new RegExp(`peer ${leader} lives on node ${leader}`));
    });
  });
});

test("a member that was removed is not heard any more", async () => {
  await withResource(await open(), async (cluster) => {
    const leader = await cluster.leader();
    const [to, removed] = cluster.others(leader);
    await cluster.complete(cluster.node(leader).remove(removed));
    await cluster.until("all know", () => cluster.node(to).members().length === 2);
    await cluster.crash(removed);
    const { term } = cluster.node(to).status();
    await withTransport(cluster, removed, async (transport) => {
      const found = await say(cluster, transport, { from: removed, to, term: term + 100 });
      assert.deepEqual(found, { term, leaderPeerId: leader, refused: 1 });
    });
  });
});

test("a member that missed how another was added follows it once a member it knows vouches", async () => {
  await withResource(await open(), async (cluster) => {
    const leader = await cluster.leader();
    const [away, third] = cluster.others(leader);
    await cluster.crash(away);
    const added = { peerId: 4, address: "memory:1", becomesVoter: true };
    await cluster.complete(cluster.node(leader).addLearner(added));
    await join(cluster, added, "vouched/4");
    await cluster.until("it votes", () => cluster.node(leader).status().voters.includes(4));
    await cluster.complete(cluster.node(leader).transferLeader(4));
    await cluster.complete(cluster.node(third).propose(command("a")));
    await cluster.start(away);
    assert.equal(await cluster.leader(), 4);
    await cluster.until("it has the write", () => cluster.machine(away).texts.includes("a"));
  });
});

test("a member that knows nobody who is left follows again when it is told of one", async () => {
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
    await cluster.until("it is heard", () => node.status().nodeCounters.messagesUnauthorized > 0);
    await cluster.ticks(30);
    assert.equal(node.status().leaderPeerId, 0);
    await cluster.crash(away);
    const members = [...cluster.members, { peerId: 4, address: "memory:1" }];
    const stateMachine = cluster.machine(away);
    await cluster.start(away, { regions: [{ members, stateMachine }] });
    await cluster.leader([away, 4, 5]);
  });
});

test("a stranger may ask what it is to a region, and nothing of others", async () => {
  await withResource(await open(), async (cluster) => {
    const leader = await cluster.leader();
    const ask = (peerId: number) => encodeMemberRequest({ ask: "standing", regionId: 1, peerId });
    await withTransport(cluster, 9, async (transport) => {
      const own = await transport.request(leader, ask(9), 1_000);
      assert.equal(decodeStanding(own).role, "none");
      await assert.rejects(transport.request(leader, ask(leader), 1_000), /may not ask of peer/);
    });
  });
});
