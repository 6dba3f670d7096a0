/**
 * Interoperability with tikv/raft-rs 0.7: `deno task compat raft-rs`. It needs cargo, so the file
 * name keeps it out of the default run.
 *
 * @module
 */

import assert from "node:assert/strict";
import { rmSync } from "node:fs";
import { test } from "node:test";
import { buildRustMember, LOG_ENTRIES_MAX, MixedCluster, RUST } from "./cluster.ts";
import { until, within } from "../../wait.ts";

buildRustMember();

test("raft-rs bootstraps as an initial voter, follows and counts toward the quorum", () =>
  MixedCluster.run(1, async (cluster) => {
    assert.deepEqual(cluster.node(1).status().voters, [1, 2, RUST]);
    await cluster.write(2);
    await cluster.stop(2);
    await cluster.write(1);
    await cluster.write(RUST);
  }));

test("raft-rs leads, serves forwarded writes and reads, and transfers leadership", () =>
  MixedCluster.run(RUST, async (cluster) => {
    for (const id of [1, 2, RUST]) await cluster.write(id);
    await cluster.converge();
    assert.equal((await cluster.rust()).leader, RUST);
    await cluster.elect(1);
    await cluster.write(RUST);
  }));

test("raft-rs recovers from kill -9 with the only running copy of a committed write", () =>
  MixedCluster.run(RUST, async (cluster) => {
    await cluster.stop(2);
    await cluster.write(1);
    const { term } = await cluster.rust();
    await cluster.stop(RUST, 1);
    await cluster.start(RUST);
    const recovered = await cluster.rust();
    assert.deepEqual([recovered.term, recovered.vote], [term, RUST]);
    await cluster.start(2);
    await cluster.converge();
    assert.equal(cluster.node(2).status().leaderNodeId, RUST);
  }));

test("raft-rs installs a snapshot with the member list, and keeps it across kill -9", () =>
  MixedCluster.run(1, async (cluster) => {
    await cluster.stop(RUST);
    const leader = cluster.node(1);
    const { index } = await leader.addLearner({ peerId: 4, address: cluster.addresses[3] });
    for (let count = 0; count <= LOG_ENTRIES_MAX; count++) await cluster.write(1, 32 * 1024);
    await until("the log is compacted", () => leader.status().firstIndex > index);
    await cluster.start(RUST);
    await cluster.write(1);
    await cluster.converge();
    assert.ok((await cluster.rust()).snapshots > 0);
    await cluster.stop(RUST, 1, 2);
    await cluster.start(RUST);
    assert.deepEqual((await cluster.rust()).addresses, cluster.addresses);
  }));

test("a membership change by raft-rs arrives through the log and through its snapshot", () =>
  MixedCluster.run(RUST, async (cluster) => {
    const { lastIndex } = cluster.node(2).status();
    await cluster.stop(2);
    await cluster.rust(`add-learner 4 ${cluster.addresses[3]}`);
    await cluster.write(1, 300_000);
    await cluster.converge();
    await cluster.rust("compact");
    await cluster.start(2);
    await cluster.converge();
    assert.ok(cluster.node(2).status().firstIndex > lastIndex + 1, "node 2 installed a snapshot");
    for (const id of [1, 2]) {
      assert.deepEqual(cluster.node(id).members().map(({ address }) => address), cluster.addresses);
    }
    // This command has no timestamp. Node 1 reuses the last timestamp in its log, and node 2 that
    // of its snapshot.
    await cluster.write(RUST);
    await cluster.converge();
    assert.ok(cluster.timestamps.get(1)! > 0, "raft-rs timestamps forwarded proposals");
    assert.equal(cluster.timestamps.get(2), cluster.timestamps.get(1));
  }));

test("raft-rs applies membership changes from the log", () =>
  MixedCluster.run(1, async (cluster) => {
    await cluster.node(2).addLearner({ peerId: 4, address: cluster.addresses[3] });
    await cluster.write(RUST);
    assert.deepEqual((await cluster.rust()).addresses, cluster.addresses);
    await cluster.node(2).remove(4);
    await cluster.write(RUST);
    assert.deepEqual((await cluster.rust()).addresses, cluster.addresses.slice(0, 3));
  }));

test("the bootstrap report of raft-rs stops a voter that lost its disk", () =>
  MixedCluster.run(1, async (cluster) => {
    await cluster.stop(1, 2);
    rmSync(cluster.directory(2), { recursive: true });
    await cluster.start(2);
    assert.equal((await within("node 2 stops", cluster.node(2).stopped))?.code, "DISK_LOST");
    await cluster.stop(2);
  }));
