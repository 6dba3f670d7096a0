/** Scheduling of ReadIndex rounds. */

import assert from "node:assert/strict";
import { test } from "node:test";
import { type PeerEffects, ReadRequest } from "../../../src/node/mod.ts";
import { ScriptedLeader } from "../support/scripted_leader.ts";

function readEvent() {
  return { type: "reads", reads: [new ReadRequest(Infinity)] } as const;
}

function heartbeatsTo(member: number, { messages }: PeerEffects) {
  return messages.filter(({ type, to }) => type === "heartbeat" && to === member);
}

test("a follower starts the next read round as soon as the previous one is confirmed", () => {
  const follower = new ScriptedLeader();
  follower.receive({ type: "heartbeat", from: 2, term: 2 });
  assert.equal(follower.peer.state, "follower");
  const [{ to, entries }] = follower.handle(readEvent()).messages;
  assert.equal(to, 2);
  assert.deepEqual(follower.handle(readEvent()).messages, []);
  const response = { type: "read-index-response", from: 2, term: 2, index: 2, entries } as const;
  const next = follower.receive(response);
  assert.equal(next.readable.length, 1);
  assert.deepEqual(next.messages.map(({ type, to }) => [type, to]), [["read-index", 2]]);
});

test("a follower's read request counts toward the quorum once it has acknowledged a heartbeat", () => {
  const follower = new ScriptedLeader();
  const receive = (message: Parameters<typeof follower.receive>[0]) =>
    follower.finish(follower.receive(message));
  const confirms = (): boolean => {
    const [{ type, entries, context }] = follower.handle(readEvent()).messages;
    assert.equal(type, "read-index");
    follower.receive({ type: "read-index-response", from: 2, index: 2, term: 0, entries });
    return context !== undefined;
  };
  receive({ type: "heartbeat", from: 2, term: 2 });
  assert.equal(confirms(), true);
  receive({ type: "append", from: 3, term: 3, index: 2, logTerm: 1 });
  assert.equal(confirms(), false);
  receive({ type: "heartbeat", from: 3, term: 3 });
  assert.equal(confirms(), true);
  receive({ type: "heartbeat", from: 3, term: 3, commit: 9 });
  assert.equal(confirms(), false, "the follower has lost log entries");
});

test("a leader starts the next read round as soon as the previous one is confirmed", () => {
  const leader = new ScriptedLeader();
  const [{ context }] = heartbeatsTo(2, leader.handle(readEvent()));
  assert.deepEqual(leader.handle(readEvent()).messages, []);
  const next = leader.receive({ type: "heartbeat-response", from: 2, context });
  assert.equal(next.readable.length, 1);
  const [heartbeat] = heartbeatsTo(2, next);
  assert.notDeepEqual(heartbeat.context, context, "the new round must have a new context");
  const late = leader.receive({ type: "heartbeat-response", from: 3, context });
  assert.equal(
    late.readable.length,
    0,
    "a response to the previous round must not confirm the next",
  );
  const last = leader.receive({ type: "heartbeat-response", from: 3, context: heartbeat.context });
  assert.equal(last.readable.length, 1);
});
