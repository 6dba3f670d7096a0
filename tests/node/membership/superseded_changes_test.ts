/** Results of membership changes that a later leader's snapshot supersedes. */

import assert from "node:assert/strict";
import { test } from "node:test";
import {
  INITIAL_TERM,
  type MemberChange,
  MemberChangeRequest,
  type PeerEffects,
  type PeerEvent,
} from "../../../src/node/mod.ts";
import {
  createConfState,
  createEntry,
  createMessage,
  type Message,
  type PeerId,
} from "../../../src/raft/mod.ts";
import { MemoryStorage } from "../../../src/storage/memory.ts";
import { Peer } from "../../../src/node/peer/peer.ts";

const DEADLINE = 60_000;
const ANOTHER = 2;
const LEARNER = 4;
const CHANGE_INDEX = 3;

/** Peer 1 as leader of voters 1, 2 and 3 and learner 4, with scripted followers. */
class Leader {
  /** Whether apply batches stay in flight until `finishBatch`. */
  holdsBatches = false;
  readonly #storage: MemoryStorage;
  readonly #peer: Peer;
  #heldBatch: PeerEvent | undefined;

  constructor() {
    const confState = createConfState({ voters: [1, 2, 3], learners: [LEARNER] });
    const initial = { index: 1, term: INITIAL_TERM, confState };
    this.#storage = new MemoryStorage({ regionId: 1, peerId: 1, initial });
    this.#peer = new Peer({
      id: 1,
      nodeId: 1,
      regionId: 1,
      storage: this.#storage,
      lastApplied: 1,
      epoch: 1,
      random: () => 0,
    });
    this.#handle({ type: "campaign" });
    this.#receive({ type: "pre-vote-response", from: ANOTHER, term: this.term + 1 });
    this.#receive({ type: "vote-response", from: ANOTHER });
    assert.equal(this.#peer.state, "leader");
    this.acknowledge();
  }

  get term(): number {
    return this.#peer.term;
  }

  /** Delivers acknowledgements of the whole log from one voter and the learner. */
  acknowledge(): PeerEffects[] {
    const index = this.#storage.lastIndex();
    return [ANOTHER, LEARNER]
      .flatMap((from) => this.#receive({ type: "append-response", from, index }));
  }

  /** Proposes a change and has the followers acknowledge it. */
  change(change: MemberChange): PeerEffects[] {
    const request = new MemberChangeRequest(change, () => [], DEADLINE);
    return [...this.#handle({ type: "change-members", request }), ...this.acknowledge()];
  }

  /** Delivers a snapshot at `index`, with the given members, from the next term's leader. */
  overtake(index: number, voters: readonly PeerId[], learners: readonly PeerId[]): PeerEffects[] {
    const confState = createConfState({ voters, learners });
    const metadata = { index, term: this.term, confState };
    const snapshot = { metadata, data: new Uint8Array(0) };
    const message = createMessage({
      type: "snapshot",
      from: ANOTHER,
      to: 1,
      term: this.term + 1,
      snapshot,
    });
    return this.#handle({ type: "snapshot-received", message });
  }

  /** Delivers one more committed entry from the current leader. */
  follow(index: number, logTerm: number): PeerEffects[] {
    const entries = [createEntry({ index: index + 1, term: this.term })];
    return this.#receive({
      type: "append",
      from: ANOTHER,
      index,
      logTerm,
      entries,
      commit: index + 1,
    });
  }

  /** Completes the in-flight apply batch. */
  finishBatch(): PeerEffects[] {
    assert.ok(this.#heldBatch !== undefined);
    this.holdsBatches = false;
    return this.#handle(this.#heldBatch);
  }

  #receive(fields: Partial<Message> & Pick<Message, "type">): PeerEffects[] {
    const message = createMessage({ to: 1, term: this.term, ...fields });
    return this.#handle({ type: "messages", messages: [message] });
  }

  /** Handles an event and all resulting completions, and returns every effect. */
  #handle(event: PeerEvent): PeerEffects[] {
    const all: PeerEffects[] = [];
    for (let events = [event]; events.length > 0;) {
      const effects = this.#peer.handle(events, 0);
      assert.equal(effects.failure, undefined);
      all.push(effects);
      events = this.#execute(effects);
    }
    return all;
  }

  #execute({ appends, apply }: PeerEffects): PeerEvent[] {
    const events: PeerEvent[] = [];
    for (const { write, id } of appends) {
      void this.#storage.append(write);
      events.push({ type: "appended", id });
    }
    if (apply?.type === "configuration") {
      void this.#storage.saveConfState(apply.confState, apply.index, apply.members);
      events.push({ type: "configuration-saved" });
    } else if (apply !== undefined) {
      const results = apply.batch.commands.map(() => undefined);
      this.#heldBatch = { type: "applied", results };
      if (!this.holdsBatches) events.push(this.#heldBatch);
    }
    return events;
  }
}

/** Returns the log index or error code of each completed change. */
function responses(all: readonly PeerEffects[]): (number | string)[] {
  return all.flatMap(({ changed, rejected }) => [
    ...changed.map(({ index }) => index),
    ...rejected.map(({ error }) => error.code),
  ]);
}

test("a joint change succeeds when a snapshot ends the joint configuration", () => {
  const leader = new Leader();
  const { term } = leader;
  const effects = leader.change({ kind: "swap", removed: 3, promoted: LEARNER });
  assert.deepEqual(responses(effects), []);
  // In the snapshot, the promoted member has already been removed again.
  assert.deepEqual(responses(leader.overtake(9, [1, 2], [])), []);
  assert.deepEqual(responses(leader.follow(9, term)), [CHANGE_INDEX]);
});

test("a change succeeds when a snapshot arrives while it is being applied", () => {
  const leader = new Leader();
  leader.holdsBatches = true;
  const member = { peerId: 5, nodeId: 5 };
  assert.deepEqual(responses(leader.change({ kind: "add-learner", member })), []);
  assert.deepEqual(responses(leader.overtake(9, [1, 2, 3], [LEARNER])), []);
  assert.deepEqual(responses(leader.finishBatch()), [CHANGE_INDEX]);
});
