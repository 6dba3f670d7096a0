/** A member whose disk was put back to an earlier state: it says so, harms nobody, and votes for nobody. */

import assert from "node:assert/strict";
import { test } from "node:test";
import { Peer } from "../../../src/node/mod.ts";
import { createConfState, createMessage } from "../../../src/raft/mod.ts";
import { MemoryStorage } from "../../../src/storage/memory.ts";
import { RecordingLogger, TestCluster, withResource } from "../support/cluster.ts";
import { command, emptyState, ListMachine } from "../support/machines.ts";

test("a member that lost a part of its log says so, as its leader does, and neither is kept busy", () =>
  withCluster(async (cluster) => {
    const leader = await cluster.leader();
    const [victim, other] = cluster.others(leader);
    const { regions } = cluster.disk(victim);
    const earlier = [...regions].map(([id, region]) =>
      [id, { ...region, log: region.log.clone() }] as const
    );
    const write = (nodeId: number) => cluster.complete(cluster.node(nodeId).propose(command("a")));
    for (let count = 0; count < 5; count++) await write(leader);
    await cluster.until("all have it", () => cluster.node(victim).status().lastApplied >= 7);
    await cluster.crash(victim);
    for (const [id, region] of earlier) regions.set(id, region);
    cluster.forget(victim);
    await cluster.start(victim);
    await write(leader);
    const status = () => cluster.node(victim).status();
    await cluster.until("it knows", () => status().problem !== undefined);
    assert.match(status().problem!, /part of its log is lost.*cannot catch up\. Remove it/);
    const lines = () =>
      cluster.logger.lines.filter((line) => /it cannot catch up\. Remove/.test(line));
    await cluster.until("the leader knows", () => lines().length === 2);
    assert.match(lines()[0], new RegExp(`^error region 1 peer ${victim}: part of its log is lost`));
    assert.match(
      lines()[1],
      new RegExp(`^warn region 1 peer ${leader}: peer ${victim} lacks entries`),
    );

    cluster.batches = [];
    await cluster.ticks(20);
    const sent = cluster.batches.filter(({ from }) => from === victim).length;
    assert.ok(sent > 0 && sent <= 3 * 20, `${sent} batches in 20 ticks`);

    await cluster.crash(leader);
    await cluster.crash(victim);
    await cluster.start(victim);
    assert.match(status().problem!, /part of its log is lost/, "a restart forgets nothing");
    await cluster.ticks(60);
    assert.equal(cluster.node(other).status().leaderNodeId, 0, "its vote does not count");
    await cluster.start(leader);
    const next = await cluster.leader([leader, other]);
    await write(next);
    await cluster.until("it has caught up", () => status().lastApplied >= 9);
    assert.equal(status().problem, undefined);
  }));

test("a learner that comes back without its data says that it cannot catch up", () =>
  withCluster(async (cluster) => {
    const leader = await cluster.leader();
    await cluster.complete(cluster.node(leader).addLearner({ peerId: 4, address: "memory:1" }));
    const start = () => {
      const stateMachine = new ListMachine(emptyState());
      return cluster.start(4, {
        regions: [{ peerId: 4, join: true, members: cluster.members, stateMachine }],
      });
    };
    await start();
    const status = () => cluster.node(4).status();
    const { lastApplied } = cluster.node(leader).status();
    await cluster.until("it has all", () => status().lastApplied === lastApplied);
    await cluster.crash(4);
    const disk = cluster.disk(4);
    disk.regions.clear();
    disk.bootstrap = undefined;
    await start();
    await cluster.until("it knows", () => status().problem !== undefined);
  }));

test("a member that gets one append many times, after a partition, has lost nothing", () => {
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
  const refusals = peer.handle(written, 0).messages.filter(({ reject }) => reject);
  assert.equal(refusals.length, 20);
  assert.equal(peer.status().problem, undefined);
  assert.deepEqual(logger.lines.filter((line) => /lost/.test(line)), []);
});

async function withCluster(run: (cluster: TestCluster) => Promise<void>): Promise<void> {
  await withResource(await TestCluster.open(), run);
}
