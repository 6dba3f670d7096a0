/** Invalid messages are rejected with a typed error and without changing state. */
import assert from "node:assert/strict";
import { test } from "node:test";
import {
  APPEND_THREAD,
  APPLY_THREAD,
  createConfState,
  createEntry,
  type EntryType,
  type Message,
  type MessageType,
  type RaftError,
} from "../../src/raft/mod.ts";
import { TERM_MAX } from "../../src/raft/raft.ts";
import { makeLeader, type Member, message, single, visibleState } from "./network.ts";

/** A follower of 2 at term 3 with entries 1 to 3, the first two committed. */
function follower(): Member {
  const member = single();
  const entries = [1, 2, 3].map((index) => createEntry({ index, term: 2 }));
  member.step(message("append", { term: 3, entries, commit: 2 }));
  member.drive();
  return member;
}

/** A leader at term 4 with entries 1 to 3 and its own empty entry. */
const leader = () => makeLeader(follower());

function candidate(): Member {
  const member = follower();
  member.node.campaign();
  member.drive();
  return member;
}

function assertRejected(member: Member, what: Message, code: string, reason?: RegExp): void {
  const before = visibleState(member.node);
  const rejection = member.node.step(what) as RaftError | undefined;
  const label = `${what.type} ${JSON.stringify(what)}`;
  assert.equal(rejection?.code, code, label);
  if (reason !== undefined) assert.match(rejection!.message, reason);
  assert.deepEqual(visibleState(member.node), before, label);
}

/** Asserts that replicas in every role reject the message. */
function assertRejectedByAll(what: Message, code: string, reason?: RegExp): void {
  for (const make of [follower, candidate, leader]) assertRejected(make(), what, code, reason);
}

const confState = createConfState({ voters: [1, 2, 3] });
const snapshot = (index: number, term: number, conf = confState) => ({
  metadata: { index, term, confState: conf },
  data: new Uint8Array(0),
});

test("local message types are rejected from any sender", () => {
  const local: MessageType[] = [
    "hup",
    "beat",
    "unreachable",
    "snapshot-status",
    "check-quorum",
    "forget-leader",
  ];
  for (const type of local) {
    for (const from of [0, 1, 2, APPEND_THREAD]) {
      assertRejectedByAll(message(type, { from, term: 3 }), "LOCAL_MESSAGE");
    }
  }
});

test("storage messages come from the storage threads, and nothing else does", () => {
  const storage: MessageType[] = [
    "storage-append",
    "storage-append-response",
    "storage-apply",
    "storage-apply-response",
  ];
  for (const type of storage) assertRejectedByAll(message(type, { term: 3 }), "LOCAL_MESSAGE");
  for (const from of [APPEND_THREAD, APPLY_THREAD]) {
    for (const type of ["append", "vote", "propose", "append-response"] as const) {
      assertRejectedByAll(message(type, { from, term: 3 }), "LOCAL_MESSAGE");
    }
  }
});

test("storage requests are rejected as storage responses", () => {
  for (const type of ["storage-append", "storage-apply"] as const) {
    assertRejectedByAll(message(type, { from: APPEND_THREAD }), "MESSAGE_REJECTED", /unknown/);
  }
});

test("a response from a non-member is rejected", () => {
  const responses: MessageType[] = [
    "append-response",
    "vote-response",
    "heartbeat-response",
    "read-index-response",
    "pre-vote-response",
  ];
  for (const type of responses) {
    for (const from of [0, 9]) {
      assertRejectedByAll(message(type, { from, term: 9 }), "PEER_NOT_FOUND");
    }
  }
});

test("an unknown message type is rejected", () => {
  const what = message("gossip" as MessageType, { term: 9 });
  assertRejectedByAll(what, "MESSAGE_REJECTED", /unknown message type gossip/);
});

test("every numeric field must be an integer from 0 to 2^53-1", () => {
  const fields = [
    "from",
    "term",
    "index",
    "logTerm",
    "commit",
    "rejectHint",
    "requestSnapshot",
    "commitTerm",
  ] as const;
  for (const field of fields) {
    for (const value of [-1, 0.5, NaN, Infinity, 2 ** 53, "7" as unknown as number]) {
      const what = message("vote", { term: 9, [field]: value });
      assertRejectedByAll(what, "MESSAGE_REJECTED", new RegExp(`${field} must be`));
    }
  }
  for (const value of [0.5, NaN, -(2 ** 53)]) {
    const what = message("vote", { term: 9, priority: value });
    assertRejectedByAll(what, "MESSAGE_REJECTED", /priority must be an integer/);
  }
  assert.equal(follower().step(message("vote", { term: 9, priority: -5 })), undefined);
});

test("a term above TERM_MAX is rejected", () => {
  const what = message("heartbeat", { term: TERM_MAX + 1 });
  assertRejectedByAll(what, "MESSAGE_REJECTED", /term must be at most/);
  const member = follower();
  assert.equal(member.step(message("heartbeat", { term: TERM_MAX })), undefined);
  assert.equal(member.term, TERM_MAX);
});

