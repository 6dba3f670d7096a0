/** A member whose disk is newer than those of a majority that was restored from disk snapshots. */

import assert from "node:assert/strict";
import { test } from "node:test";
import { type PeerEffects, type PeerEvent, ReadRequest } from "../../../src/node/mod.ts";
import {
  createConfState,
  createEntry,
  createMessage,
  type Message,
  type RaftLogEntry,
} from "../../../src/raft/mod.ts";
import { MemoryStorage } from "../../../src/storage/memory.ts";
import { ManualCluster } from "../../harness/manual_cluster.ts";
import { withResource } from "../../harness/with_resource.ts";
import { command } from "../../harness/list_machine.ts";
import { Peer } from "../../../src/node/peer/peer.ts";

const confState = createConfState({ voters: [1, 2, 3] });

function entries(low: number, high: number, term: number, text = "lost"): RaftLogEntry[] {
  return Array.from(
    { length: high - low + 1 },
    (_, at) => createEntry({ index: low + at, term, command: command(text) }),
  );
}

/** Peer 3, which has applied entries 2 to 5 of term 2 and 6 to 10 of term 3. */
class Follower {
  readonly storage = new MemoryStorage({
    regionId: 1,
    peerId: 3,
    initial: { index: 1, term: 1, confState },
  });
  readonly #peer: Peer;

  constructor(compactedIndex = 1) {
    const { storage } = this;
    void storage.append({
      entries: [...entries(2, 5, 2), ...entries(6, 10, 3)],
      hardState: { currentTerm: 3, votedFor: 0, commitIndex: 10 },
    });
    void storage.compact(compactedIndex);
    const ids = { id: 3, nodeId: 3, regionId: 1 };
    this.#peer = new Peer({ ...ids, storage, lastApplied: 10, epoch: 1, random: () => 0 });
  }

  handle(event: PeerEvent): PeerEffects {
    const effects = this.#peer.handle([event], 0);
    for (const { id, write } of effects.appends) {
      void this.storage.append(write);
      effects.messages.push(...this.handle({ type: "appended", id }).messages);
    }
    return effects;
  }

  receive(fields: Partial<Message>): PeerEffects {
    const message = createMessage({ type: "append", from: 1, to: 3, ...fields });
    return this.handle(
      message.type === "snapshot"
        ? { type: "snapshot-received", message }
        : { type: "messages", messages: [message] },
    );
  }

  /** Returns whether a read is served once the leader of `term` has confirmed `index` for it. */
  serves(term: number, index: number): boolean {
    this.receive({ type: "heartbeat", term });
    const { messages } = this.handle({ type: "reads", reads: [new ReadRequest(Infinity)] });
    const { entries } = messages.find(({ type }) => type === "read-index")!;
    return this.receive({ type: "read-index-response", term, index, entries }).readable.length > 0;
  }
}

function snapshot(index: number, term: number): Partial<Message> {
  const metadata = { index, term, confState };
  return { type: "snapshot", term: 4, snapshot: { metadata, data: new Uint8Array(0) } };
}

const CONFLICTS: [name: string, message: Partial<Message>, compactedIndex?: number][] = [
  ["an entry of a later term", { term: 4, index: 5, logTerm: 2, entries: entries(6, 6, 4) }],
  ["an entry of an earlier term", { term: 4, index: 5, logTerm: 2, entries: entries(6, 7, 2) }],
  ["a longer log", { term: 4, index: 5, logTerm: 2, entries: entries(6, 20, 4) }],
  ["another previous term", { term: 4, index: 7, logTerm: 4 }],
  ["another command in a term that was used twice", {
    term: 3,
    index: 5,
    logTerm: 2,
    entries: entries(6, 7, 3, "new"),
  }],
  ["a compacted entry", { term: 4, index: 5, logTerm: 2, entries: entries(6, 6, 4) }, 10],
  ["a snapshot within the log", snapshot(8, 4)],
  ["a snapshot before the log", snapshot(8, 4), 10],
  ["a later snapshot of an earlier term", snapshot(20, 2)],
];

for (const [name, message, compactedIndex] of CONFLICTS) {
  test(`a follower stops without a response or a write when its leader has ${name}`, () => {
    const follower = new Follower(compactedIndex);
    const { failure, messages, appends } = follower.receive(message);
    assert.equal(failure?.code, "HISTORY_CONFLICT");
    assert.deepEqual([messages, appends], [[], []]);
  });
}

