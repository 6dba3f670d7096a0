/**
 * Followers learn of commits immediately if they have waiters, and otherwise with the next message.
 */

import assert from "node:assert/strict";
import { test } from "node:test";
import { PACE_MS } from "../../../src/node/peer/send_policy.ts";
import type { RegionMessage } from "../../../src/transport/mod.ts";
import { ManualCluster, settle } from "../../harness/manual_cluster.ts";
import { withResource } from "../../harness/with_resource.ts";
import { command, ListMachine, type ListState } from "../../harness/list_machine.ts";

class WatchedMachine extends ListMachine {
  static watchedNode = 0;
  readonly #nodeId: number;

  constructor(state: ListState, nodeId: number) {
    super(state);
    this.#nodeId = nodeId;
  }

  isWatched(): boolean {
    return this.#nodeId === WatchedMachine.watchedNode;
  }
}

/** Summarizes the messages sent since the last call, such as `append 1`. */
function takeMessages(cluster: ManualCluster): string[] {
  const describe = ({ message }: RegionMessage): string =>
    message.type === "append" ? `append ${message.entries.length}` : message.type;
  return cluster.batches.splice(0).flatMap(({ batch }) => batch.map(describe)).sort();
}

test("a write takes four messages when no follower has waiters", async () => {
  await withResource(await ManualCluster.open(), async (cluster) => {
    const leader = await cluster.leader();
    await cluster.ticks(2);
    for (const text of ["a", "b"]) {
      takeMessages(cluster);
      cluster.clock.advance(PACE_MS);
      const written = cluster.node(leader).propose(command(text));
      await settle();
      await written;
      assert.deepEqual(takeMessages(cluster), [
        "append 1",
        "append 1",
        "append-response",
        "append-response",
      ]);
    }
    const [follower] = cluster.others(leader);
    assert.deepEqual(
      cluster.machine(follower).texts,
      ["a"],
      "the append of b carried the commit of a",
    );
    await cluster.ticks(1);
    assert.deepEqual(
      cluster.machine(follower).texts,
      ["a", "b"],
      "a heartbeat carries the last commit",
    );
  });
});

test("a follower with watchers applies without waiting for a tick", async () => {
  const machine = (state: ListState, nodeId: number) => new WatchedMachine(state, nodeId);
  await withResource(await ManualCluster.open({ machine }), async (cluster) => {
    const leader = await cluster.leader();
    const [watched, other] = cluster.others(leader);
    await cluster.ticks(2);
    WatchedMachine.watchedNode = watched;
    const written = cluster.node(leader).propose(command("a"));
    await settle();
    await written;
    assert.deepEqual(cluster.machine(watched).texts, ["a"]);
    assert.deepEqual(cluster.machine(other).texts, []);
  });
});

test("a write and a read on a follower complete without a tick", async () => {
  await withResource(await ManualCluster.open(), async (cluster) => {
    const leader = await cluster.leader();
    const [writer, reader] = cluster.others(leader);
    await cluster.ticks(2);
    const responses: string[] = [];
    void cluster.node(writer).propose(command("a")).then(() => responses.push("written"));
    await settle();
    assert.deepEqual(responses, ["written"]);
    void cluster.node(reader).read().then(() => responses.push("read"));
    await settle();
    assert.deepEqual(responses, ["written", "read"]);
    assert.deepEqual(cluster.machine(reader).texts, ["a"]);
  });
});

test("a group with one voter leads without waiting for an election timeout", async () => {
  await withResource(await ManualCluster.open({ nodes: 1 }), async (cluster) => {
    await settle();
    assert.equal(cluster.node(1).status().role, "leader");
  });
});