test("leader and candidate messages need a term and another replica's id", () => {
  const types: MessageType[] = ["append", "heartbeat", "snapshot", "vote", "pre-vote"];
  for (const type of types) {
    assertRejectedByAll(
      message(type, { from: 0, term: 9 }),
      "MESSAGE_REJECTED",
      /sender is missing/,
    );
    assertRejectedByAll(
      message(type, { from: 1, term: 9 }),
      "MESSAGE_REJECTED",
      /sender ID equals the local ID/,
    );
    assertRejectedByAll(message(type, { term: 0 }), "MESSAGE_REJECTED", /term is missing/);
  }
});

test("a response without a term is treated as current", () => {
  const member = leader();
  const { lastIndex } = member.node.basicStatus();
  assert.equal(member.step(message("append-response", { term: 0, index: lastIndex })), undefined);
  assert.equal(member.node.status().progress?.get(2)?.matchIndex, lastIndex);
  const beyond = message("append-response", { term: 0, index: lastIndex + 1 });
  assert.equal(member.step(beyond)?.code, "MESSAGE_REJECTED");
});

test("a replica that has seen no term yet may reject a pre-vote", () => {
  const member = single({ preVote: true });
  member.node.campaign();
  member.drive();
  for (const from of [2, 3]) {
    const what = message("pre-vote-response", { from, term: 0, reject: true });
    assert.equal(member.step(what), undefined);
  }
  assert.equal(member.role, "follower");
});

test("a self-addressed response is rejected if it would trigger a send to self", () => {
  assertRejectedByAll(
    message("heartbeat-response", { from: 1, term: 4 }),
    "MESSAGE_REJECTED",
    /sender ID equals the local ID/,
  );
  assertRejectedByAll(
    message("append-response", { from: 1, term: 4, reject: true, index: 9, requestSnapshot: 3 }),
    "MESSAGE_REJECTED",
    /sender ID equals the local ID/,
  );
});

test("appended entries must be contiguous, with non-decreasing terms up to the leader's", () => {
  const append = (fields: Partial<Message>) => message("append", { term: 9, ...fields });
  const entry = (index: number, term: number, type: EntryType = "normal") =>
    createEntry({ index, term, type });
  const cases: [Partial<Message>, RegExp][] = [
    [{ index: 3, logTerm: 2, entries: [entry(5, 2)] }, /5 does not follow 3/],
    [{ index: 3, logTerm: 2, entries: [entry(4, 2), entry(6, 2)] }, /6 does not follow 4/],
    [{ index: 3, logTerm: 2, entries: [entry(3, 2)] }, /3 does not follow 3/],
    [{ index: 3, logTerm: 3, entries: [entry(4, 2)] }, /term 2 cannot follow term 3/],
    [{ index: 3, logTerm: 2, entries: [entry(4, 4), entry(5, 3)] }, /cannot follow/],
    [{ index: 3, logTerm: 2, entries: [entry(4, 10)] }, /cannot follow/],
    [{ index: 3, logTerm: 2, entries: [entry(4, 2.5)] }, /cannot follow/],
    [{ index: 3, logTerm: 2, entries: [entry(4, NaN)] }, /cannot follow/],
    [{ index: 3, logTerm: 10 }, /log term 10 is beyond/],
    [{ index: 3, logTerm: 2, entries: [entry(4, 9, "none" as EntryType)] }, /unknown entry type/],
    [
      { index: Number.MAX_SAFE_INTEGER, logTerm: 2, entries: [entry(2 ** 53, 2)] },
      /beyond 2\^53-1/,
    ],
  ];
  for (const [fields, reason] of cases) {
    assertRejectedByAll(append(fields), "MESSAGE_REJECTED", reason);
  }
});

test("a heartbeat cannot commit beyond the last index", () => {
  for (const make of [follower, candidate]) {
    const what = message("heartbeat", { term: 4, commit: 4 });
    assertRejected(make(), what, "MESSAGE_REJECTED", /commit 4 is beyond the last index 3/);
  }
  const late = message("heartbeat", { term: 2, commit: 4 });
  assert.equal(follower().step(late), undefined, "a stale heartbeat is ignored");
});

test("a snapshot must have a valid index, term and configuration", () => {
  const of = (what: ReturnType<typeof snapshot>) =>
    message("snapshot", { term: 9, snapshot: what });
  assertRejectedByAll(
    of(snapshot(9, 10)),
    "MESSAGE_REJECTED",
    /snapshot term 10 exceeds message term 9/,
  );
  assertRejectedByAll(of(snapshot(0.5, 3)), "MESSAGE_REJECTED", /snapshot index must be/);
  assertRejectedByAll(of(snapshot(9, -1)), "MESSAGE_REJECTED", /snapshot term must be/);
  const invalid = [
    { voters: [1, 1] },
    { voters: [1], learners: [1] },
    { learners: [1] },
    { voters: [1], learnersNext: [2] },
    { voters: [1], autoLeave: true },
    { votersOutgoing: [1] },
    { voters: [0] },
  ];
  for (const fields of invalid) {
    const what = of(snapshot(9, 3, createConfState(fields)));
    assertRejectedByAll(what, "MESSAGE_REJECTED", /invalid configuration/);
  }
});

