/** The lag limit for learner promotion. */
import assert from "node:assert/strict";
import { test } from "node:test";
import {
  INITIAL_TERM,
  MemberChangeRequest,
  type PeerEffects,
  type PeerEvent,
  PROMOTION_LAG_MAX,
  ProposalRequest,
} from "../../../src/node/mod.ts";
import { createConfState, createMessage } from "../../../src/raft/mod.ts";
import { MemoryStorage } from "../../../src/storage/memory.ts";
import { command } from "../../harness/list_machine.ts";
import { Peer } from "../../../src/node/peer/peer.ts";

const DEADLINE = 60_000;
const LEARNER = 2;

/** A single-voter leader with a scripted learner. */
class Leader {
  readonly #storage: MemoryStorage;
  readonly #peer: Peer;
  /** While set, collects the completions of writes and applies instead of delivering them. */
  stalled?: PeerEvent[];

  constructor() {
    const confState = createConfState({ voters: [1], learners: [LEARNER] });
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
    this.handle({ type: "campaign" });
    assert.equal(this.#peer.state, "leader");
  }

  get lastIndex(): number {
    return this.#storage.lastIndex();
  }

  /** Handles an event and completes the resulting writes and applies, unless stalled. */
  handle(event: PeerEvent): PeerEffects {
    const first = this.#peer.handle([event], 0);
    for (let effects = first; effects.appends.length > 0 || effects.apply !== undefined;) {
      const events: PeerEvent[] = [];
      for (const { write, id } of effects.appends) {
        void this.#storage.append(write);
        events.push({ type: "appended", id });
      }
      if (effects.apply?.type === "batch") {
        const results = effects.apply.batch.commands.map(() => undefined);
        events.push({ type: "applied", results });
      } else if (effects.apply !== undefined) {
        events.push({ type: "configuration-saved" });
      }
      if (this.stalled?.push(...events)) break;
      effects = this.#peer.handle(events, 0);
    }
    return first;
  }

  /** Delivers the learner's acknowledgement of `index`. */
  acknowledge(index: number): void {
    const term = this.#peer.term;
    const message = createMessage({ type: "append-response", from: LEARNER, to: 1, term, index });
    this.handle({ type: "messages", messages: [message] });
  }

  /** Appends `count` entries that the learner does not acknowledge. */
  propose(count: number): void {
    const proposals = Array.from(
      { length: count },
      () => new ProposalRequest(command("x"), DEADLINE),
    );
    this.handle({ type: "proposals", proposals });
  }

  /** Requests the promotion and returns the rejection message, if any. */
  promote(): string | undefined {
    const request = new MemberChangeRequest(
      { kind: "promote", peerId: LEARNER },
      () => [],
      DEADLINE,
    );
    const { rejected } = this.handle({ type: "change-members", request });
    return rejected[0]?.error.message;
  }
}

test("a learner is promoted immediately if it is 1,024 entries behind, but not 1,025", () => {
  const leader = new Leader();
  const known = leader.lastIndex;
  leader.acknowledge(known);
  leader.propose(PROMOTION_LAG_MAX + 1);
  leader.promote();
  const rejected = Array.from({ length: 10 }, () => leader.handle({ type: "tick" }).rejected);
  assert.match(rejected.flat()[0].error.message, /is 1025 committed entries behind/);
  assert.equal(leader.lastIndex, known + 1_025);
  leader.acknowledge(known + 1);
  assert.equal(leader.promote(), undefined);
  assert.equal(leader.lastIndex, known + 1_026);
});

test("a learner that keeps pace is promoted, however many entries are in flight", () => {
  const leader = new Leader();
  leader.acknowledge(leader.lastIndex);
  leader.propose(2 * PROMOTION_LAG_MAX);
  const committed = leader.lastIndex;
  assert.equal(leader.promote(), undefined);
  leader.propose(2 * PROMOTION_LAG_MAX);
  const before = leader.lastIndex;
  leader.acknowledge(committed - 1);
  assert.equal(leader.lastIndex, before);
  leader.acknowledge(committed);
  assert.equal(leader.lastIndex, before + 1);
});

test("a slow background change does not use up the time that a learner has to catch up", () => {
  const leader = new Leader();
  const known = leader.lastIndex;
  leader.acknowledge(known);
  leader.propose(2 * PROMOTION_LAG_MAX);
  assert.equal(leader.promote(), undefined);
  const stalled: PeerEvent[] = leader.stalled = [];
  const change = { kind: "update", member: { peerId: LEARNER, nodeId: LEARNER } } as const;
  const request = new MemberChangeRequest(change, () => [], DEADLINE);
  leader.handle({ type: "change-members", request });
  for (let tick = 0; tick < 20; tick++) {
    leader.handle({ type: "tick" });
    leader.acknowledge(known);
  }
  leader.stalled = undefined;
  for (const event of stalled) leader.handle(event);
  const before = leader.lastIndex;
  leader.acknowledge(before);
  assert.equal(leader.lastIndex, before + 1);
});
