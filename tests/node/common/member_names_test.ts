/** Tests how texts that leave a node name members and regions. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { TestCluster } from "../../../src/embed/testing/mod.ts";
import { markedCause, markedFailure, MemberNames } from "../../../src/node/common/member_names.ts";
import { StateMachineError } from "../../../src/node/mod.ts";
import { StorageError } from "../../../src/storage/mod.ts";
import { RecordingLogger } from "../../harness/manual_cluster.ts";
import { until } from "../../harness/wait.ts";
import { withResource } from "../../harness/with_resource.ts";

const MEMBERS = [
  { peerId: 1, nodeId: 2, name: "a" },
  { peerId: 2, nodeId: 1, name: "b" },
  { peerId: 3, nodeId: 3 },
  { peerId: 4, nodeId: 4, name: "c" },
  { peerId: 5, nodeId: 5, name: "c" },
];

test("IDs become names, and stay where a name is missing or shared", () => {
  const names = new MemberNames(() => MEMBERS, 1, new RecordingLogger());
  const cases = {
    "peer 1, 2 ticks after node 1": "a, 2 ticks after b",
    "voters (peers 1, 2, 3)": "voters (a, b, peer 3)",
    "nodes 3 and 9, peer 12, ID 1": "nodes 3 and 9, peer 12, ID 1",
    "peer 5 replaced peer 4": "c (ID 5) replaced c (ID 4)",
  };
  for (const [text, named] of Object.entries(cases)) assert.equal(names.inText(text), named);
  const error = names.inError(new Error("peer 1 is down"));
  assert.equal(error.message, "a is down");
  assert.doesNotMatch(error.stack!, /peer 1/);
});

test("log lines mention a region only on a node that has several", () => {
  const logger = new RecordingLogger();
  for (const soleRegionId of [7, undefined]) {
    const names = new MemberNames(() => MEMBERS, soleRegionId, logger);
    names.logger(7).info("peer 1 leads");
    names.logger().info("the inbox of region 7 is full");
  }
  assert.deepEqual(logger.lines, [
    "info a leads",
    "info the inbox is full",
    "info region 7: a leads",
    "info the inbox of region 7 is full",
  ]);
});

const FOREIGN = "no route from node 2 to peers 1, 2 in region 1";

test("exceptions, table names and paths are not rewritten", () => {
  const names = new MemberNames(() => MEMBERS, 1, new RecordingLogger());
  const inCause = (cause: string) => names.inText(markedCause(cause));
  assert.equal(
    inCause(`the command threw on peer 1: ${FOREIGN}`),
    `the command threw on a: ${FOREIGN}`,
  );
  assert.equal(inCause('the rows differ in table "node 2"'), 'the rows differ in table "node 2"');
  const failure = new StorageError("STORAGE_CORRUPT", "node 2/raft.db is corrupt");
  assert.equal(names.inText(markedFailure(failure)), failure.message);
  const withoutRegion = new MemberNames(() => MEMBERS, undefined, new RecordingLogger());
  assert.equal(withoutRegion.inText(markedFailure(failure)), failure.message);
});

test("a node logs the application's exceptions unchanged", async () => {
  const logger = new RecordingLogger();
  const machine = () => ({
    apply() {
      throw new StateMachineError(FOREIGN);
    },
    snapshot: () => new Uint8Array(),
    restore() {},
  });
  await withResource(await TestCluster.open({ size: 1, machine, logger }), async (cluster) => {
    const { node } = await cluster.leader();
    node.whileLeader(() => Promise.reject(new Error(FOREIGN)));
    await until("the task fails", () => logger.lines.some((line) => line.includes("leader task")));
    await assert.rejects(node.propose(Uint8Array.of(1), { timeoutMs: 60_000 }));
    await node.stopped;
    const lines = logger.lines.filter((line) => line.includes("no route"));
    assert.ok(lines.some((line) => line.includes("is stopping")));
    for (const line of lines) assert.ok(line.endsWith(FOREIGN), line);
  });
});
