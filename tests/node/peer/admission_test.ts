/** Messages that a peer rejects before they reach the Raft core. */
import assert from "node:assert/strict";
import { test } from "node:test";
import {
  type ConfChange,
  createConfState,
  createEntry,
  createMessage,
  encodeConfChange,
  type MessageType,
} from "../../../src/raft/mod.ts";
import { MemoryStorage } from "../../../src/storage/mod.ts";
import { encodeProposalId } from "../../../src/node/common/envelope.ts";
import { encodeSessionEntry } from "../../../src/node/sessions/operation.ts";
import { Peer } from "../../../src/node/peer/peer.ts";
import { encodeMemberList } from "../../../src/base/members.ts";

function peer(): Peer {
  const confState = createConfState({ voters: [1, 2, 3] });
  const storage = new MemoryStorage({
    regionId: 1,
    peerId: 1,
    initial: { index: 1, term: 1, confState },
  });
  const random = () => 0;
  return new Peer({ id: 1, nodeId: 1, regionId: 1, storage, lastApplied: 1, epoch: 1, random });
}

test("responses without a term are rejected", () => {
  const types: MessageType[] = [
    "append-response",
    "heartbeat-response",
    "vote-response",
    "timeout-now",
  ];
  for (const type of types) {
    const subject = peer();
    const message = createMessage({ type, from: 2, to: 1, index: 1 });
    const { messageErrors, messages } = subject.handle(
      [{ type: "messages", messages: [message] }],
      0,
    );
    assert.deepEqual(messageErrors.map(({ code }) => code), ["TERM_MISSING"], type);
    assert.deepEqual([subject.state, messages.length], ["follower", 0], type);
  }
});

test("a network response that names the receiver as its sender is rejected", () => {
  for (const type of ["append-response", "vote-response", "pre-vote-response"] as const) {
    const subject = peer();
    const message = createMessage({ type, from: 1, to: 1, term: 1, index: 1 });
    const { messageErrors } = subject.handle([{ type: "messages", messages: [message] }], 0);
    assert.deepEqual(messageErrors.map(({ code }) => code), ["SENDER_IS_RECEIVER"], type);
  }
});

/** Returns the leader of a region from which peer 3 was removed. */
function leader(): Peer {
  const members = { records: [], removed: [3] };
  const initial = {
    index: 1,
    term: 1,
    confState: createConfState({ voters: [1] }),
    members: encodeMemberList(members),
  };
  const storage = new MemoryStorage({ regionId: 1, peerId: 1, initial });
  const random = () => 0;
  const subject = new Peer({
    id: 1,
    nodeId: 1,
    regionId: 1,
    storage,
    lastApplied: 1,
    epoch: 1,
    random,
  });
  const first = subject.handle([{ type: "campaign" }], 0);
  const ids = first.appends.map(({ id }) => id);
  for (const { write } of first.appends) void storage.append(write);
  subject.handle(ids.map((id) => ({ type: "appended", id })), 0);
  assert.equal(subject.state, "leader");
  return subject;
}

test("a leader rejects a forwarded change that reuses a removed member's ID", () => {
  const subject = leader();
  const change: ConfChange = { type: "add-learner", peerId: 3, context: undefined };
  const entries = [createEntry({ type: "conf-change", command: encodeConfChange(change) })];
  const forwarded = createMessage({ type: "propose", from: 2, to: 1, entries });
  const { messageErrors, appends } = subject.handle(
    [{ type: "messages", messages: [forwarded] }],
    0,
  );
  assert.deepEqual(messageErrors.map(({ code }) => code), ["PEER_ID_USED"]);
  assert.equal(appends.length, 0);
});

test("a leader rejects a forwarded proposal that would stop the members that apply it", () => {
  const { term } = leader();
  const envelope = (session?: Uint8Array) => encodeProposalId(2, 1, 1, term, session);
  const keepAlive = encodeSessionEntry({ keepAlive: { index: 1, nonce: 1 } });
  const rejected = ["ENVELOPE_UNKNOWN"];
  for (
    const [name, context, codes] of [
      ["plain", envelope(), []],
      ["session", envelope(keepAlive), []],
      ["unknown kind", envelope().with(0, 3), rejected],
      ["unknown field", Uint8Array.of(...envelope(), 0x10, 1), rejected],
      ["unknown session field", envelope(Uint8Array.of(...keepAlive, 0x78, 1)), rejected],
    ] as const
  ) {
    const entries = [createEntry({ command: Uint8Array.of(1), context })];
    const messages = [createMessage({ type: "propose", from: 2, to: 1, entries })];
    const { messageErrors, appends } = leader().handle([{ type: "messages", messages }], 0);
    assert.deepEqual(messageErrors.map(({ code }) => code), codes, name);
    assert.equal(appends.length, 1 - codes.length, name);
  }
});
