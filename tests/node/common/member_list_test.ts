/** Member list updates by configuration changes. */

import assert from "node:assert/strict";
import { test } from "node:test";
import { afterChange } from "../../../src/node/common/member_list.ts";
import { ConfChangeContext } from "../../../src/proto/generated/raft.ts";
import type { ConfChangeV2 } from "../../../src/raft/mod.ts";
import type { MemberList, MemberRecord } from "../../../src/base/members.ts";

const RECORDS: MemberRecord[] = [1, 2, 3, 4].map((peerId) => ({
  peerId,
  nodeId: peerId,
  address: `127.0.0.1:${peerId}`,
}));

function after(list: MemberList, ...changes: ConfChangeV2["changes"]): MemberList {
  return afterChange(list, { transition: "auto", changes, context: undefined }, 2);
}

test("a member removed by joint consensus keeps its record until the joint configuration ends", () => {
  const joint = after(
    { records: RECORDS, removed: [] },
    { type: "remove-node", peerId: 3 },
    { type: "add-node", peerId: 4 },
  );
  assert.deepEqual(joint, { records: RECORDS, removed: [3] });
  const left = after(joint);
  assert.deepEqual(left, { records: RECORDS.toSpliced(2, 1), removed: [3] });
});

test("a member removed by a simple change loses its record immediately", () => {
  const left = after({ records: RECORDS, removed: [] }, { type: "remove-node", peerId: 2 });
  assert.deepEqual(left, { records: RECORDS.toSpliced(1, 1), removed: [2] });
});

test("a removed name is barred until a member has it again", () => {
  const records = RECORDS.map((record, at) => ({ ...record, name: "abcc"[at] }));
  const replaced = after({ records, removed: [] }, { type: "remove-node", peerId: 3 });
  assert.equal(replaced.removedNames, undefined, "its successor has the name");
  const removed = after(replaced, { type: "remove-node", peerId: 2 });
  assert.deepEqual(after(removed, { type: "add-node", peerId: 4 }).removedNames, ["b"]);
  const added = afterChange(removed, {
    transition: "auto",
    changes: [{ type: "add-learner", peerId: 5 }],
    context: ConfChangeContext.encode({ members: [{ peerId: 5, nodeId: 5, name: "b" }] }),
  }, 3);
  assert.equal(added.removedNames, undefined);
});
