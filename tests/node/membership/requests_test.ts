/** Forwarded and automatic membership changes. */

import assert from "node:assert/strict";
import { test } from "node:test";
import { type Node, TimedOutError } from "../../../src/node/mod.ts";
import {
  decodeChangeOutcome,
  encodeChangeRequest,
} from "../../../src/node/membership/request_codec.ts";
import { MemoryDisk, MemoryNodeStorage } from "../../../src/storage/memory.ts";
import { type ClusterOptions, ManualCluster } from "../../harness/manual_cluster.ts";
import { withResource } from "../../harness/with_resource.ts";
import { command, emptyState, ListMachine } from "../../harness/list_machine.ts";
import { join } from "../support/join.ts";

const LONG = { timeoutMs: 60_000 };

async function withCluster(
  body: (cluster: ManualCluster) => Promise<void>,
  options: ClusterOptions = {},
): Promise<void> {
  const cluster = await ManualCluster.open({
    ...options,
  });
  await withResource(cluster, body);
}

async function write(cluster: ManualCluster, nodeId: number, count: number): Promise<void> {
  const texts = Array.from({ length: count }, (_, at) => `${at}`);
  await cluster.complete(
    Promise.all(texts.map((text) => cluster.node(nodeId).propose(command(text)))),
  );
}

/** Formats a node's member list as `1 2 3?`, where `?` marks a learner. */
function members(cluster: ManualCluster, nodeId: number): string {
  return cluster.node(nodeId).members()
    .map(({ peerId, voter }) => `${peerId}${voter ? "" : "?"}`).join(" ");
}

test("a follower forwards changes, and the leader promotes a becomesVoter learner", () =>
  withCluster(async (cluster) => {
    const leader = await cluster.leader();
    const [follower] = cluster.others(leader);
    const member = { peerId: 4, address: "memory:1", becomesVoter: true };
    const added = await cluster.complete(cluster.node(follower).addLearner(member, LONG));
    assert.deepEqual([added.voters, added.learners], [[1, 2, 3], [4]]);
    await join(cluster, member, "forwarded/4");
    await cluster.until("the learner is promoted", () => members(cluster, 4) === "1 2 3 4");
    const removed = await cluster.complete(cluster.node(4).remove(follower, LONG));
    assert.ok(!removed.voters.includes(follower));
    await write(cluster, 4, 3);
  }));

test("a learner without becomesVoter is not promoted", () =>
  withCluster(async (cluster) => {
    const leader = await cluster.leader();
    const member = { peerId: 4, address: "memory:1" };
    await cluster.complete(cluster.node(leader).addLearner(member));
    const joined = await join(cluster, member, "stays/4");
    await cluster.until("the member has caught up", () => joined.status().lastApplied > 1);
    await cluster.ticks(60);
    assert.equal(members(cluster, leader), "1 2 3 4?");
  }));

test("a membership change without a leader times out with no effect", () =>
  withCluster(async (cluster) => {
    const leader = await cluster.leader();
    const [follower] = cluster.others(leader);
    for (const other of cluster.others(follower)) await cluster.crash(other);
    await cluster.until(
      "no leader is known",
      () => cluster.node(follower).status().leaderNodeId === 0,
    );
    const change = cluster.node(follower).remove(leader, { timeoutMs: 2_000 });
    const error = await cluster.complete(change.catch((error) => error));
    assert.ok(error instanceof TimedOutError, String(error));
    assert.equal(error.mayHaveTakenEffect, false);
    assert.equal(members(cluster, follower), "1 2 3");
  }));

test("a forwarded change fails with the leader's error code", () =>
  withCluster(async (cluster) => {
    const leader = await cluster.leader();
    const [follower] = cluster.others(leader);
    const node = cluster.node(follower);
    const cases: [() => Promise<unknown>, string][] = [
      [() => node.promote(9), "UNKNOWN_PEER"],
      [() => node.promote(leader), "NOT_A_LEARNER"],
      [() => node.addLearner({ peerId: leader }), "ALREADY_MEMBER"],
      [() => node.updateMember({ peerId: 9, address: "memory:1" }), "UNKNOWN_PEER"],
    ];
    for (const [change, code] of cases) {
      const error = await cluster.complete(change().then(() => undefined, (error) => error));
      assert.deepEqual([error?.code, error?.mayHaveTakenEffect], [code, false]);
    }
  }));

