/** A voter that lost its data takes no part, message by message. */

import assert from "node:assert/strict";
import { test } from "node:test";
import { Peer, type PeerEffects, ReadRequest } from "../../../src/node/mod.ts";
import {
  createConfState,
  createEntry,
  createMessage,
  type Message,
  type MessageType,
} from "../../../src/raft/mod.ts";
import { MemoryStorage } from "../../../src/storage/memory.ts";

/** Peer 4, which has nothing, and hears from the leader of term 3. */
class Empty {
  readonly #storage = new MemoryStorage({ regionId: 1, peerId: 4 });
  readonly peer = new Peer({
    id: 4,
    nodeId: 4,
    regionId: 1,
    storage: this.#storage,
    lastApplied: 0,
    epoch: 1,
    random: () => 0,
  });

  hear(fields: Partial<Message> & Pick<Message, "type">): PeerEffects {
    const message = createMessage({ from: 1, to: 4, term: 3, ...fields });
    return this.#write(this.peer.handle([{ type: "messages", messages: [message] }], 0));
  }

  #write(effects: PeerEffects): PeerEffects {
    for (const { id, write } of effects.appends) {
      void this.#storage.append(write);
      effects.messages.push(...this.peer.handle([{ type: "appended", id }], 0).messages);
    }
    return effects;
  }
}

function codes({ refused }: PeerEffects): string[] {
  return refused.map(({ code }) => code);
}

function snapshot(voters: number[], votersOutgoing: number[] = []): Message {
  const learners = voters.includes(4) ? [] : [4];
  const confState = createConfState({ voters, votersOutgoing, learners });
  const data = new Uint8Array(0);
  const metadata = { index: 9, term: 3, confState };
  return createMessage({ type: "snapshot", from: 1, to: 4, term: 3, snapshot: { metadata, data } });
}

test("a replica without a log gives no vote", () => {
  for (const type of ["vote", "pre-vote"] satisfies MessageType[]) {
    const replica = new Empty();
    const effects = replica.hear({ type });
    assert.deepEqual([codes(effects), effects.messages], [["VOTER_WITHOUT_LOG"], []]);
    assert.equal(replica.peer.term, 0);
  }
});

test("a replica without a log takes a snapshot as a learner, and none as a voter of either half", () => {
  const { peer } = new Empty();
  assert.equal(peer.rejectionOf(snapshot([1, 2, 3])), undefined);
  assert.equal(peer.rejectionOf(snapshot([1, 2, 4]))?.code, "VOTER_WITHOUT_LOG");
  assert.equal(peer.rejectionOf(snapshot([1, 2], [1, 4]))?.code, "VOTER_WITHOUT_LOG");
});

test("a replica without a log answers heartbeats, but confirms no reads", () => {
  const replica = new Empty();
  const { messages } = replica.hear({ type: "heartbeat", context: Uint8Array.of(1) });
  messages.push(
    ...replica.peer.handle([{ type: "reads", reads: [new ReadRequest(Infinity)] }], 0).messages,
  );
  assert.deepEqual(messages.map(({ type, context }) => [type, context]), [
    ["heartbeat-response", undefined],
    ["read-index", undefined],
  ]);
});

test("a replica that gets a log is trusted from then on", () => {
  const replica = new Empty();
  replica.hear({ type: "append", entries: [createEntry({ index: 1, term: 3 })] });
  const context = Uint8Array.of(1);
  assert.deepEqual(replica.hear({ type: "heartbeat", context }).messages[0].context, context);
  const { messages, refused } = replica.hear({
    type: "vote",
    from: 2,
    term: 4,
    index: 1,
    logTerm: 3,
    context: new TextEncoder().encode("CampaignTransfer"),
  });
  assert.deepEqual([messages.map(({ type }) => type), refused], [["vote-response"], []]);
});
