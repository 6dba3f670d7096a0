import assert from "node:assert/strict";
import { test } from "node:test";
import { createConfState, createMessage } from "../../../src/raft/mod.ts";
import { MemoryStorage } from "../../../src/storage/memory.ts";
import { Peer } from "../../../src/node/peer/peer.ts";

test("a candidate requests votes only after its term and own vote are durable", () => {
  const confState = createConfState({ voters: [1, 2, 3] });
  const initial = { index: 1, term: 1, confState };
  const storage = new MemoryStorage({ regionId: 1, peerId: 1, initial });
  const peer = new Peer({
    id: 1,
    nodeId: 1,
    regionId: 1,
    storage,
    lastApplied: 1,
    epoch: 1,
    random: () => 0,
  });
  peer.handle([{ type: "campaign" }], 0);
  const granted = createMessage({ type: "pre-vote-response", from: 2, to: 1, term: 1 });
  const campaigning = peer.handle([{ type: "messages", messages: [granted] }], 0);
  assert.equal(peer.state, "candidate");
  assert.deepEqual(campaigning.messages, []);
  const [{ id, write }] = campaigning.appends;
  assert.deepEqual([write.hardState?.currentTerm, write.hardState?.votedFor], [1, 1]);
  const written = peer.handle([{ type: "appended", id }], 0);
  assert.deepEqual(
    written.messages.map(({ type, to, term }) => [type, to, term]),
    [["vote", 2, 1], ["vote", 3, 1]],
  );
});
