/** `Node.changes` on real nodes. */

import assert from "node:assert/strict";
import { getEventListeners } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { type Change, json, Node, StateMachineError } from "../../../src/node/mod.ts";
import {
  ChangeFeed,
  QUEUE_BYTES_MAX,
  QUEUE_ENTRIES_MAX,
} from "../../../src/node/region/change_feed.ts";
import { Database, SqliteMachine } from "../../../src/api/sqlite.ts";
import { MemoryNodeStorage } from "../../../src/storage/memory.ts";
import { TestCluster } from "../../../src/embed/testing/mod.ts";
import { MemoryNetwork } from "../../../src/transport/mod.ts";
import { fullTest, integrationTest } from "../../harness/tiers.ts";
import { ManualCluster, settle } from "../../harness/manual_cluster.ts";
import { withResource } from "../../harness/with_resource.ts";
import { command } from "../../harness/list_machine.ts";

const LONG = { timeoutMs: 30_000 };
const DONE = { done: true, value: undefined };

/** A list whose result is its live state. */
class List {
  items: string[] = [];
  apply(item: string): unknown {
    if (item === "fatal") throw new StateMachineError("broken");
    if (item === "rejected") throw new Error("rejected");
    if (item === "function") return () => {};
    this.items.push(item);
    return this.items;
  }
  snapshot = () => json().encode(this.items);
  restore = (bytes: Uint8Array) => void (this.items = json<string[]>().decode(bytes));
}

function openList(id = 1, ids = [1], network = new MemoryNetwork()) {
  const replica = () => ({ machine: new List(), commands: json(), results: json() });
  return Node.open<string, string[]>({
    id,
    storage: new MemoryNodeStorage({ id, cluster: "a" }),
    transport: network.transport(id),
    regions: [{
      ...replica(),
      members: ids.map((peerId) => ({ peerId, address: `127.0.0.1:${peerId}` })),
    }],
    replicas: { open: replica },
    tickMs: 10,
    requestTimeoutMs: LONG.timeoutMs,
  });
}

async function withNode(run: (node: Node<string, string[]>) => Promise<void>): Promise<void> {
  const node = await openList();
  await run(node).finally(() => node.stop());
}

/** Reads to the end, and returns the commands. */
async function commandsOf<Command>(changes: AsyncIterable<Change<Command>>): Promise<unknown[]> {
  return (await Array.fromAsync(changes)).map((change) =>
    change.type === "command" ? change.command : change.reason
  );
}

integrationTest(
  "readers opened before bootstrap get the same changes on every member",
  async () => {
    const network = new MemoryNetwork();
    const first = await openList(1, [1, 2], network);
    const early = first.changes();
    const second = await openList(2, [1, 2], network);
    try {
      const readers = [early, second.changes()];
      const { index } = await second.propose("a");
      for (const reader of readers) {
        const expected = { type: "command", index, command: "a", result: ["a"] };
        assert.deepEqual((await reader.next()).value, expected);
      }
    } finally {
      await Promise.all([first, second].map((node) => node.stop({ handoverMs: 0 })));
    }
  },
);

integrationTest(
  "changes() omits earlier and rejected commands, duplicates and session entries",
  () =>
    withNode(async (node) => {
      await node.propose("earlier");
      const changes = node.changes();
      await assert.rejects(node.propose("rejected"), { code: "APPLY" });
      const session = { id: await node.openSessionId(), sequence: 1, acknowledged: 0 };
      await node.propose("once", { session });
      await node.propose("once", { session });
      await node.closeSessionId(session.id);
      await assert.rejects(node.propose("expired", { session }), { code: "SESSION_EXPIRED" });
      await node.propose("last");
      await node.stop();
      assert.deepEqual(await commandsOf(changes), ["once", "last"]);
    }),
);

integrationTest(
  "changes() yields the tables of a SQL write after its transaction",
  async () => {
    const directory = mkdtempSync(join(tmpdir(), "flaredb-changes-"));
    const machine = new SqliteMachine({ path: join(directory, "app.db") });
    const node = await Node.open({
      id: 1,
      storage: new MemoryNodeStorage({ id: 1, cluster: "a" }),
      transport: new MemoryNetwork().transport(1),
      regions: [{ machine, members: [{ peerId: 1 }] }],
      tickMs: 10,
    });
    try {
      const db = Database.of(node);
      await db.migrate(["CREATE TABLE t (v)"]);
      const seen = db.changes().next().then(async ({ value }) => [
        value.tables,
        await db.with({ consistency: "local" }).all("SELECT v FROM t"),
      ]);
      await db.run("INSERT INTO t VALUES (5)");
      assert.deepEqual(await seen, [["t"], [{ v: 5 }]]);
    } finally {
      await node.stop();
      rmSync(directory, { recursive: true });
    }
  },
);

integrationTest(
  "a result is isolated from later commands, the proposer and other readers",
  () =>
    withNode(async (node) => {
      const readers = [node.changes(), node.changes()];
      const [{ result }] = await Promise.all([node.propose("a"), node.propose("b")]);
      result.push("proposer");
      for (const reader of readers) {
        for (const expected of [["a"], ["a", "b"]]) {
          const { value } = await reader.next();
          assert.deepEqual(value.result, expected);
          value.result.push("reader");
        }
      }
    }),
);

