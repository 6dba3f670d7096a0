/** Sender authorization: a node may send only on behalf of the peers it hosts. */

import assert from "node:assert/strict";
import { test } from "node:test";
import { decodeStatus } from "../../src/node/membership/request_codec.ts";
import { PeerRequest } from "../../src/proto/generated/raft.ts";
import { createMessage, type Message } from "../../src/raft/mod.ts";
import type { Transport } from "../../src/transport/mod.ts";
import { ManualCluster, settle } from "../harness/manual_cluster.ts";
import { withResource } from "../harness/with_resource.ts";
import { command } from "../harness/list_machine.ts";
import { join } from "./support/join.ts";
import { snapshotMessage } from "./support/snapshot_messages.ts";
import { encodeMemberList } from "../../src/base/members.ts";

function open(): Promise<ManualCluster> {
  return ManualCluster.open();
}

/** Runs `body` with a raw transport that can send arbitrary messages as `nodeId`. */
async function withTransport(
  cluster: ManualCluster,
  nodeId: number,
  body: (transport: Transport) => Promise<void>,
): Promise<void> {
  const transport = await cluster.stranger(nodeId);
  await body(transport);
  await transport.close();
}

/** Sends messages and returns the receiver's term, leader and rejection count. */
async function send(cluster: ManualCluster, transport: Transport, ...messages: Partial<Message>[]) {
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
    await replace(cluster, leader, third, 4);
    await cluster.complete(cluster.node(leader).transferLeader(4));
    await cluster.complete(cluster.node(leader).propose(command("a")));
    await cluster.start(away);
    assert.equal(await cluster.leader(), 4);
    await cluster.until(
      "the member has applied the write",
      () => cluster.machine(away).texts.includes("a"),
    );
  });
});

/** Replaces a voter with a new node, and stops the old one. */
async function replace(cluster: ManualCluster, via: number, removed: number, peerId: number) {
  const by = { peerId, address: "memory:1" };
  await join(cluster, by, `${crypto.randomUUID()}/${peerId}`);
  await cluster.complete(cluster.node(via).replace(removed, by, { timeoutMs: 60_000 }));
  await cluster.crash(removed);
}

for (const quiesce of [false, true]) {
  test(`a member whose known peers were all replaced catches up (quiesce: ${quiesce})`, async () => {
    await withResource(await ManualCluster.open({ node: { quiesce } }), async (cluster) => {
      const leader = await cluster.leader();
      const [away, third] = cluster.others(leader);
      await cluster.crash(away);
      await replace(cluster, leader, third, 4);
      await replace(cluster, 4, leader, 5);
      await cluster.complete(cluster.node(4).propose(command("a")));
      await cluster.ticks(20);
      await cluster.start(away);
      await cluster.until("it has the write", () => cluster.machine(away).texts.includes("a"));
    });
  });
}

for (const absence of ["stopped", "partitioned"]) {
  test(`a voter that was ${absence} during a replacement elects the new member`, async () => {
    await withResource(await open(), async (cluster) => {
      const leader = await cluster.leader();
      const [away, third] = cluster.others(leader);
      if (absence === "stopped") await cluster.crash(away);
      else cluster.network.partition([away], [leader, third, 4]);
      await replace(cluster, leader, third, 4);
      await cluster.complete(cluster.node(4).propose(command("a")));
      await cluster.crash(leader);
      if (absence === "stopped") await cluster.start(away);
      else cluster.network.heal();
      assert.equal(await cluster.leader(), 4);
      await cluster.complete(cluster.node(away).propose(command("b")));
      assert.deepEqual(cluster.machine(away).texts, ["a", "b"]);
    });
  });
}

/** Sends a message on every tick for six election timeouts, and returns the last observation. */
async function persist(cluster: ManualCluster, transport: Transport, message: Partial<Message>) {
  for (let tick = 0; tick < 60; tick++) {
    await send(cluster, transport, message);
    await cluster.ticks(1);
  }
  return await send(cluster, transport, message);
}

test("an unknown node is rejected while a known member reports a leader", async () => {
  await withResource(await open(), async (cluster) => {
    const leader = await cluster.leader();
    const [to] = cluster.others(leader);
    const { term } = cluster.node(to).status();
    cluster.network.partition([to], [leader]);
    await withTransport(cluster, 9, async (transport) => {
      const found = await persist(cluster, transport, { from: 9, to, term: term + 100 });
      assert.deepEqual(found, { term, leaderPeerId: 0, rejected: 61 });
    });
  });
});

