/** Tests how texts that leave a node name members and regions. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { MemberNames } from "../../../src/node/common/member_names.ts";
import { RecordingLogger } from "../../harness/manual_cluster.ts";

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