test("a new member replaces a dead voter once it has caught up", () =>
  withCluster(async (cluster) => {
    const leader = await cluster.leader();
    const [dead, follower] = cluster.others(leader);
    await write(cluster, leader, 5);
    await cluster.crash(dead);
    const member = { peerId: 4, address: "memory:1", replaces: dead };
    await cluster.complete(cluster.node(follower).addLearner(member, LONG));
    await join(cluster, member, "place/4");
    const expected = [leader, follower, 4].sort().join(" ");
    await cluster.until("the voter is replaced", () => members(cluster, 4) === expected);
    await write(cluster, 4, 5);
  }));

test("an address update reaches all members and preserves voting status", () =>
  withCluster(async (cluster) => {
    const leader = await cluster.leader();
    const [follower, moved] = cluster.others(leader);
    const learner = { peerId: 4, address: "memory:1" };
    await cluster.complete(cluster.node(leader).addLearner(learner));
    for (const peerId of [moved, 4]) {
      const update = { peerId, address: "elsewhere:1", clientAddress: `client-${peerId}:1` };
      await cluster.complete(cluster.node(follower).updateMember(update, LONG));
    }
    assert.equal(members(cluster, leader), "1 2 3 4?");
    const known = (nodeId: number, peerId: number) => {
      const { address, clientAddress } = cluster.node(nodeId).members()
        .find((member) => member.peerId === peerId)!;
      return `${address} ${clientAddress}`;
    };
    await cluster.until(
      "all members have the new addresses",
      () =>
        [leader, follower].every((nodeId) =>
          [moved, 4].every((peerId) => known(nodeId, peerId) === `elsewhere:1 client-${peerId}:1`)
        ),
    );
  }));

test("a leader's stale options do not replace a member's replicated address", () =>
  withCluster(async (cluster) => {
    const leader = await cluster.leader();
    const [stale, moved] = cluster.others(leader);
    const addressAt = (nodeId: number) =>
      cluster.node(nodeId).members().find(({ peerId }) => peerId === moved)!.address;
    await cluster.complete(cluster.node(leader).addLearner({ peerId: 4, address: "memory:4" }));
    await cluster.ticks(2);
    await cluster.complete(cluster.node(leader).updateMember({ peerId: moved, address: "new:1" }));
    await cluster.until("the new address is known", () => addressAt(stale) === "new:1");
    await cluster.crash(stale);
    const node = await cluster.start(stale);
    await cluster.complete(node.transferLeader(stale, LONG));
    assert.equal(addressAt(stale), "memory:1");
    await cluster.complete(node.remove(4));
    for (const nodeId of [leader, moved]) {
      await cluster.until("the change is applied", () => members(cluster, nodeId) === "1 2 3");
      assert.equal(addressAt(nodeId), "new:1");
    }
  }));

test("a wildcard address is rejected before the change is proposed", () =>
  withCluster(async (cluster) => {
    const node = cluster.node(await cluster.leader());
    const anywhere = "0.0.0.0:2380";
    const rejected = {
      code: "INVALID_CONFIG",
      message: /ddress must be an address that others can connect to/,
    };
    await assert.rejects(node.addLearner({ peerId: 4, address: anywhere }), rejected);
    await assert.rejects(node.updateMember({ peerId: 1, address: anywhere }), rejected);
    await assert.rejects(
      join(cluster, { peerId: 4 }, "anywhere/4", {
        members: [{ peerId: 1, address: anywhere }],
      }),
      { ...rejected, message: /^members\[\]\.address must be an address that others/ },
    );
  }));

test("updateMember() works for a member whose node is unknown", () =>
  withCluster(async (cluster) => {
    const known = cluster.members.slice(0, 2);
    for (const { peerId } of cluster.members) await cluster.crash(peerId);
    for (const { peerId } of known) {
      const machine = new ListMachine(emptyState());
      await cluster.start(peerId, { regions: [{ members: known, machine }] });
    }
    const leader = await cluster.leader();
    const third = () => cluster.node(leader).members()[2];
    assert.deepEqual([third().peerId, third().nodeId], [3, 0]);
    const update = { peerId: 3, address: "elsewhere:1" };
    await cluster.complete(cluster.node(leader).updateMember(update, LONG));
    assert.deepEqual([third().nodeId, third().address], [3, "elsewhere:1"]);
  }));