test("retransmissions, stale leaders and malformed appends are no conflict", () => {
  const harmless: Partial<Message>[] = [
    { term: 4, index: 1, logTerm: 1, entries: entries(2, 3, 2) },
    { term: 4, index: 5, logTerm: 2 },
    { term: 4, index: 8, logTerm: 3, entries: [...entries(9, 10, 3), ...entries(11, 11, 4)] },
    { term: 2, index: 5, logTerm: 2, entries: entries(6, 7, 2) },
    { term: 4, index: 5, logTerm: 2, entries: entries(6, 6, 9) },
    snapshot(4, 2),
    snapshot(20, 4),
  ];
  for (const compactedIndex of [1, 7, 10]) {
    for (const message of harmless) {
      assert.equal(new Follower(compactedIndex).receive(message).failure, undefined);
    }
  }
});

test("no read is served at an index that contradicts the follower's committed entries", () => {
  for (const compactedIndex of [1, 10]) {
    const serves = (term: number, index: number) =>
      new Follower(compactedIndex).serves(term, index);
    assert.equal(serves(3, 10), true);
    assert.equal(serves(3, 6), false, "below the commit index");
    assert.equal(serves(4, 10), false, "at an entry of another term than the leader's");
  }
});

test("the member with the newest of three restored disks stops, also after a restart", async () => {
  await withResource(await ManualCluster.open({ volatile: true }), async (cluster) => {
    const write = async (text: string, nodeIds: number[]) =>
      await cluster.complete(cluster.node(await cluster.leader(nodeIds)).propose(command(text)));
    await write("first", [1, 2, 3]);
    await cluster.ticks(2);
    const older = [1, 2].map((nodeId) => {
      const { regions } = cluster.disk(nodeId);
      const region = regions.get(1)!;
      return { regions, region: { ...region, log: region.log.clone() } };
    });
    for (let count = 0; count < 5; count++) await write("lost", [1, 2, 3]);
    await cluster.ticks(2);
    for (const nodeId of [1, 2, 3]) await cluster.crash(nodeId);
    for (const { regions, region } of older) regions.set(1, region);
    for (const nodeId of [1, 2]) await cluster.start(nodeId);
    await write("new", [1, 2]);

    const { log } = cluster.disk(3).regions.get(1)!;
    const kept = [...log.entries];
    for (let start = 0; start < 2; start++) {
      await cluster.start(3);
      const node = cluster.node(3);
      const read = assert.rejects(node.read(), { code: "STOPPED" });
      assert.equal((await cluster.complete(node.stopped))?.code, "HISTORY_CONFLICT");
      await read;
      await cluster.crash(3);
      assert.deepEqual(log.entries, kept);
    }
    await write("later", [1, 2]);
  });
});

test("a member stops if a restored majority has used its last term again, and moved on", async () => {
  await withResource(await ManualCluster.open({ volatile: true }), async (cluster) => {
    const elect = (nodeId: number) => cluster.complete(cluster.node(nodeId).transferLeader(nodeId));
    const write = async (text: string, count: number) => {
      while (count-- > 0) await cluster.complete(cluster.node(1).propose(command(text)));
      await cluster.ticks(2);
    };
    await cluster.leader();
    await elect(1);
    await write("first", 1);
    const older = [1, 2].map((nodeId) => {
      const { regions } = cluster.disk(nodeId);
      const region = regions.get(1)!;
      return { regions, region: { ...region, log: region.log.clone() } };
    });
    await elect(2);
    await write("lost", 3);
    const { term } = cluster.node(3).status();
    for (const nodeId of [1, 2, 3]) await cluster.crash(nodeId);
    for (const { regions, region } of older) regions.set(1, region);
    for (const nodeId of [1, 2]) await cluster.start(nodeId);
    const leader = await cluster.leader([1, 2]);
    await write("new", 5);
    assert.equal(cluster.node(1).status().term, term);
    await elect(3 - leader);

    const node = await cluster.start(3);
    const read = assert.rejects(node.read(), { code: "STOPPED" });
    assert.equal((await cluster.complete(node.stopped))?.code, "HISTORY_CONFLICT");
    await read;
  });
});
