import assert from "node:assert/strict";
import { test } from "node:test";
import {
  decodeMemberList,
  encodeMemberList,
  type MemberList,
  NO_MEMBERS,
  snapshotMembers,
} from "../../src/base/members.ts";
import { createConfState, createMessage } from "../../src/raft/mod.ts";
import { MemoryStorage } from "../../src/storage/mod.ts";
import { decodeMessage, encodeMessage } from "../../src/transport/wire/mod.ts";

function snapshotWith(members: Uint8Array | undefined) {
  const metadata = { index: 5, term: 1, confState: createConfState({ voters: [1] }), members };
  return { metadata, data: new Uint8Array(0) };
}

function received(members: Uint8Array | undefined) {
  const message = createMessage({ type: "snapshot", snapshot: snapshotWith(members) });
  return decodeMessage(encodeMessage(message)).snapshot!.metadata;
}

test("every field of a member list survives the wire", () => {
  const versions = {
    version: 1,
    libraryVersion: 3,
    build: "b",
    compatibleBuilds: ["a"],
    isHeld: true,
  };
  const list: Required<MemberList> = {
    records: [
      { peerId: 1, nodeId: 2, address: "a:1", clientAddress: "https://a:2", name: "ü", versions },
      { peerId: 3, nodeId: 4, becomesVoter: true, replaces: 1, joinToken: "t", isSelfAdded: true },
    ],
    removed: [2, 2 ** 52],
    removedNames: ["old"],
    upgrades: [{ index: 4, versions }],
    announced: versions,
    repairs: {
      findings: [{
        peerId: 3,
        index: 2,
        isStopped: true,
        differsFrom: [1],
        cause: "c",
        recordedAt: 3,
      }],
      rebuilds: [{ peerId: 3, source: 1, index: 4, isRunning: true, failure: "f", keptAt: "k" }],
    },
  };
  assert.deepEqual(snapshotMembers(received(encodeMemberList(list))), list);
});

test("the wire distinguishes an empty member list from an absent one", () => {
  assert.deepEqual(snapshotMembers(received(encodeMemberList(NO_MEMBERS))), NO_MEMBERS);
  assert.equal(snapshotMembers(received(undefined)), undefined);
});

test("decodeMemberList() omits invalid addresses and names", () => {
  const record = { peerId: 1, nodeId: 1, address: "a", clientAddress: "b", name: "n".repeat(254) };
  const { records } = decodeMemberList(encodeMemberList({ records: [record], removed: [] }));
  assert.deepEqual(records, [{ peerId: 1, nodeId: 1 }]);
});

test("the wire and the storage reject a malformed member list", async () => {
  const withoutId = encodeMemberList({ records: [{ peerId: 1, nodeId: 0 }], removed: [] });
  for (const members of [withoutId, withoutId.subarray(0, -1)]) {
    assert.throws(() => received(members), { name: "WireError" });
    const storage = new MemoryStorage({ regionId: 1, peerId: 1 });
    await assert.rejects(storage.append({ snapshot: snapshotWith(members) }), {
      code: "STORAGE_OPTION",
    });
  }
});

test("decodeMemberList() rejects bytes that passed through JSON", () => {
  const text = JSON.stringify(encodeMemberList({ records: [], removed: [3] }));
  assert.throws(() => decodeMemberList(JSON.parse(text)), /must be a Uint8Array/);
});
