/** When followers learn what is committed: at once where somebody waits, else with what leaves anyhow. */

import assert from "node:assert/strict";
import { test } from "node:test";
import { CommitNews } from "../../../src/node/peer/commit_notifier.ts";
import { createMessage, type Message } from "../../../src/raft/mod.ts";
import type { RegionMessage } from "../../../src/transport/mod.ts";
import { settle, TestCluster, withResource } from "../support/cluster.ts";
import { command, ListMachine, type ListState } from "../support/machines.ts";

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

/** What nodes told each other since the last call, such as `append 1`. */
function takeMessages(cluster: TestCluster): string[] {
  const describe = ({ message }: RegionMessage): string =>
    message.type === "append" ? `append ${message.entries.length}` : message.type;
  return cluster.batches.splice(0).flatMap(({ batch }) => batch.map(describe)).sort();
}

test("one write takes four messages where nobody waits on the followers", async () => {
  await withResource(await TestCluster.open(), async (cluster) => {
    const leader = await cluster.leader();
    await cluster.ticks(2);
    for (const text of ["a", "b"]) {
      takeMessages(cluster);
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
      "b is committed, and a was told with it",
    );
    await cluster.ticks(1);
    assert.deepEqual(cluster.machine(follower).texts, ["a", "b"], "a heartbeat tells the rest");
  });
});

const NEWS = { type: "append", to: 2, term: 1 } as const;
const RESPONSE = { type: "append-response", from: 2, term: 1 } as const;

/** A leader that has kept two commits from a follower, and what it sends from now on. */
function holdTwoCommits(): { news: CommitNews; sent: Message[] } {
  const news = new CommitNews(() => false);
  const sent: Message[] = [];
  news.heard(createMessage({ ...RESPONSE, context: Uint8Array.of(1) }), sent);
  for (const commit of [1, 2]) news.send(createMessage({ ...NEWS, commit }), sent);
  assert.deepEqual(sent, []);
  return { news, sent };
}

test("a follower that is not heard from is told of the third commit", () => {
  const { news, sent } = holdTwoCommits();
  news.send(createMessage({ ...NEWS, commit: 3 }), sent);
  assert.deepEqual(sent.map(({ commit }) => commit), [3]);
});

test("a follower where somebody waits by now is told of the newest commit", () => {
  const { news, sent } = holdTwoCommits();
  news.heard(createMessage(RESPONSE), sent);
  assert.deepEqual(sent.map(({ commit }) => commit), [2]);
});

test("a follower with watchers applies at once, without a tick", async () => {
  const machine = (state: ListState, nodeId: number) => new WatchedMachine(state, nodeId);
  await withResource(await TestCluster.open({ machine }), async (cluster) => {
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

test("a write and a read on a follower are answered without a tick", async () => {
  await withResource(await TestCluster.open(), async (cluster) => {
    const leader = await cluster.leader();
    const [writer, reader] = cluster.others(leader);
    await cluster.ticks(2);
    const answers: string[] = [];
    void cluster.node(writer).propose(command("a")).then(() => answers.push("written"));
    await settle();
    assert.deepEqual(answers, ["written"]);
    void cluster.node(reader).read().then(() => answers.push("read"));
    await settle();
    assert.deepEqual(answers, ["written", "read"]);
    assert.deepEqual(cluster.machine(reader).texts, ["a"]);
  });
});

test("a group with one voter leads without waiting for an election timeout", async () => {
  await withResource(await TestCluster.open({ nodes: 1 }), async (cluster) => {
    await settle();
    assert.equal(cluster.node(1).status().role, "leader");
  });
});
