/** Message handling on a voter that lost its data. */

import assert from "node:assert/strict";
import { test } from "node:test";
import { type PeerEffects, ReadRequest } from "../../../src/node/mod.ts";
import {
  createConfState,
  createEntry,
  createMessage,
  type Message,
  type MessageType,
} from "../../../src/raft/mod.ts";
import { MemoryStorage } from "../../../src/storage/memory.ts";
import { Peer } from "../../../src/node/peer/peer.ts";

/** Peer 4 with an empty log, receiving messages from the leader of term 3. */
class EmptyReplica {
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

  receive(fields: Partial<Message> & Pick<Message, "type">): PeerEffects {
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

function codes({ messageErrors }: PeerEffects): string[] {
  return messageErrors.map(({ code }) => code);
}

function snapshot(voters: number[], votersOutgoing: number[] = []): Message {
  const learners = voters.includes(4) ? [] : [4];
  const confState = createConfState({ voters, votersOutgoing, learners });
  const data = new Uint8Array(0);
  const metadata = { index: 9, term: 3, confState };
  return createMessage({ type: "snapshot", from: 1, to: 4, term: 3, snapshot: { metadata, data } });
}

test("a replica without a log does not vote", () => {
  for (const type of ["vote", "pre-vote"] satisfies MessageType[]) {
    const replica = new EmptyReplica();
    const effects = replica.receive({ type });
    assert.deepEqual([codes(effects), effects.messages], [["VOTER_WITHOUT_LOG"], []]);
    assert.equal(replica.peer.term, 0);
  }
});

test("a replica without a log accepts a snapshot as a learner, but not as an incoming or outgoing voter", () => {
  const { peer } = new EmptyReplica();
  assert.equal(peer.rejectionOf(snapshot([1, 2, 3])), undefined);
  assert.equal(peer.rejectionOf(snapshot([1, 2, 4]))?.code, "VOTER_WITHOUT_LOG");
  assert.equal(peer.rejectionOf(snapshot([1, 2], [1, 4]))?.code, "VOTER_WITHOUT_LOG");
});

test("a replica without a log responds to heartbeats but does not confirm reads", () => {
  const replica = new EmptyReplica();
  const { messages } = replica.receive({ type: "heartbeat", context: Uint8Array.of(1) });
  messages.push(
    ...replica.peer.handle([{ type: "reads", reads: [new ReadRequest(Infinity)] }], 0).messages,
  );
  assert.deepEqual(messages.map(({ type, context }) => [type, context]), [
    ["heartbeat-response", undefined],
    ["read-index", undefined],
  ]);
});

test("a replica votes and confirms reads once it has a log", () => {
  const replica = new EmptyReplica();
  replica.receive({ type: "append", entries: [createEntry({ index: 1, term: 3 })] });
  const context = Uint8Array.of(1);
  assert.deepEqual(replica.receive({ type: "heartbeat", context }).messages[0].context, context);
  const { messages, messageErrors } = replica.receive({
    type: "vote",
    from: 2,
    term: 4,
    index: 1,
    logTerm: 3,
    context: new TextEncoder().encode("CampaignTransfer"),
  });
  assert.deepEqual([messages.map(({ type }) => type), messageErrors], [["vote-response"], []]);
});