test("a removed node is rejected by a leaderless member, also under a new peer ID", async () => {
  await withResource(await open(), async (cluster) => {
    const leader = await cluster.leader();
    const [to, removed] = cluster.others(leader);
    await cluster.complete(cluster.node(leader).remove(removed));
    await cluster.until("it knows", () => cluster.node(to).members().length === 2);
    for (const nodeId of [removed, leader]) await cluster.crash(nodeId);
    const { term } = cluster.node(to).status();
    await withTransport(cluster, removed, async (transport) => {
      for (const from of [removed, 9]) {
        const found = await persist(cluster, transport, { from, to, term: term + 100 });
        assert.equal(found.term, term);
      }
    });
  });
});

test("a peer is rejected if a known member knows that it was removed", async () => {
  await withResource(await ManualCluster.open({ nodes: 5 }), async (cluster) => {
    const leader = await cluster.leader();
    const [to, witness, ...rest] = cluster.others(leader);
    await cluster.crash(to);
    await cluster.complete(cluster.node(witness).addLearner({ peerId: 9, address: "memory:1" }));
    await cluster.complete(cluster.node(witness).remove(9));
    await cluster.complete(cluster.node(witness).read());
    for (const nodeId of [leader, ...rest]) await cluster.crash(nodeId);
    const { term } = (await cluster.start(to)).status();
    await withTransport(cluster, 9, async (transport) => {
      const found = await persist(cluster, transport, { from: 9, to, term: term + 100 });
      assert.equal(found.term, term);
    });
  });
});

test("a provisional peer cannot read or propose, and is dropped once there is a leader", async () => {
  await withResource(await open(), async (cluster) => {
    const to = await cluster.leader();
    const others = cluster.others(to);
    for (const nodeId of others) await cluster.crash(nodeId);
    const { term } = cluster.node(to).status();
    await withTransport(cluster, 9, async (transport) => {
      const preVote = { type: "pre-vote", from: 9, to, term: term + 1 } as const;
      const { rejected } = await persist(cluster, transport, preVote);
      assert.equal((await send(cluster, transport, preVote)).rejected, rejected);
      const types = ["propose", "read-index", "transfer-leader", "append-response"] as const;
      const found = await send(cluster, transport, ...types.map((type) => ({ type, from: 9, to })));
      assert.equal(found.rejected, rejected + types.length);
      for (const nodeId of others) await cluster.start(nodeId);
      const leaderPeerId = await cluster.leader();
      const after = await send(cluster, transport, { from: 9, to, term: term + 100 });
      assert.equal(after.leaderPeerId, leaderPeerId);
    });
  });
});

test("a snapshot that is too new stops a replica only if its known leader offers it", async () => {
  await withResource(await open(), async (cluster) => {
    const to = await cluster.leader();
    const [member, other] = cluster.others(to);
    for (const nodeId of [member, other]) await cluster.crash(nodeId);
    const term = cluster.node(to).status().term + 5;
    const offer = async (transport: Transport, from: number, term: number) => {
      const { snapshot, ...fields } = snapshotMessage({ from, to, index: 90, term });
      const versions = {
        version: 9,
        libraryVersion: 0,
        build: "",
        isHeld: false,
      };
      const members = { records: [], removed: [], upgrades: [{ index: 5, versions }] };
      const metadata = { ...snapshot!.metadata, members: encodeMemberList(members) };
      const message = createMessage({ ...fields, snapshot: { ...snapshot!, metadata } });
      const chunks = { async *[Symbol.asyncIterator]() {} };
      const outcome = await transport.sendSnapshot(to, { regionId: 1, message, chunks }).done;
      await settle();
      return JSON.stringify(outcome);
    };
    await withTransport(cluster, 9, async (provisional) => {
      assert.equal((await persist(cluster, provisional, { from: 9, to, term })).leaderPeerId, 9);
      assert.match(await offer(provisional, 9, term), /at version 9/);
    });
    await withTransport(cluster, member, async (transport) => {
      assert.match(await offer(transport, member, term + 1), /at version 9/);
      await send(cluster, transport, { from: member, to, term: term + 1 });
      assert.match(await offer(transport, member, term), /at version 9/);
      assert.equal(cluster.node(to).status().leaderPeerId, member);
      await offer(transport, member, term + 1);
      assert.equal((await cluster.node(to).stopped)?.code, "VERSION_UNSUPPORTED");
    });
  });
});

test("a non-member may query only its own role", async () => {
  await withResource(await open(), async (cluster) => {
    const leader = await cluster.leader();
    const query = (peerId: number) => PeerRequest.encode({ memberStatus: { regionId: 1, peerId } });
    await withTransport(cluster, 9, async (transport) => {
      const own = await transport.request(leader, query(9), 1_000);
      const { role, members, leaderPeerId, versions } = decodeStatus(own);
      assert.deepEqual([role, members, leaderPeerId, versions], ["none", [], 0, undefined]);
      await assert.rejects(
        transport.request(leader, query(leader), 1_000),
        /may not query peer/,
      );
    });
  });
});
