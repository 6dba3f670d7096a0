/** When a leader's core learns that a streamed snapshot has arrived. */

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

/** A region whose peer 2 gets a snapshot of `bytes` at once. */
function sendTo(hears: () => boolean, bytes: number) {
  const told: boolean[] = [];
  const region: SendingRegion = {
    regionId: 1,
    leadsIn: () => true,
    hasPeer: () => true,
    hears,
    openSnapshot: () => ({ metadata: METADATA, chunks: (async function* () {})() }),
    sent: (_peerId, ok) => void told.push(ok),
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
  return { sender, region, told };
}

test("a small snapshot has arrived at once", async () => {
  const { told } = sendTo(() => true, 1000);
  await Promise.resolve();
  assert.deepEqual(told, [true]);
});

test("a large snapshot is not told to have arrived while its peer installs it", async () => {
  const { sender, told } = sendTo(() => true, 4 * MIB);
  await Promise.resolve();
  for (let tick = 0; tick < 31; tick++) sender.tick();
  assert.deepEqual(told, []);
  sender.tick();
  assert.deepEqual(told, [true], "in the end, as a peer that was started anew says nothing");
});

test("the largest snapshot is told to have arrived after 600 ticks", async () => {
  const { sender, told } = sendTo(() => true, 4096 * MIB);
  await Promise.resolve();
  for (let tick = 0; tick < 599; tick++) sender.tick();
  assert.deepEqual(told, []);
  sender.tick();
  assert.deepEqual(told, [true]);
});

test("a large snapshot has arrived once its peer falls silent", async () => {
  const { sender, told } = sendTo(() => false, 64 * MIB);
  await Promise.resolve();
  for (let tick = 0; tick < 4; tick++) sender.tick();
  assert.deepEqual(told, []);
  sender.tick();
  assert.deepEqual(told, [true]);
});

test("a new snapshot for the peer takes the place of what is to be told of the last", async () => {
  const { sender, region, told } = sendTo(() => true, 4 * MIB);
  await Promise.resolve();
  sender.tick();
  sender.request(region, createMessage({ ...REQUEST, term: 3 }));
  await Promise.resolve();
  for (let tick = 0; tick < 31; tick++) sender.tick();
  assert.deepEqual(told, [], "the time of the second began anew");
  sender.tick();
  assert.deepEqual(told, [true]);
});
