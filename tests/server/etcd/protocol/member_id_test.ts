/** Member IDs, which must never be confused with node IDs. */

import assert from "node:assert/strict";
import { test } from "node:test";
import { formatMemberId, memberIdOf } from "../../../../src/server/etcd/mod.ts";

const nodeIds = [...Array.from({ length: 300 }, (_, at) => at + 1), Number.MAX_SAFE_INTEGER];

test("member IDs are unique and cannot be mistaken for decimal node IDs", () => {
  const ids = nodeIds.map((nodeId) => memberIdOf("shop", nodeId));
  assert.equal(new Set(ids).size, nodeIds.length);
  for (const id of ids) assert.match(formatMemberId(id), /^[a-f][0-9a-f]{12}$/);
});

test("member IDs survive JSON.parse() exactly", () => {
  for (const nodeId of nodeIds) {
    const id = memberIdOf("shop", nodeId);
    assert.equal(BigInt(JSON.parse(`${id}`)), id);
  }
});

test("a member ID is deterministic and depends on the cluster ID", () => {
  assert.equal(formatMemberId(memberIdOf("shop", 1)), "f4f621837f147");
  assert.notEqual(memberIdOf("shop", 1), memberIdOf("shop-2", 1));
});
