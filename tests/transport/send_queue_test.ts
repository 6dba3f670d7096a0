import { test } from "node:test";
import assert from "node:assert/strict";
import * as fc from "fast-check";
import {
  decodeFrame,
  encodeFrame,
  frameItemSize,
  MESSAGES_PER_FRAME_MAX,
  messageWireSize,
} from "../../src/transport/wire/mod.ts";
import type { RegionMessage } from "../../src/transport/wire/mod.ts";
import { SendQueue } from "../../src/transport/send_queue.ts";
import { heartbeat, proposal } from "./support.ts";

const STEPS = ["take", "take", "take", "take", "clear"] as const;

test("SendQueue matches a FIFO model and respects the queue and frame limits", async () => {
  const item = fc.oneof(
    fc.nat(1000).map((n) => heartbeat(n)),
    fc.nat(300).map(proposal),
    fc.nat(4000).map(proposal),
  );
  const step = fc.oneof(item, fc.constantFrom(...STEPS));
  await fc.assert(fc.property(fc.array(step, { maxLength: 60 }), (steps) => {
    const queue = new SendQueue(3000, 20);
    let model: RegionMessage[] = [];
    const size = (of: RegionMessage) => messageWireSize(of.message);
    for (const action of steps) {
      if (action === "clear") {
        assert.deepEqual(queue.clear(), model);
        model = [];
      } else if (action === "take") {
        if (model.length === 0) continue;
        const frame = queue.takeFrame(500);
        const bytes = encodeFrame(frame);
        const sizes = frame.map((of) => frameItemSize(of.regionId, size(of)));
        assert.equal(bytes.length, sizes.reduce((sum, bytes) => sum + bytes));
        assert.deepEqual(decodeFrame(bytes).messages, frame);
        assert.deepEqual(frame, model.splice(0, frame.length));
        assert.ok(bytes.length <= 500 || frame.length === 1);
      } else {
        const bytes = model.reduce((sum, of) => sum + size(of), size(action));
        const fits = model.length === 0 || (model.length < 20 && bytes <= 3000);
        assert.equal(queue.push(action, size(action)), fits);
        if (fits) model.push(action);
      }
      assert.equal(queue.length, model.length);
      const waiting = model.reduce((sum, of) => sum + size(of), 0);
      assert.equal(queue.isBelowLowWaterMark, waiting <= 1500 && model.length <= 10);
    }
  }));
});

test("SendQueue.remove() preserves the order of the remaining messages", () => {
  const queue = new SendQueue(1e6, 100);
  const items = [heartbeat(1), proposal(500), heartbeat(2), proposal(50), heartbeat(3)];
  for (const item of items) queue.push(item, messageWireSize(item.message));
  assert.deepEqual(queue.takeFrame(1), [items[0]]);
  assert.deepEqual(queue.remove((_, bytes) => bytes > 300), [items[1]]);
  assert.deepEqual(queue.takeFrame(1e6), items.slice(2));
});

test("a frame never exceeds MESSAGES_PER_FRAME_MAX", () => {
  const queue = new SendQueue(1e9, 1e6);
  for (let i = 0; i <= MESSAGES_PER_FRAME_MAX; i++) queue.push(heartbeat(1), 10);
  assert.equal(queue.takeFrame(1e9).length, MESSAGES_PER_FRAME_MAX);
  assert.equal(queue.length, 1);
});
