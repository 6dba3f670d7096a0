/** Scheduling of ReadIndex rounds. */

import assert from "node:assert/strict";
import { test } from "node:test";
import { type PeerEffects, ReadRequest } from "../../../src/node/mod.ts";
import { encodeReadRound } from "../../../src/node/common/envelope.ts";
import { PIPELINE_DEPTH, ROUND_INTERVAL_MS, ROUND_TICKS } from "../../../src/node/peer/reads.ts";
import { createEntry } from "../../../src/raft/mod.ts";
import { ManualCluster, settle } from "../../harness/manual_cluster.ts";
import { withResource } from "../../harness/with_resource.ts";
import { command } from "../../harness/list_machine.ts";
import { ScriptedLeader } from "../support/scripted_leader.ts";

function readEvent() {
  return { type: "reads", reads: [new ReadRequest(Infinity)] } as const;
}

function heartbeatsTo(member: number, { messages }: PeerEffects) {
  return messages.filter(({ type, to }) => type === "heartbeat" && to === member);
}

/** Makes the peer follow `from`, which has committed the first entry of its term. */
function follow(follower: ScriptedLeader, from: number, term: number): void {
  const index = follower.peer.commitIndex;
  const entries = [createEntry({ index: index + 1, term })];
  const append = { index, logTerm: term - 1, entries, commit: index + 1 };
  follower.finish(follower.receive({ type: "append", from, term, ...append }));
}

