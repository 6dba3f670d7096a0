import assert from "node:assert/strict";
import { test } from "node:test";
import { createPeerEffects, type PeerEffects } from "../../../src/node/contract/events.ts";
import { PeerCounters } from "../../../src/node/contract/status.ts";
import { Followers } from "../../../src/node/peer/followers.ts";
import { PACE_MS, SendPolicy } from "../../../src/node/peer/send_policy.ts";
import {
  createConfState,
  createEntry,
  createMessage,
  type Message,
} from "../../../src/raft/mod.ts";

const TERM = 2;
const APPEND_BYTES_MAX = 1000;
const NO_WAITERS = Uint8Array.of(1);

function append(to: number, index: number, bytes = 1): Message {
  const entries = [createEntry({ index, term: TERM, command: new Uint8Array(bytes) })];
  const previous = { index: index - 1, logTerm: TERM, commit: index - 1 };
  return createMessage({ type: "append", to, term: TERM, entries, ...previous });
}

function heartbeat(to: number): Message {
  return createMessage({ type: "heartbeat", to, term: TERM });
}

/** The pacing of leader 1, whose followers acknowledged entry 1 in ascending order at time 0. */
class Leader {
  readonly #pacing: SendPolicy;
  wakeAt = Infinity;

  constructor(voters = [1, 2, 3]) {
    this.#pacing = new SendPolicy({
      followers: new Followers(),
      counters: new PeerCounters(),
      appendBytesMax: APPEND_BYTES_MAX,
      voters: () => voters,
      hasWaiters: () => false,
    });
    for (const id of voters.slice(1)) this.acknowledged(id, 1);
    this.send(0, voters.slice(1).map((id) => heartbeat(id)));
  }

  receive(fields: Parameters<typeof createMessage>[0]): void {
    this.#pacing.received(createMessage({ to: 1, term: TERM, ...fields }), TERM);
  }

  acknowledged(from: number, index: number): void {
    this.receive({ type: "append-response", from, index, context: NO_WAITERS });
  }

  /** Returns the messages that leave at `now`. */
  send(now: number, messages: Message[] = [], apply?: PeerEffects["apply"]): Message[] {
    const effects = { ...createPeerEffects(), messages, apply };
    this.#pacing.pace(effects, now);
    this.wakeAt = effects.wakeAt;
    return effects.messages;
  }
}

test("appends to a spare follower are merged, and sent when the interval ends", () => {
  const leader = new Leader();
  assert.deepEqual(leader.send(1, [append(2, 2), append(3, 2)]), [append(2, 2)]);
  assert.deepEqual(leader.send(2, [append(2, 3), append(3, 3)]), [append(2, 3)]);
  assert.equal(leader.wakeAt, PACE_MS);
  const entries = [2, 3].flatMap((index) => append(3, index).entries);
  assert.deepEqual(leader.send(PACE_MS), [{ ...append(3, 2), entries, commit: 2 }]);
  assert.equal(leader.wakeAt, Infinity);
});

test("a commit notification and the appends that follow it leave as one message", () => {
  const notification = { ...append(2, 2), entries: [] };
  const entries = [2, 3].flatMap((index) => append(2, index).entries);
  const leader = new Leader();
  leader.receive({ type: "propose", from: 2 });
  assert.deepEqual(
    leader.send(1, [notification, append(2, 2), append(2, 3)]),
    [{ ...append(2, 2), entries, commit: 2 }],
  );
});

/** Returns a leader that has deferred two commit notifications to follower 2. */
function deferTwoCommits(): Leader {
  const leader = new Leader();
  for (const commit of [1, 2]) assert.deepEqual(leader.send(1, [notification(commit)]), []);
  assert.equal(leader.wakeAt, Infinity);
  return leader;
}

function notification(commit: number): Message {
  return createMessage({ type: "append", to: 2, term: TERM, commit });
}

test("an unresponsive follower is notified of the third commit", () => {
  assert.deepEqual(deferTwoCommits().send(1, [notification(3)]), [notification(3)]);
});

test("a follower that gains a waiter is notified of the latest commit", () => {
  const leader = deferTwoCommits();
  leader.receive({ type: "append-response", from: 2 });
  assert.deepEqual(leader.send(1), [notification(2)]);
});

test("a spare follower that got no message for an interval gets the next at once", () => {
  assert.deepEqual(new Leader().send(PACE_MS, [append(3, 2)]), [append(3, 2)]);
});

test("enough followers for a quorum are never paced, and neither is a learner", () => {
  for (const [voters, prompt] of [[2, [2]], [4, [2, 3]], [5, [2, 3]]] as const) {
    const ids = Array.from({ length: voters }, (_, at) => at + 1);
    const leader = new Leader(ids);
    leader.acknowledged(9, 1);
    const sent = leader.send(1, [...ids.slice(1), 9].map((id) => append(id, 2)));
    assert.deepEqual(sent.map(({ to }) => to).sort(), [...prompt, 9]);
  }
});

test("a spare follower that responds first takes over from the other", () => {
  const leader = new Leader();
  leader.send(PACE_MS, [append(2, 2), append(3, 2)]);
  leader.acknowledged(3, 2);
  leader.acknowledged(2, 2);
  assert.deepEqual(leader.send(PACE_MS, [append(2, 3), append(3, 3)]), [append(3, 3)]);
});

test("a follower that has waiters or rejects an append gets its held messages at once", () => {
  const signals = [
    { type: "propose" },
    { type: "read-index" },
    { type: "append-response", index: 1 },
    { type: "append-response", reject: true, context: NO_WAITERS },
  ] as const;
  for (const signal of signals) {
    const leader = new Leader();
    leader.send(1, [append(3, 2)]);
    leader.receive({ ...signal, from: 3 });
    assert.deepEqual(leader.send(1), [append(3, 2)], signal.type);
  }
});

test("a message that cannot be merged is sent at once, after the held append", () => {
  const transfer = createMessage({ type: "timeout-now", to: 3, term: TERM });
  const laterTerm = { ...append(3, 3), term: TERM + 1 };
  const tooLarge = append(3, 3, APPEND_BYTES_MAX - 10);
  for (const message of [heartbeat(3), transfer, laterTerm, append(3, 2), tooLarge]) {
    assert.deepEqual(new Leader().send(1, [append(3, 2), message]), [append(3, 2), message]);
  }
});

test("held messages are sent before a configuration change, which ends pacing", () => {
  const leader = new Leader();
  const members = { records: [], removed: [] };
  const change = {
    type: "configuration",
    confState: createConfState(),
    members,
    index: 2,
  } as const;
  assert.deepEqual(leader.send(1, [append(3, 2)], change), [append(3, 2)]);
  assert.deepEqual(leader.send(1, [append(3, 3)]), [append(3, 3)]);
});
