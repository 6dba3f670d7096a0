import assert from "node:assert/strict";
import { Buffer } from "node:buffer";
import { test } from "node:test";
import { createEntry, createMessage } from "../../../src/raft/mod.ts";
import {
  decodeFrame,
  decodeMessage,
  encodeFrame,
  encodeMessage,
  ENTRIES_PER_MESSAGE_MAX,
} from "../../../src/transport/wire/mod.ts";
import { fullTest } from "../../harness/tiers.ts";

const HEARTBEAT = encodeMessage(createMessage({ type: "heartbeat", to: 2, from: 1, term: 1 }));

test("a message may have 1,048,576 entries, and no more", () => {
  const emptyEntry = [0x3a, 0x00];
  const withEntries = (count: number): Uint8Array => {
    const bytes = new Uint8Array(HEARTBEAT.length + 2 * count);
    bytes.set(HEARTBEAT);
    for (let at = HEARTBEAT.length; at < bytes.length; at += 2) bytes.set(emptyEntry, at);
    return bytes;
  };
  assert.equal(ENTRIES_PER_MESSAGE_MAX, 1_048_576);
  assert.equal(decodeMessage(withEntries(ENTRIES_PER_MESSAGE_MAX)).entries.length, 1_048_576);
  const rejected = { code: "WIRE_LIMIT" };
  assert.throws(() => decodeMessage(withEntries(ENTRIES_PER_MESSAGE_MAX + 1)), rejected);
});

fullTest("the messages of a frame share the limit on entries", () => {
  const entries = Array(ENTRIES_PER_MESSAGE_MAX / 16).fill(createEntry({}));
  const message = createMessage({ type: "propose", to: 2, from: 1, entries });
  const frame = encodeFrame([{ regionId: 1, message }]);
  // Concatenated frames are one frame.
  assert.throws(() => decodeFrame(Buffer.concat(Array(17).fill(frame))), { code: "WIRE_LIMIT" });
});
