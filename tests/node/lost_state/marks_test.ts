/** Replicas that return with an older copy of their disk, or with another disk. */

import assert from "node:assert/strict";
import { test } from "node:test";
import { createConfState, createMessage } from "../../../src/raft/mod.ts";
import { MemoryStorage } from "../../../src/storage/memory.ts";
import {
  type ClusterOptions,
  ManualCluster,
  RecordingLogger,
  settle,
} from "../../harness/manual_cluster.ts";
import { withResource } from "../../harness/with_resource.ts";
import { command, emptyState, ListMachine } from "../../harness/list_machine.ts";
import type { NodeOptions } from "../../../src/node/mod.ts";
import { decodeBootstrapRecord, encodeBootstrapRecord } from "../../../src/node/bootstrap/codec.ts";
import { tally } from "../../../src/node/lost_state/ballots.ts";
import { Peer } from "../../../src/node/peer/peer.ts";

const BEHIND = /^the replica has lost acknowledged log entries.*flaredb recover/;

for (const quiesce of [false, true]) {
  test(`an older copy catches up beside a live majority (quiesce: ${quiesce})`, () =>
    withCluster({ node: { quiesce } }, async (cluster) => {
      await lead(cluster, 1);
      const putBack = cluster.copyDisk(2);
      const index = await write(cluster, 1, 5);
      await cluster.ticks(10);
      await cluster.crash(2);
      putBack();
      const node = await cluster.start(2);
      await cluster.ticks(8);
      assert.ok(node.status().lastApplied > index, "within an election timeout");
      assert.equal(node.status().problem, undefined);
      assert.equal(logged(cluster, /^error node 2: the replica has lost acknowledged/), 1);
      assert.equal(logged(cluster, /are lost/), 0);
    }));
}

for (const [role, leader] of [["follower", 1], ["leader", 2]] as const) {
  test(`an older copy of the ${role} does not outvote acknowledged writes`, () =>
    withCluster({}, async (cluster) => {
      await lead(cluster, leader);
      const putBack = cluster.copyDisk(2);
      await write(cluster, 1, 2);
      await cluster.crash(3);
      const index = await write(cluster, 1, 5);
      for (const id of [1, 2]) await cluster.crash(id);
      putBack();
      for (const id of [2, 3]) await cluster.start(id);
      await expectNoLeader(cluster);
      for (
        const [id, message] of [[2, /the replica has lost/], [
          3,
          /vote of peer 2 .*recover/,
        ]] as const
      ) {
        const node = cluster.node(id);
        for (
          const call of [
            node.read({ timeoutMs: 100 }),
            node.propose(command("a"), { timeoutMs: 500 }),
          ]
        ) {
          await assert.rejects(cluster.complete<unknown>(call), { code: "TIMED_OUT", message });
        }
        assert.match(node.status().problem!, message);
      }
      await cluster.crash(2);
      assert.match((await cluster.start(2)).status().problem!, BEHIND);
      await cluster.start(1);
      await expectAllHave(cluster, index);
    }));
}

for (const order of [[1, 2, 3], [3, 1, 2], [2, 3, 1]]) {
  test(`volumes copied under load in the order ${order} start once all are reachable`, () =>
    withCluster({}, async (cluster) => {
      await lead(cluster, 1);
      let [isLoaded, acknowledged] = [true, 0];
      const load = (async () => {
        while (isLoaded) acknowledged = (await cluster.node(1).propose(command("a"))).index;
      })();
      const copies = [];
      let index = 0;
      for (const id of order) {
        await cluster.ticks(4);
        copies.push(cluster.copyDisk(id));
        index = cluster.node(id).status().lastApplied;
      }
      await cluster.ticks(2);
      isLoaded = false;
      await cluster.complete(load);
      assert.ok(acknowledged > index);
      for (const id of order) await cluster.crash(id);
      for (const putBack of copies) putBack();
      for (const id of order.slice(0, 2)) await cluster.start(id);
      await expectNoLeader(cluster);
      await cluster.start(order[2]);
      assert.equal(await cluster.leader(), order[2]);
      await expectAllHave(cluster, index);
      assert.equal(logged(cluster, /^warn .*elected by all voters.*are lost/), 1);
    }));
}