test("a follower starts the next read round as soon as the previous one is confirmed", () => {
  const follower = new ScriptedLeader();
  follow(follower, 2, 2);
  assert.equal(follower.peer.state, "follower");
  const [{ to, entries }] = follower.handle(readEvent()).messages;
  assert.equal(to, 2);
  assert.deepEqual(follower.handle(readEvent()).messages, []);
  const response = { type: "read-index-response", from: 2, term: 2, index: 3, entries } as const;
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
    const index = follower.peer.commitIndex;
    follower.receive({ type: "read-index-response", from: 2, index, term: 0, entries });
    return context !== undefined;
  };
  follow(follower, 2, 2);
  receive({ type: "heartbeat", from: 2, term: 2 });
  assert.equal(confirms(), true);
  follow(follower, 3, 3);
  assert.equal(confirms(), false);
  receive({ type: "heartbeat", from: 3, term: 3 });
  assert.equal(confirms(), true);
  receive({ type: "heartbeat", from: 3, term: 3, commit: 9 });
  assert.deepEqual([follower.peer.leader, follower.peer.term], [0, 4]);
  receive({ type: "heartbeat", from: 2, term: 4 });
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

/** Returns a follower with `count` rounds in flight, each for one read. */
function pipeliningFollower(count: number) {
  const follower = new ScriptedLeader();
  follow(follower, 2, 2);
  const reads = Array.from({ length: count }, () => {
    const event = readEvent();
    assert.equal(follower.handle(event).messages.length, 1);
    follower.now += ROUND_INTERVAL_MS;
    return event.reads[0];
  });
  /** Confirms a ReadIndex round and returns the 1-based numbers of the reads that complete. */
  const confirm = (round: number, epoch = 1): number[] => {
    const entries = [createEntry({ index: 0, term: 0, command: encodeReadRound(epoch, round) })];
    return follower.receive({ type: "read-index-response", from: 2, term: 2, index: 3, entries })
      .readable.map(({ read }) => reads.indexOf(read) + 1);
  };
  return { follower, confirm, counters: follower.peer.counters };
}

test("a response confirms its own and earlier read rounds, but no later round", () => {
  const { confirm } = pipeliningFollower(4);
  assert.deepEqual(confirm(1), [1]);
  assert.deepEqual(confirm(3), [2, 3]);
  assert.deepEqual([...confirm(2), ...confirm(3)], []);
  assert.deepEqual(confirm(4), [4]);
});

test("a response to a round that this process never started confirms nothing", () => {
  const { confirm } = pipeliningFollower(2);
  assert.deepEqual([...confirm(3), ...confirm(2, 7)], []);
  assert.deepEqual(confirm(2), [1, 2]);
});

test("a read completes when the round trip is longer than the retry timeout", () => {
  const { follower, confirm, counters } = pipeliningFollower(1);
  for (let tick = 0; tick < ROUND_TICKS; tick++) follower.handle({ type: "tick" });
  assert.equal(counters.readRoundsRetried, 1);
  assert.deepEqual(confirm(1), [1]);
});

test("a full pipeline starts no read round until one is confirmed or retried", () => {
  const { follower, confirm, counters } = pipeliningFollower(PIPELINE_DEPTH);
  const { messages, wakeAt } = follower.handle(readEvent());
  assert.deepEqual([messages, wakeAt], [[], Infinity]);
  confirm(1);
  assert.equal(counters.readRounds, PIPELINE_DEPTH + 1);
  for (let tick = 0; tick < ROUND_TICKS; tick++) follower.handle({ type: "tick" });
  assert.equal(counters.readRounds, PIPELINE_DEPTH + 2);
});

test("on every member, reads behind a slow round share a round that a timer starts", async () => {
  for (const id of [1, 2, 3]) {
    await withResource(await ManualCluster.open(), async (cluster) => {
      await cluster.leader();
      const node = cluster.node(id);
      await cluster.complete(node.read());
      const before = node.status().counters.readRounds;
      const rounds = () => node.status().counters.readRounds - before;
      cluster.network.setDeliveryPolicy(() => []);
      const reads = [node.read()];
      await settle();
      for (let started = 1; started <= 2; started++) {
        for (let ms = 0; ms < ROUND_INTERVAL_MS; ms++) {
          reads.push(node.read());
          await settle();
          assert.equal(rounds(), started);
          cluster.clock.advance(1);
        }
        await settle();
        assert.equal(rounds(), started + 1);
      }
      cluster.network.setDeliveryPolicy(() => [0]);
      await cluster.complete(Promise.all(reads));
    });
  }
});

/**
 * Issues a read on each member every virtual millisecond, with concurrent writes. Returns each
 * member's longest read and the number of reads per round.
 */
async function measureReads(roundTripMs: number) {
  const results: { longestMs: number; readsPerRound: number }[] = [];
  await withResource(await ManualCluster.open(), async (cluster) => {
    const { clock } = cluster;
    const leader = cluster.node(await cluster.leader());
    await cluster.ticks(2);
    cluster.delayMs = roundTripMs / 2;
    const members = [...cluster.nodes.values()].map((node) => ({ node, times: [] as number[] }));
    const count = 160;
    for (let ms = 0; ms < count + 3 * roundTripMs; ms++) {
      const start = clock.now();
      if (ms < count) {
        if (ms % 25 === 0) void leader.propose(command("write"));
        for (const { node, times } of members) {
          void node.read().then(() => times.push(clock.now() - start));
        }
      }
      await settle(8);
      clock.advance(1);
    }
    for (const { node, times } of members) {
      assert.equal(times.length, count);
      const readsPerRound = count / node.status().counters.readRounds;
      results.push({ longestMs: Math.max(...times), readsPerRound });
    }
  });
  return results;
}

test("at 80 ms between members, concurrent reads take one round trip on every member", async () => {
  for (const { longestMs, readsPerRound } of await measureReads(80)) {
    assert.ok(longestMs >= 80 && longestMs <= 90, `${longestMs} ms`);
    assert.ok(readsPerRound > 9, `${readsPerRound} reads per round`);
  }
});

test("at 4 ms between members, all reads of one round trip share a round", async () => {
  for (const { readsPerRound } of await measureReads(4)) {
    assert.ok(readsPerRound > 3.8, `${readsPerRound} reads per round`);
  }
});
