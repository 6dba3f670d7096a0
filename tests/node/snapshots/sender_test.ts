/** Choice and scheduling of outgoing snapshots, and their reports to the Raft core. */

import assert from "node:assert/strict";
import { test } from "node:test";
import { createMessage, type ReplicationStatus, SILENT_LOGGER } from "../../../src/raft/mod.ts";
import { type SendingRegion, SnapshotSender } from "../../../src/node/snapshots/sender.ts";
import type {
  OutgoingSnapshot,
  SnapshotOutcome,
  Transport,
} from "../../../src/transport/contract.ts";
import { MemberNames } from "../../../src/node/common/member_names.ts";

const MIB = 1024 * 1024;
const METADATA = {
  index: 7,
  term: 2,
  confState: {
    voters: [1, 2],
    learners: [],
    votersOutgoing: [],
    learnersNext: [],
    autoLeave: false,
  },
};
const REQUEST = createMessage({
  type: "snapshot",
  from: 1,
  to: 2,
  term: 2,
  snapshot: { metadata: METADATA, data: new Uint8Array(0) },
});

const PROGRESS = new Map([2, 3].map((id) => [id, { matchIndex: 0 } as ReplicationStatus]));

/** Returns a sender to which peer IDs equal node IDs. */
function senderOn(transport: Transport, snapshotSendsMax: number): SnapshotSender {
  const directory = { nodeOf: (_regionId: number, peerId: number) => peerId };
  const names = new MemberNames(() => [], undefined, SILENT_LOGGER);
  return new SnapshotSender({
    transport,
    directory,
    snapshotSendsMax,
    names,
    describe: names.describer(),
    logger: SILENT_LOGGER,
  });
}

/** Sends peer 2 a snapshot of `bytes` over a transport that completes immediately. */
function sendTo(isAlive: () => boolean, bytes: number) {
  const reports: boolean[] = [];
  const region: SendingRegion = {
    regionId: 1,
    peer: { state: "leader", term: 2, divergedIndex: 0, progress: PROGRESS, isAlive },
    storedSnapshotFor: () => undefined,
    snapshotContextFor: () => new Uint8Array(),
    openSnapshot: () => ({ metadata: METADATA, chunks: (async function* () {})() }),
    sent: (_peerId, ok) => void reports.push(ok),
  };
  const outcome: SnapshotOutcome = { ok: true, bytes };
  const transport = {
    sendSnapshot: () => ({
      done: Promise.resolve(outcome),
      progress: () => ({ storedBytes: bytes, resumptions: 0 }),
      abort() {},
    }),
  } as unknown as Transport;
  const sender = senderOn(transport, 1);
  sender.request(region, REQUEST);
  return { sender, region, reports };
}

test("a small snapshot is reported immediately", async () => {
  const { reports } = sendTo(() => true, 1000);
  await Promise.resolve();
  assert.deepEqual(reports, [true]);
});

test("a large snapshot is not reported while the peer may be installing it", async () => {
  const { sender, reports } = sendTo(() => true, 4 * MIB);
  await Promise.resolve();
  for (let tick = 0; tick < 31; tick++) sender.tick();
  assert.deepEqual(reports, []);
  sender.tick();
  assert.deepEqual(reports, [true], "reported eventually, in case the peer restarted");
});

test("a snapshot report is delayed by at most 600 ticks", async () => {
  const { sender, reports } = sendTo(() => true, 4096 * MIB);
  await Promise.resolve();
  for (let tick = 0; tick < 599; tick++) sender.tick();
  assert.deepEqual(reports, []);
  sender.tick();
  assert.deepEqual(reports, [true]);
});

test("a large snapshot is reported once the peer becomes inactive", async () => {
  let isAlive = true;
  const { sender, reports } = sendTo(() => isAlive, 64 * MIB);
  isAlive = false;
  await Promise.resolve();
  for (let tick = 0; tick < 4; tick++) sender.tick();
  assert.deepEqual(reports, []);
  sender.tick();
  assert.deepEqual(reports, [true]);
});

test("a new snapshot cancels the delayed report of the previous one", async () => {
  const { sender, region, reports } = sendTo(() => true, 4 * MIB);
  await Promise.resolve();
  sender.tick();
  sender.request(region, createMessage({ ...REQUEST, term: 3 }));
  await Promise.resolve();
  for (let tick = 0; tick < 31; tick++) sender.tick();
  assert.deepEqual(reports, [], "the delay restarts for the second snapshot");
  sender.tick();
  assert.deepEqual(reports, [true]);
});

test("the log after a snapshot is retained while the peer installs it", async () => {
  const { sender } = sendTo(() => true, 4 * MIB);
  await Promise.resolve();
  assert.equal(sender.lowestIndex(1), METADATA.index);
  for (let tick = 0; tick < 32; tick++) sender.tick();
  assert.equal(sender.lowestIndex(1), Infinity);
});

/** Returns a sender whose transfers never end. */
function stalledSender() {
  const offers: OutgoingSnapshot[] = [];
  const transport = {
    sendSnapshot(_nodeId: number, offer: OutgoingSnapshot) {
      offers.push(offer);
      return { done: new Promise(() => {}) };
    },
  } as unknown as Transport;
  const sender = senderOn(transport, 2);
  return { sender, offers, region: sendTo(() => true, 0).region };
}

test("the report of a failure is delayed for longer after each further one", async () => {
  const { region, reports } = sendTo(() => true, 0);
  const sendSnapshot = () => ({ done: Promise.resolve({ ok: false, reason: "refused" }) });
  const sender = senderOn({ sendSnapshot } as unknown as Transport, 1);
  for (const delayTicks of [2, 4, 8]) {
    sender.request(region, REQUEST);
    await Promise.resolve();
    reports.length = 0;
    for (let tick = 1; tick < delayTicks; tick++) sender.tick();
    assert.deepEqual([reports, sender.status(1), sender.lowestIndex(1)], [[], [], Infinity]);
    for (let tick = 0; tick < 10; tick++) {
      sender.tick();
      assert.deepEqual(reports, [false]);
    }
  }
});

test("stalled transfers to one node do not delay transfers to another", () => {
  const { sender, offers, region } = stalledSender();
  for (const to of [2, 3]) {
    for (const regionId of [1, 2, 3]) {
      sender.request({ ...region, regionId }, createMessage({ ...REQUEST, to }));
    }
  }
  const started = offers.map(({ regionId, message }) => [message.to, regionId]);
  assert.deepEqual(started, [[2, 1], [2, 2], [3, 1], [3, 2]]);
});

test("a snapshot for an inactive peer waits and does not hold the log", () => {
  const { sender, offers, region } = stalledSender();
  let isAlive = false;
  sender.request({ ...region, peer: { ...region.peer, isAlive: () => isAlive } }, REQUEST);
  assert.deepEqual([offers.length, sender.lowestIndex(1)], [0, Infinity]);
  isAlive = true;
  sender.tick();
  assert.deepEqual([offers.length, sender.lowestIndex(1)], [1, METADATA.index]);
});

test("a voter is not sent a stored snapshot that lists it as a learner", () => {
  const { sender, offers, region } = stalledSender();
  const confState = { ...METADATA.confState, voters: [1], learners: [2] };
  const stored = { ...METADATA, index: 5, confState };
  sender.request({
    ...region,
    storedSnapshotFor: () => stored,
    openSnapshot: (index) => ({
      ...region.openSnapshot(index)!,
      metadata: index <= stored.index ? stored : METADATA,
    }),
  }, REQUEST);
  assert.deepEqual(offers[0].message.snapshot?.metadata, METADATA);
});