test("acknowledgements and snapshot requests beyond the leader's log are rejected", () => {
  const ack = message("append-response", { term: 4, index: 5 });
  assertRejected(leader(), ack, "MESSAGE_REJECTED", /index 5 is beyond the last index 4/);
  const request = message("append-response", {
    term: 4,
    index: 2,
    reject: true,
    requestSnapshot: 5,
  });
  assertRejected(leader(), request, "MESSAGE_REJECTED", /requested snapshot 5 is beyond/);
  assert.equal(leader().step(message("append-response", { term: 4, index: 4 })), undefined);
});

test("a proposal must have entries of known types", () => {
  assertRejectedByAll(message("propose"), "MESSAGE_REJECTED", /needs an entry/);
  const entries = [createEntry({}), createEntry({ type: "none" as EntryType })];
  assertRejectedByAll(
    message("propose", { entries }),
    "MESSAGE_REJECTED",
    /unknown entry type none/,
  );
});

test("a read and its response carry one context", () => {
  for (const type of ["read-index", "read-index-response"] as const) {
    for (const entries of [[], [createEntry({}), createEntry({})]]) {
      const what = message(type, { term: 4, entries });
      assertRejectedByAll(what, "MESSAGE_REJECTED", /exactly one entry/);
    }
  }
});

test("storage responses for work that was never issued are rejected", () => {
  const stored = (fields: Partial<Message>) =>
    message("storage-append-response", { from: APPEND_THREAD, ...fields });
  const applied = (fields: Partial<Message>) =>
    message("storage-apply-response", { from: APPLY_THREAD, ...fields });
  assertRejected(
    follower(),
    stored({ snapshot: snapshot(3, 2) }),
    "MESSAGE_REJECTED",
    /never part of a Ready/,
  );
  const entries = [createEntry({ index: 3, term: 2 })];
  assertRejected(
    follower(),
    applied({ entries }),
    "MESSAGE_REJECTED",
    /entry 3 was never part of a Ready/,
  );
  const half = snapshot(0.5, 2);
  assertRejected(follower(), stored({ snapshot: half }), "MESSAGE_REJECTED", /snapshot index must/);
  const odd = [createEntry({ index: 1.5, term: 2 })];
  assertRejected(follower(), applied({ entries: odd }), "MESSAGE_REJECTED", /entry index must be/);
  assertRejectedByAll(stored({ term: 9 }), "MESSAGE_REJECTED", /term 9 exceeds/);
  assertRejectedByAll(applied({ term: 9 }), "MESSAGE_REJECTED", /term 9 exceeds/);
});

test("entries can be reported as applied only after they were part of a Ready", () => {
  const member = single({ asyncStorageWrites: true, maxCommittedSizePerReady: 1 });
  const log = [1, 2, 3].map((index) => createEntry({ index, term: 2 }));
  member.step(message("append", { term: 3, entries: log, commit: 3 }));
  member.holdStorage = true;
  member.drive();
  member.workAppend();
  member.drive();
  // Entry 1 is being applied; 2 and 3 are committed and wait.
  const early = message("storage-apply-response", { from: APPLY_THREAD, entries: log.slice(0, 2) });
  assertRejected(member, early, "MESSAGE_REJECTED", /entry 2 was never part of a Ready/);
});

test("step() terminates on an invalid number in a storage response", () => {
  const entries = [createEntry({ index: 1, term: Infinity })];
  const what = message("storage-apply-response", { from: APPLY_THREAD, entries });
  assert.equal(follower().step(what), undefined);
});

test("delayed and duplicate storage responses are harmless", () => {
  const member = follower();
  const before = member.node.status();
  const entries = [createEntry({ index: 1, term: 2 })];
  member.step(message("storage-apply-response", { from: APPLY_THREAD, entries }));
  member.step(message("storage-apply-response", { from: APPLY_THREAD }));
  for (const term of [0, 1, 3]) {
    const what = { from: APPEND_THREAD, term, index: 3, logTerm: 2, snapshot: snapshot(1, 2) };
    member.step(message("storage-append-response", what));
  }
  assert.deepEqual(member.rejections, []);
  assert.deepEqual(member.node.status(), before);
});

test("a candidate cannot have an entry of a term that it has not seen", () => {
  const reason = /last log term 6 exceeds message term 5/;
  for (const type of ["vote", "pre-vote"] as const) {
    assertRejectedByAll(
      message(type, { term: 5, logTerm: 6, index: 9 }),
      "MESSAGE_REJECTED",
      reason,
    );
  }
});