test("a vote does not count once a later response has shown that its voter is behind", () => {
  const config = { voters: [1, 2, 3, 4, 5], votersOutgoing: [] };
  const count = (ids: number[], disk: number, index: number, isBehind = false) => {
    const ballots = ids.map((from) => ({
      message: createMessage({ type: "vote-response", from }),
      witness: {
        disk: from,
        marks: [],
        lastTerm: 2,
        lastIndex: 7,
        isBehind: false,
        soleVoterIndex: 0,
      },
    }));
    const marks = [{ peerId: 2, disk, term: 2, index }];
    return tally({ id: 1, isBehind }, ballots, marks, config)?.votes.map(({ from }) => from);
  };
  assert.deepEqual(count([2, 3], 2, 7), [2, 3]);
  assert.equal(count([2, 3], 2, 8), undefined);
  assert.equal(count([2, 3], 9, 7), undefined, "another disk");
  assert.equal(count([2, 3], 2, 7, true), undefined, "the candidate is behind");
  assert.deepEqual(count([2, 3, 4], 2, 8), [3, 4]);
});

test("a replica whose acknowledged but uncommitted tail is truncated is not refused", () =>
  withCluster({ nodes: 5 }, async (cluster) => {
    await lead(cluster, 1);
    const { commitIndex } = cluster.node(1).status();
    cluster.network.partition([1, 2], [3, 4, 5]);
    for (let n = 0; n < 9; n++) cluster.node(1).propose(command("a")).catch(() => {});
    const index = await write(cluster, await cluster.leader([3, 4, 5]), 1);
    const { lastIndex, facts } = cluster.disk(2).regions.get(1)!.log.state;
    assert.ok(lastIndex > index);
    assert.deepEqual(facts.marks.map((mark) => mark.index), Array(5).fill(commitIndex));
    cluster.network.heal();
    await expectAllHave(cluster, index);
    assert.equal(logged(cluster, /^error/), 0);
  }));

test("a leader sends uncommitted entries again that an older copy had acknowledged", () =>
  withCluster({ nodes: 5 }, async (cluster) => {
    await lead(cluster, 1);
    const leader = cluster.node(1);
    const { term, commitIndex } = leader.status();
    const putBack = cluster.copyDisk(2);
    for (const id of [3, 4, 5]) await cluster.crash(id);
    const first = leader.propose(command("a"));
    await cluster.ticks(1);
    assert.equal(leader.status().progress!.get(2)!.matchIndex, commitIndex + 1);
    await cluster.crash(2);
    putBack();
    await cluster.start(2);
    const writes = Promise.all([first, leader.propose(command("b"))]);
    await cluster.ticks(3);
    await cluster.start(3);
    await expectAllHave(cluster, (await cluster.complete(writes))[1].index);
    assert.equal(leader.status().term, term);
  }));

test("a wiped learner stops, and its original disk is accepted again", () =>
  withCluster({}, async (cluster) => {
    await lead(cluster, 1);
    await cluster.complete(cluster.node(1).addLearner({ peerId: 4, address: "memory:1" }));
    const state = emptyState();
    await join(cluster, 4, state);
    await write(cluster, 4, 1);
    await cluster.crash(4);
    const putBack = cluster.copyDisk(4);
    cluster.wipe(4);
    const error = await cluster.complete((await join(cluster, 4)).stopped);
    assert.equal(error?.code, "DISK_LOST");
    assert.match(error.message, /superseded.*replace the member/);
    putBack();
    await join(cluster, 4, state);
    await expectAllHave(cluster, await write(cluster, 1, 1));
  }));

