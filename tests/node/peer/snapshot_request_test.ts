/** Recovery of a replica that lost its state, including when the quorum depends on it. */

import assert from "node:assert/strict";
import { test } from "node:test";
import { INITIAL_TERM, type PeerEffects, type PeerEvent } from "../../../src/node/mod.ts";
import { NO_VERSIONS } from "../../../src/node/common/versions.ts";
import {
  createConfState,
  createEntry,
  createMessage,
  type Message,
} from "../../../src/raft/mod.ts";
import { MemoryStorage } from "../../../src/storage/mod.ts";
import { Peer } from "../../../src/node/peer/peer.ts";

const ELECTION_TICK = 10;

/** Peer 2 of three, which kept its log but lost its state. */
class Replica {
  readonly storage = new MemoryStorage({
    regionId: 1,
    peerId: 2,
    initial: { index: 50, term: 1, confState: createConfState({ voters: [1, 2, 3] }) },
  });
  readonly peer: Peer;

  constructor() {
    const entries = [51, 52].map((index) => createEntry({ index, term: 2 }));
    const hardState = { currentTerm: 2, votedFor: 1, commitIndex: 50 };
    void this.storage.append({ entries, hardState });
    this.peer = new Peer({
      id: 2,
      nodeId: 2,
      regionId: 1,
      storage: this.storage,
      lastApplied: 0,
      epoch: 1,
      random: () => 0,
      electionTick: ELECTION_TICK,
    });
  }

  /** Handles an event, completes its writes, and returns the messages sent. */
  handle(event: PeerEvent): Message[] {
    const sent: Message[] = [];
    for (let events = [event]; events.length > 0;) {
      const { messages, appends, apply }: PeerEffects = this.peer.handle(events, 0);
      assert.equal(apply, undefined, "nothing is applied to a machine without its state");
      sent.push(...messages);
      for (const { write } of appends) void this.storage.append(write);
      events = appends.map(({ id }) => ({ type: "appended", id }));
    }
    return sent;
  }

  receive(fields: Partial<Message> & Pick<Message, "type">): Message[] {
    const message = createMessage({ from: 1, to: 2, term: 2, ...fields });
    return this.handle({ type: "messages", messages: [message] });
  }
}

test("a replica without state alternates snapshot requests and acknowledgements until its log commits", () => {
  const replica = new Replica();
  let requests = 0;
  let acknowledgements = 0;
  for (let tick = 0; tick < 4 * ELECTION_TICK; tick++) {
    replica.receive({ type: "heartbeat", commit: 50 });
    replica.handle({ type: "tick" });
    for (
      const { reject, requestSnapshot, index } of replica.receive({
        type: "append",
        index: 52,
        logTerm: 2,
        commit: 50,
      })
    ) {
      if (reject && requestSnapshot === 50) requests++;
      if (!reject && index === 52) acknowledgements++;
    }
  }
  assert.ok(requests > ELECTION_TICK, `${requests} requests`);
  assert.ok(acknowledgements > ELECTION_TICK, `${acknowledgements} acknowledgements`);
  replica.receive({ type: "append", index: 52, logTerm: 2, commit: 52 });
  replica.receive({ type: "heartbeat", commit: 52 });
  for (let tick = 0; tick < 3 * ELECTION_TICK; tick++) {
    replica.handle({ type: "tick" });
    const [response] = replica.receive({ type: "heartbeat", commit: 52 });
    assert.equal(response.requestSnapshot, 50);
  }
});

test("a replica without state votes once its leader is gone, but lets others campaign first", () => {
  const replica = new Replica();
  replica.receive({ type: "heartbeat", commit: 52 });
  const requestVote = (): Message | undefined =>
    replica.receive({ type: "pre-vote", from: 3, term: 3, index: 52, logTerm: 2 })[0];
  assert.equal(requestVote(), undefined, "its leader is alive");
  for (let tick = 0; tick < 3 * ELECTION_TICK; tick++) {
    const sent = replica.handle({ type: "tick" });
    assert.ok(sent.every(({ requestSnapshot }) => requestSnapshot === 50));
  }
  assert.deepEqual([requestVote()?.type, requestVote()?.reject], ["pre-vote-response", false]);
  assert.deepEqual(replica.receive({ type: "timeout-now" }), []);
  assert.deepEqual(replica.handle({ type: "campaign" }), []);
  assert.equal(replica.peer.state, "follower");
});

for (const version of [0, 1]) {
  const outcome = version === 0 ? "serves" : "declines";
  test(`a new region's leader of version ${version} ${outcome} a snapshot request`, () => {
    const confState = createConfState({ voters: [1], learners: [2] });
    const initial = { index: 1, term: INITIAL_TERM, confState };
    const storage = new MemoryStorage({ regionId: 1, peerId: 1, initial });
    const ids = { id: 1, nodeId: 1, regionId: 1, epoch: 1 };
    const versions = { ...NO_VERSIONS, version, isHeld: false };
    const peer = new Peer({ ...ids, storage, versions, lastApplied: 1, random: () => 0 });
    for (let events: PeerEvent[] = [{ type: "campaign" }]; events.length > 0;) {
      const { appends } = peer.handle(events, 0);
      for (const { write } of appends) void storage.append(write);
      events = appends.map(({ id }) => ({ type: "appended", id }));
    }
    assert.equal(peer.awaitsVersion, version > 0);
    const request = createMessage({
      type: "append-response",
      from: 2,
      to: 1,
      term: peer.term,
      index: 1,
      reject: true,
      requestSnapshot: 1,
    });
    peer.handle([{ type: "messages", messages: [request] }], 0);
    // After a snapshot, the follower could lead without waiting for the first version.
    assert.equal(peer.status().progress!.get(2)!.state, version === 0 ? "snapshot" : "probe");
  });
}
