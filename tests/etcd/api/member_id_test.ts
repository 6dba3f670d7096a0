/** The ids of members in the API, which etcdctl, `flaredb` and people must not take for others. */

import assert from "node:assert/strict";
import { test } from "node:test";
import { formatMemberId, memberIdOf } from "../../../src/etcd/mod.ts";

const nodeIds = [...Array.from({ length: 300 }, (_, at) => at + 1), Number.MAX_SAFE_INTEGER];

test("no id of a node is read as that of a member, in whatever base", () => {
  const ids = nodeIds.map((nodeId) => memberIdOf("shop", nodeId));
  assert.equal(new Set(ids).size, nodeIds.length);
  for (const id of ids) assert.match(formatMemberId(id), /^[a-f][0-9a-f]{12}$/);
});

test("JavaScript reads the ids of members exactly from JSON", () => {
  for (const nodeId of nodeIds) {
    const id = memberIdOf("shop", nodeId);
    assert.equal(BigInt(JSON.parse(`${id}`)), id);
  }
});

test("the same node has the same id on every member, and another one in another cluster", () => {
  assert.equal(formatMemberId(memberIdOf("shop", 1)), "f4f621837f147");
  assert.notEqual(memberIdOf("shop", 1), memberIdOf("shop-2", 1));
});