test("a wiped node that was added later does not vote in a region that it creates again", () =>
  withCluster({ started: [] }, async (cluster) => {
    const start = (id: number) => cluster.start(id, multiRegion());
    for (const id of [1, 2, 3, 4]) await start(id);
    for (const id of [1, 2, 4]) await create(cluster, id, [1, 2, 4]);
    await cluster.crash(3);
    await lead(cluster, 1);
    await cluster.crash(2);
    const index = await write(cluster, 1, 5);
    for (const id of [1, 4]) await cluster.crash(id);
    cluster.wipe(4);
    for (const id of [2, 4]) await start(id);
    await create(cluster, 4, [1, 2, 4]);
    await expectNoLeader(cluster);
    await cluster.crash(4);
    assert.match((await start(4)).status(1).problem!, /^the replica is superseded/);
    await cluster.crash(4);
    await start(1);
    await expectAllHave(cluster, index);
  }));

test("a wiped node stops leading a grown region that it creates again alone", () =>
  withCluster({ started: [] }, async (cluster) => {
    for (const id of [1, 2, 3, 4]) await cluster.start(id, multiRegion());
    await create(cluster, 4, [4]);
    for (const id of [1, 2]) {
      await create(cluster, id, [4, id], true);
      await addVoter(cluster, 4, id);
    }
    await cluster.crash(4);
    await write(cluster, await cluster.leader([1, 2]), 1);
    await cluster.ticks(20);
    cluster.wipe(4);
    const node = await cluster.start(4, multiRegion());
    await create(cluster, 4, [4]);
    await cluster.until("it is refused", () => node.status(1).problem !== undefined);
    await assert.rejects(write(cluster, 4, 1), { mayHaveTakenEffect: false });
  }));

test("a copy from when the first member was the only voter stops", () =>
  withCluster({ nodes: 1 }, async (cluster) => {
    await write(cluster, 1, 1);
    const putBack = cluster.copyDisk(1);
    await growAndLoseFirst(cluster);
    putBack();
    assert.equal((await cluster.complete((await cluster.start(1)).stopped))?.code, "DISK_LOST");
    await write(cluster, 2, 1);
  }));

for (const quiesce of [false, true]) {
  for (const leader of [1, 2]) {
    test(`a copy of the only voter stops, not its former learners (leader ${leader}, quiesce: ${quiesce})`, () =>
      withCluster({ nodes: 1, node: { quiesce } }, async (cluster) => {
        for (const peerId of [2, 3, 4]) {
          await join(cluster, peerId);
          await cluster.complete(cluster.node(1).addLearner({ peerId, address: "memory:1" }));
        }
        await write(cluster, 4, 1);
        const putBack = cluster.copyDisk(1);
        for (const id of [2, 3]) await cluster.complete(cluster.node(1).promote(id));
        await lead(cluster, leader);
        const index = await write(cluster, 1, 3);
        await cluster.crash(1);
        putBack();
        const { stopped } = await cluster.start(1);
        await settle();
        cluster.node(1).campaign();
        await settle();
        assert.deepEqual(cluster.logger.lines.filter((line) => /^error node [234]/.test(line)), []);
        assert.equal(logged(cluster, /^error node 1: the replica is superseded/), 1);
        assert.equal((await cluster.complete(stopped))?.code, "DISK_LOST");
        await cluster.crash(1);
        await expectAllHave(cluster, index);
      }));
  }

  test(`a member without a quorum stops a copy of the only voter (quiesce: ${quiesce})`, () =>
    withCluster({ nodes: 1, node: { quiesce } }, async (cluster) => {
      await write(cluster, 1, 1);
      const putBack = cluster.copyDisk(1);
      await growAndLoseFirst(cluster);
      await cluster.crash(3);
      await cluster.ticks(40);
      putBack();
      assert.equal((await cluster.complete((await cluster.start(1)).stopped))?.code, "DISK_LOST");
    }));

  test(`an older copy does not outvote writes that a learner knows (quiesce: ${quiesce})`, () =>
    withCluster({ node: { quiesce } }, async (cluster) => {
      await lead(cluster, 1);
      await join(cluster, 4);
      await cluster.complete(cluster.node(1).addLearner({ peerId: 4, address: "memory:1" }));
      await write(cluster, 4, 1);
      await cluster.crash(3);
      const putBack = cluster.copyDisk(2);
      const index = await write(cluster, 1, 3);
      for (const id of [1, 2]) await cluster.crash(id);
      await cluster.ticks(20);
      putBack();
      for (const id of [2, 3]) await cluster.start(id);
      await cluster.until("it is refused", () => cluster.node(2).status().problem !== undefined);
      await cluster.start(1);
      await expectAllHave(cluster, index);
    }));
}

