/** Tests how texts that leave a node name members and regions. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { TestCluster } from "../../../src/embed/testing/mod.ts";
import { MemberNames, requestFailure } from "../../../src/node/common/member_names.ts";
import { StateMachineError } from "../../../src/node/mod.ts";
import { NoResponseError } from "../../../src/transport/contract.ts";
import { RecordingLogger } from "../../harness/manual_cluster.ts";
import { until } from "../../harness/wait.ts";
import { withResource } from "../../harness/with_resource.ts";
import { integrationTest } from "../../harness/tiers.ts";

const MEMBERS = [
  { peerId: 1, nodeId: 2, name: "a" },
  { peerId: 2, nodeId: 1, name: "b" },
  { peerId: 3, nodeId: 3 },
  { peerId: 4, nodeId: 4, name: "c" },
  { peerId: 5, nodeId: 5, name: "c" },
];

test("IDs become names, and stay where a name is missing or shared", () => {
  const names = new MemberNames(() => MEMBERS, 1, new RecordingLogger());
  const describe = names.describer();
  assert.equal(describe("peer", 1), "a");
  assert.equal(describe("node", 1), "b");
  assert.equal(describe("peer", 1, 2, 3), "a, b, peer 3");
  assert.equal(describe("node", 3, 9), "nodes 3, 9");
  assert.equal(describe("peer", 12), "peer 12");
  assert.equal(describe("peer", 5, 4), "c (ID 5), c (ID 4)");
});

test("log lines mention a region only on a node that has several", () => {
  const logger = new RecordingLogger();
  for (const soleRegionId of [7, undefined]) {
    const names = new MemberNames(() => MEMBERS, soleRegionId, logger);
    names.logger(7).info(`${names.describer(7)("peer", 1)} leads`);
    names.logger().info(`the inbox${names.ofRegion(7)} is full`);
  }
  assert.deepEqual(logger.lines, [
    "info a leads",
    "info the inbox is full",
    "info region 7: a leads",
    "info the inbox of region 7 is full",
  ]);
});

const FOREIGN = "no route from node 2 to peers 1, 2 in region 1";

test("a failed request names its node, and quotes the reason unchanged", () => {
  const error = new NoResponseError(2, FOREIGN, false);
  assert.equal(requestFailure("a", error), `request to a failed: ${FOREIGN}`);
});

integrationTest("a node logs the application's exceptions unchanged", async () => {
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
