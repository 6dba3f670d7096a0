/** etcd's "unhealthy cluster" rule for membership changes. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { membershipOf } from "../../../../src/server/etcd/member/node_membership.ts";
import type { Node } from "../../../../src/node/mod.ts";

const [OLD, NEW, DOWN] = [5_000, 4_999, undefined];
const LEARNER = 9;

/** Whether node 1 accepts a change when its connections to voters 2, 3, … have these ages. */
async function accepts(change: "add" | "replace" | number, ...ages: (number | undefined)[]) {
  const voters = [0, ...ages].map((_, at) => ({ nodeId: at + 1, voter: true }));
  const node = {
    nodeId: 1,
    members: () => [...voters, { nodeId: LEARNER, voter: false }],
    nextPeerId: () => LEARNER + 1,
    addLearner: () => Promise.resolve(),
    remove: () => Promise.resolve(),
  };
  const connectedMs = (nodeId: number) => nodeId === LEARNER ? OLD : ages[nodeId - 2];
  const membership = membershipOf(node as unknown as Node, { tls: {}, members: [], connectedMs });
  const replaces = change === "replace" ? 3 : undefined;
  const call = { timeoutMs: 1 };
  try {
    if (typeof change === "number") await membership.remove(change, call);
    else await membership.add({ peerAddress: "http://h:1", isLearner: true, replaces }, call);
    return true;
  } catch (error) {
    assert.match(String(error), /etcdserver: unhealthy cluster/);
    return false;
  }
}

test("adding a member needs a quorum of the larger cluster, connected for 5 seconds", async () => {
  assert.equal(await accepts("add"), true);
  assert.equal(await accepts("add", OLD), true);
  assert.equal(await accepts("add", NEW), false);
  assert.equal(await accepts("add", OLD, OLD), true);
  assert.equal(await accepts("add", OLD, NEW), false);
  assert.equal(await accepts("add", OLD, DOWN), false);
  assert.equal(await accepts("add", OLD, OLD, OLD, DOWN), true);
  assert.equal(await accepts("add", OLD, OLD, DOWN, DOWN), false);
});

test("removing a connected voter needs a quorum of the smaller cluster", async () => {
  assert.equal(await accepts(2, OLD), true);
  assert.equal(await accepts(2, OLD, OLD), true);
  assert.equal(await accepts(2, OLD, NEW), false);
  assert.equal(await accepts(2, OLD, DOWN), false);
  assert.equal(await accepts(1, OLD, DOWN), false);
  assert.equal(await accepts(2, OLD, OLD, DOWN), true);
});

test("a learner or a disconnected voter can always be removed, and a voter replaced", async () => {
  assert.equal(await accepts(LEARNER, NEW, DOWN), true);
  assert.equal(await accepts(3, NEW, DOWN), true);
  assert.equal(await accepts("replace", NEW, DOWN), true);
});