test("nodes that a recovery declared lost do not stop a sole voter that never knew them", () =>
  withCluster({ nodes: 1 }, async (cluster) => {
    await write(cluster, 1, 1);
    const putBack = cluster.copyDisk(1);
    await growAndLoseFirst(cluster);
    putBack();
    const disk = cluster.disk(1);
    const record = decodeBootstrapRecord(disk.bootstrapRecord!);
    disk.bootstrapRecord = encodeBootstrapRecord({ ...record, lostNodes: [2, 3] });
    await cluster.start(1);
    await cluster.ticks(30);
    await write(cluster, 1, 1);
  }));

test("a wiped first member stops when it is claimed, whatever it has stored, and stays stopped", () =>
  withCluster({ nodes: 1 }, async (cluster) => {
    await growAndLoseFirst(cluster);
    cluster.network.partition([1], [2, 3]);
    const node = await cluster.start(1);
    const index = await write(cluster, 1, 3);
    cluster.network.heal();
    assert.equal((await cluster.complete(node.stopped))?.code, "DISK_LOST");
    await assert.rejects(cluster.start(1), { code: "DISK_LOST", message: /flaredb recover/ });
    assert.equal(cluster.disk(1).regions.get(1)!.log.lastIndex, index);
    await write(cluster, 2, 1);
  }));

test("a sole member that awaits claims bootstraps only if no member lists it", () =>
  withCluster({ nodes: 1 }, async (cluster) => {
    const start = () => cluster.complete(cluster.start(1, { awaitsClaims: true }));
    const leader = await growAndLoseFirst(cluster);
    await assert.rejects(start(), { code: "DISK_LOST", message: /would start another cluster/ });
    assert.equal(cluster.disk(1).bootstrapRecord, undefined);
    await cluster.crash(5 - leader);
    await cluster.ticks(11);
    await assert.rejects(start(), { code: "DISK_LOST" }, "also without a quorum");
    cluster.network.partition([1], [leader]);
    await start();
    cluster.network.heal();
    await cluster.ticks(30);
    await write(cluster, 1, 1);
  }));

test("a claim stops a wiped first member whose second cluster has grown", () =>
  withCluster({ nodes: 1 }, async (cluster) => {
    await growAndLoseFirst(cluster);
    cluster.network.partition([1, 4], [2, 3]);
    await cluster.start(1);
    await join(cluster, 4);
    await addVoter(cluster, 1, 4);
    cluster.network.heal();
    assert.equal((await cluster.complete(cluster.node(1).stopped))?.code, "DISK_LOST");
    await write(cluster, 2, 1);
  }));

test("a claim does not stop a member that bootstrapped with others", () =>
  withCluster({ nodes: 1 }, async (cluster) => {
    await growAndLoseFirst(cluster);
    const members = [1, 4].map((peerId) => ({ peerId, address: "memory:1" }));
    for (const id of [1, 4]) {
      await cluster.start(id, { regions: [{ members, machine: new ListMachine(emptyState()) }] });
    }
    await cluster.until("it warns", () => logged(cluster, /^warn node 1: another cluster/) > 0);
    for (const id of [1, 2]) await write(cluster, id, 1);
  }));

