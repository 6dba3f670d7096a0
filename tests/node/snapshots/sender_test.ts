/** Timing of snapshot delivery reports to the leader's Raft core. */

import assert from "node:assert/strict";
import { test } from "node:test";
import { createMessage, SILENT_LOGGER } from "../../../src/raft/mod.ts";
import { type SendingRegion, SnapshotSender } from "../../../src/node/snapshots/sender.ts";
import type { SnapshotOutcome, Transport } from "../../../src/transport/contract.ts";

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

/** Sends peer 2 a snapshot of `bytes` over a transport that completes immediately. */
function sendTo(isActive: () => boolean, bytes: number) {
  const reports: boolean[] = [];
  const region: SendingRegion = {
    regionId: 1,
    leadsIn: () => true,
    hasPeer: () => true,
    isActive,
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
  const sender = new SnapshotSender(transport, () => 2, 1, SILENT_LOGGER);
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
  const { sender, reports } = sendTo(() => false, 64 * MIB);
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