test("a node publishes its client address when the replicated one differs", () =>
  withCluster(async (cluster) => {
    const leader = await cluster.leader();
    const member = { peerId: 4, address: "memory:1" };
    await cluster.complete(cluster.node(leader).addLearner(member));
    await join(cluster, member, "published/4", {
      members: [...cluster.members, { ...member, clientAddress: "clients:1" }],
    });
    await cluster.until(
      "the leader has the client address",
      () =>
        cluster.node(leader).members().some(({ clientAddress }) => clientAddress === "clients:1"),
    );
  }));

test("a joining node needs the address of any one member", () =>
  withCluster(async (cluster) => {
    const leader = await cluster.leader();
    const [known] = cluster.others(leader);
    const member = { peerId: 4, address: "memory:1", becomesVoter: true };
    await cluster.complete(cluster.node(leader).addLearner(member));
    await join(cluster, member, "knows/4", { members: [{ peerId: known, address: "memory:1" }] });
    await cluster.until("the learner is promoted", () => members(cluster, leader) === "1 2 3 4");
  }));

test("a removed node reports its removal and stops, even if it was down at the time", () =>
  withCluster(async (cluster) => {
    const leader = await cluster.leader();
    const removals: number[] = [];
    const observer = { removed: ({ id }: { id: number }) => void removals.push(id) };
    const ends: Node["stopped"][] = [];
    for (const peerId of [4, 5]) {
      const member = { peerId, address: "memory:1" };
      await cluster.complete(cluster.node(leader).addLearner(member));
      const joined = await join(cluster, member, `removed/${peerId}`, { observer });
      ends.push(joined.stopped);
      await cluster.until("the member has caught up", () => joined.status().lastApplied > 1);
    }
    await cluster.crash(5);
    await cluster.complete(cluster.node(leader).remove(4));
    await cluster.complete(cluster.node(leader).remove(5));
    await cluster.until("the running node reports its removal", () => removals.length === 1);
    assert.deepEqual(removals, [4]);
    const again = await join(cluster, { peerId: 5, address: "memory:1" }, "removed/5", {
      observer,
    });
    await cluster.until("the restarted node reports its removal", () => removals.length === 2);
    assert.deepEqual(removals, [4, 5]);
    for (const ended of [ends[0], again.stopped]) {
      assert.equal((await cluster.complete(ended))?.code, "REMOVED");
    }
    assert.deepEqual(cluster.logger.lines.filter((line) => line.startsWith("error")), []);
  }));

test("a voter that lost its data stops, and the others continue", () =>
  withCluster(async (cluster) => {
    const leader = await cluster.leader();
    const [lost, other] = cluster.others(leader);
    await write(cluster, leader, 5);
    await cluster.crash(lost);
    const node = await cluster.start(lost, {
      storage: new MemoryNodeStorage({ cluster: "test", id: lost }, new MemoryDisk()),
      regions: [{
        peerId: lost,
        join: true,
        members: cluster.members,
        machine: new ListMachine(emptyState()),
      }],
    });
    await write(cluster, leader, 5);
    assert.equal((await cluster.complete(node.stopped))?.code, "DISK_LOST");
    // An election now needs the vote of the wiped node, which must not be granted.
    await cluster.crash(leader);
    await cluster.ticks(100);
    assert.equal(cluster.node(other).status().leaderNodeId, 0, "no leader is elected");
  }));

test("a non-member cannot change the membership", () =>
  withCluster(async (cluster) => {
    const leader = await cluster.leader();
    const stranger = await cluster.stranger(9);
    const change = { kind: "remove", peerId: leader, force: true } as const;
    const request = { regionId: 1, change, timeoutMs: 1_000 };
    const pending = stranger.request(leader, encodeChangeRequest(request), 10_000);
    const response = await cluster.complete(pending);
    assert.throws(() => decodeChangeOutcome(response), { code: "NOT_ACCEPTED" });
    assert.equal(members(cluster, leader), "1 2 3");
    await stranger.close();
  }));

test("nextPeerId() skips the IDs of removed members", () =>
  withCluster(async (cluster) => {
    const leader = await cluster.leader();
    const node = cluster.node(leader);
    assert.equal(node.nextPeerId(), 4);
    for (const peerId of [4, 5]) {
      await cluster.complete(node.addLearner({ peerId, address: "memory:1" }));
      await cluster.complete(node.remove(peerId));
    }
    assert.equal(node.nextPeerId(), 6);
  }));