test("rejecting a duplicated append many times is not treated as log loss", () => {
  const confState = createConfState({ voters: [1, 2, 3] });
  const storage = new MemoryStorage({
    regionId: 1,
    peerId: 1,
    initial: { index: 7, term: 1, confState },
  });
  const logger = new RecordingLogger();
  const options = { id: 1, nodeId: 1, regionId: 1, epoch: 1, lastApplied: 7, random: () => 0 };
  const peer = new Peer({ ...options, storage, logger });
  const append = createMessage({
    type: "append",
    from: 2,
    to: 1,
    term: 2,
    index: 9,
    logTerm: 2,
    commit: 9,
  });
  const messages = Array.from({ length: 20 }, () => append);
  const { appends } = peer.handle([{ type: "messages", messages }], 0);
  const written = appends.map(({ id }) => ({ type: "appended", id }) as const);
  const rejections = peer.handle(written, 0).messages.filter(({ reject }) => reject);
  assert.equal(rejections.length, 20);
  assert.equal(peer.status().problem, undefined);
  assert.deepEqual(logger.lines.filter((line) => /lost/.test(line)), []);
});

async function withCluster(
  options: ClusterOptions,
  run: (cluster: ManualCluster) => Promise<void>,
): Promise<void> {
  await withResource(await ManualCluster.open(options), run);
}

async function lead(cluster: ManualCluster, id: number): Promise<void> {
  await cluster.leader();
  await cluster.complete(cluster.node(id).transferLeader(id, { regionId: 1 }));
  await write(cluster, id, 1);
}

/** Writes through a node, lets the marks spread, and returns the last index. */
async function write(cluster: ManualCluster, id: number, count: number): Promise<number> {
  let index = 0;
  while (count-- > 0) {
    ({ index } = await cluster.complete(cluster.node(id).propose(command("a"), { regionId: 1 })));
  }
  await cluster.ticks(5);
  return index;
}

function logged(cluster: ManualCluster, pattern: RegExp): number {
  return cluster.logger.lines.filter((line) => pattern.test(line)).length;
}

async function expectNoLeader(cluster: ManualCluster): Promise<void> {
  await cluster.ticks(60);
  for (const node of cluster.nodes.values()) assert.equal(node.status(1).leaderNodeId, 0);
}

async function expectAllHave(cluster: ManualCluster, index: number): Promise<void> {
  await cluster.leader();
  for (const node of cluster.nodes.values()) {
    assert.ok((await cluster.complete(node.read({ regionId: 1 }))).index >= index);
    assert.equal(node.status(1).problem, undefined);
  }
}

function join(cluster: ManualCluster, peerId: number, state = emptyState()) {
  const machine = new ListMachine(state);
  return cluster.start(peerId, {
    regions: [{ peerId, join: true, members: cluster.members, machine }],
  });
}

async function addVoter(cluster: ManualCluster, leader: number, peerId: number): Promise<void> {
  const node = cluster.node(leader);
  await cluster.complete(
    node.addLearner({ peerId, address: "memory:1", becomesVoter: true }, { regionId: 1 }),
  );
  await cluster.until("it votes", () => cluster.node(peerId).status(1).voters.includes(peerId));
}

/** Grows a cluster of one to three, wipes node 1, and returns the new leader. */
async function growAndLoseFirst(cluster: ManualCluster): Promise<number> {
  for (const id of [2, 3]) {
    await join(cluster, id);
    await addVoter(cluster, 1, id);
  }
  await write(cluster, 1, 1);
  await cluster.crash(1);
  cluster.wipe(1);
  return await cluster.leader();
}

function multiRegion(): Partial<NodeOptions> {
  return {
    regions: [],
    replicas: { open: () => ({ machine: new ListMachine(emptyState()) }) },
    nodes: { 1: "memory:1", 2: "memory:1", 3: "memory:1", 4: "memory:1" },
    initialNodes: [1, 2, 3],
  };
}

function create(cluster: ManualCluster, id: number, peerIds: number[], join = false) {
  const members = peerIds.map((peerId) => ({ peerId }));
  return cluster.complete(cluster.node(id).createRegion({ regionId: 1, members, join }));
}
