/** Detection and isolation of a member whose disk was rolled back. */

import assert from "node:assert/strict";
import { test } from "node:test";
import { createConfState, createMessage } from "../../../src/raft/mod.ts";
import { MemoryStorage } from "../../../src/storage/memory.ts";
import { ManualCluster, RecordingLogger } from "../../harness/manual_cluster.ts";
import { withResource } from "../../harness/with_resource.ts";
import { command, emptyState, ListMachine } from "../../harness/list_machine.ts";
import { Peer } from "../../../src/node/peer/peer.ts";

test("log loss is reported by the member and its leader, without a busy loop", () =>
  withCluster(async (cluster) => {
    const leader = await cluster.leader();
    const [victim, other] = cluster.others(leader);
    const { regions } = cluster.disk(victim);
    const earlier = [...regions].map(([id, region]) =>
      [id, { ...region, log: region.log.clone() }] as const
    );
    const write = (nodeId: number) => cluster.complete(cluster.node(nodeId).propose(command("a")));
    for (let count = 0; count < 5; count++) await write(leader);
    await cluster.until(
      "all members have applied the writes",
      () => cluster.node(victim).status().lastApplied >= 7,
    );
    await cluster.crash(victim);
    for (const [id, region] of earlier) regions.set(id, region);
    cluster.forget(victim);
    await cluster.start(victim);
    await write(leader);
    const status = () => cluster.node(victim).status();
    await cluster.until("the member detects the loss", () => status().problem !== undefined);
    assert.match(status().problem!, /lost acknowledged log entries.*cannot catch up\. Remove it/);
    const lines = () =>
      cluster.logger.lines.filter((line) => /and cannot catch up\. Remove/.test(line));
    await cluster.until("the leader detects the loss", () => lines().length === 2);
    assert.match(
      lines()[0],
      new RegExp(`^error node ${victim}: the replica has lost acknowledged`),
    );
    assert.match(
      lines()[1],
      new RegExp(`^warn node ${leader}: peer ${victim} has lost acknowledged`),
    );

    cluster.batches = [];
    await cluster.ticks(20);
    const sent = cluster.batches.filter(({ from }) => from === victim).length;
    assert.ok(sent > 0 && sent <= 3 * 20, `${sent} batches in 20 ticks`);

    await cluster.crash(leader);
    await cluster.crash(victim);
    await cluster.start(victim);
    assert.match(
      status().problem!,
      /lost acknowledged log entries/,
      "the loss is remembered across a restart",
    );
    await cluster.ticks(60);
    assert.equal(cluster.node(other).status().leaderNodeId, 0, "its vote does not count");
    await cluster.start(leader);
    const next = await cluster.leader([leader, other]);
    await write(next);
    await cluster.until("the member has caught up", () => status().lastApplied >= 9);
    assert.equal(status().problem, undefined);
  }));

test("a learner that restarts without its data reports that it cannot catch up", () =>
  withCluster(async (cluster) => {
    const leader = await cluster.leader();
    await cluster.complete(cluster.node(leader).addLearner({ peerId: 4, address: "memory:1" }));
    const start = () => {
      const machine = new ListMachine(emptyState());
      return cluster.start(4, {
        regions: [{ peerId: 4, join: true, members: cluster.members, machine }],
      });
    };
    await start();
    const status = () => cluster.node(4).status();
    const { lastApplied } = cluster.node(leader).status();
    await cluster.until("the learner has caught up", () => status().lastApplied === lastApplied);
    await cluster.crash(4);
    const disk = cluster.disk(4);
    disk.regions.clear();
    disk.bootstrapRecord = undefined;
    await start();
    await cluster.until("the learner detects the loss", () => status().problem !== undefined);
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

async function withCluster(run: (cluster: ManualCluster) => Promise<void>): Promise<void> {
  await withResource(await ManualCluster.open(), run);
}