fullTest("a reader that reloads after a snapshot has no gap or duplicate", async () => {
  const cluster = await TestCluster.open({
    machine: () => new List(),
    commands: json<string>(),
    compaction: { entriesMax: 10, keepEntries: 2, laggingEntriesMax: 10 },
  });
  try {
    const { id, node } = await cluster.leader();
    const lagging = cluster.members.find((member) => member.id !== id)!;
    const changes = lagging.node.changes();
    const behind = node.status().lastApplied + 1;
    cluster.partition([lagging.id]);
    while (node.logEntries(0, 1)[0].index <= behind + 1) await node.propose("missed", LONG);
    cluster.heal();
    const { value } = await changes.next();
    const copy = [...lagging.machine.items];
    assert.deepEqual([value.type, value.reason], ["reload", "snapshot"]);
    const { result } = await lagging.node.propose("last", LONG);
    while (copy.at(-1) !== "last") copy.push((await changes.next()).value.command);
    assert.deepEqual(copy, result);
  } finally {
    await cluster.close();
  }
});

test("a follower with a reader learns of a commit without a heartbeat", async () => {
  await withResource(await ManualCluster.open(), async (cluster) => {
    const leader = await cluster.leader();
    const [watched, other] = cluster.others(leader).map((id) => cluster.node(id));
    watched.changes();
    const { index } = await cluster.node(leader).propose(command("a"));
    await settle();
    assert.equal(watched.status().lastApplied, index);
    assert.ok(other.status().lastApplied < index);
  });
});

integrationTest(
  "return() and a signal end a pending read and release the listener",
  () =>
    withNode(async (node) => {
      const controller = new AbortController();
      const { signal } = controller;
      const returned = node.changes({ signal });
      const pending = returned.next();
      await returned.return!();
      assert.deepEqual(await pending, DONE);
      assert.equal(getEventListeners(signal, "abort").length, 0);
      const cancelled = node.changes({ signal }).next();
      controller.abort();
      await assert.rejects(cancelled, { code: "CANCELLED" });
      await assert.rejects(node.changes({ signal }).next(), { code: "CANCELLED" });
    }),
);

integrationTest("a node failure ends the iteration with its cause", () =>
  withNode(async (node) => {
    const ended = assert.rejects(node.changes().next(), { code: "STOPPED", message: /broken/ });
    await assert.rejects(node.propose("fatal"));
    await ended;
    assert.throws(() => node.changes(), { code: "STOPPED" });
  }));

integrationTest(
  "a result that cannot be copied fails the reader, not the node",
  () =>
    withNode(async (node) => {
      const changes = node.changes();
      await node.propose("function");
      await assert.rejects(changes.next(), /cannot copy the result at index/);
      await node.propose("a");
    }),
);

integrationTest(
  "a reader follows one region until it is destroyed",
  () =>
    withNode(async (node) => {
      await node.createRegion({ regionId: 7, members: [{ peerId: 1 }] });
      const changes = node.changes({ regionId: 7 });
      await node.propose("default");
      await node.propose("seven", { regionId: 7 });
      await node.destroyRegion(7);
      assert.equal((await changes.next()).value.command, "seven");
      await assert.rejects(changes.next(), { code: "UNKNOWN_REGION" });
    }),
);

/** A feed whose batches the test applies. */
function manualFeed() {
  let index = 0;
  const feed = new ChangeFeed({ lastApplied: () => index });
  const apply = (bytes: Uint8Array, result?: unknown) =>
    feed.applied([{ index: ++index, term: 1, timeMs: 0, version: 0, bytes }], [result]);
  return { feed, apply };
}

const [SMALL, HALF] = [new Uint8Array(1), new Uint8Array(QUEUE_BYTES_MAX / 2)];
for (
  const [limit, count, bytes, result] of [
    ["entries", QUEUE_ENTRIES_MAX + 1, SMALL, 0],
    ["command bytes", 2, HALF, 0],
    ["result bytes", 2, SMALL, { rows: new Map([[1, [HALF]]]) }],
  ] as const
) {
  test(`a reader that exceeds the limit on ${limit} reloads, and others continue`, async () => {
    const { feed, apply } = manualFeed();
    const [slow, fast] = [feed.open(undefined), feed.open(undefined)];
    for (let index = 1; index <= count; index++) {
      apply(bytes, result);
      assert.equal((await fast.next()).value.type, "command");
    }
    assert.deepEqual((await slow.next()).value, {
      type: "reload",
      index: count,
      reason: "overflow",
    });
    apply(SMALL);
    assert.equal((await slow.next()).value.index, count + 1);
  });
}

test("a reload waits for an asynchronous batch, which could change the state under it", async () => {
  const { feed, apply } = manualFeed();
  const changes = feed.open(undefined);
  apply(HALF);
  apply(HALF);
  feed.applying();
  const reload = changes.next();
  apply(SMALL);
  assert.equal((await reload).value.index, 3);
});

test("results are not read once the last reader has left", async () => {
  const { feed, apply } = manualFeed();
  let reads = 0;
  await feed.open(undefined).return!();
  apply(SMALL, Object.defineProperty({}, "field", { enumerable: true, get: () => reads++ }));
  assert.deepEqual([reads, feed.hasReaders], [0, false]);
});
