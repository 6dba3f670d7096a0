/** Tests which snapshots a replica accepts during its rebuild, and the outcome that it reports. */

import assert from "node:assert/strict";
import { test } from "node:test";
import { Replacement, type ReplacementDeps } from "../../../src/node/divergence/replacement.ts";
import { SnapshotContext } from "../../../src/proto/generated/raft.ts";
import type { Message } from "../../../src/raft/mod.ts";
import { encodeMemberList, NO_MEMBERS } from "../../../src/base/members.ts";

const [TARGET, SOURCE, OTHER] = [1, 2, 3];
const rebuilds = [{
  peerId: TARGET,
  source: SOURCE,
  index: 7,
  isRunning: true,
  failure: "",
  keptAt: "",
}];
const members = { ...NO_MEMBERS, repairs: { findings: [], rebuilds } };

/** Returns the receiving side of a target that has no state to keep. */
function target(): Replacement {
  return new Replacement({
    peer: { id: TARGET, members, confStateIndex: 7 },
    stateMachine: { lastApplied: () => 0 },
    provenance: { add() {} },
    receiveFailures: { succeeded() {} },
    changed() {},
  } as unknown as ReplacementDeps);
}

/** Offers a snapshot at index 8. Returns whether it is accepted. */
async function offer(replacement: Replacement, from: number, isNeeded = false): Promise<boolean> {
  const context = SnapshotContext.encode({ isNeeded });
  const message = {
    from,
    context,
    snapshot: { metadata: { index: 8, members: encodeMemberList(members) } },
  };
  const prepare = replacement.admit(message as unknown as Message);
  if (typeof prepare === "string") return false;
  await prepare();
  return true;
}

test("a repeated offer does not erase the outcome of a rebuild", async () => {
  const replacement = target();
  await offer(replacement, SOURCE);
  replacement.replaced(8, true);
  await offer(replacement, SOURCE);
  assert.deepEqual(replacement.outcome, { index: 7, keptAt: "", failure: "" });
});

test("another member's snapshot is accepted only for the quorum, and fails the rebuild", async () => {
  const replacement = target();
  assert.equal(await offer(replacement, OTHER), false);
  assert.equal(await offer(replacement, OTHER, true), true);
  replacement.replaced(8, true);
  assert.match(replacement.outcome!.failure, /the quorum needed it/);
});
