import assert from "node:assert/strict";
import { test } from "node:test";
import { type KeyId, KeySlots } from "../../../../src/server/kv/index/key_slots.ts";
import { Random } from "../../../../src/node/common/random.ts";

test("the memory of removed keys is released, however key lengths change over time", () => {
  const random = new Random(1);
  const slots = new KeySlots();
  const kept = new Map<KeyId, Uint8Array>();
  for (let length = 40; length < 40_000; length += 1 + (length >> 2)) {
    const added: KeyId[] = [];
    for (let bytes = 0; bytes < 400_000; bytes += length) {
      const key = new Uint8Array(length).fill(random.below(256));
      const id = slots.add(key);
      slots.setHead(id, id + 1);
      kept.set(id, key);
      added.push(id);
    }
    // A few survivors are scattered over all arenas.
    for (const id of added.filter(() => random.below(40) > 0)) {
      slots.remove(id);
      kept.delete(id);
    }
  }
  assert.equal(slots.count, kept.size);
  for (const [id, key] of kept) {
    assert.deepEqual([slots.compare(id, key), slots.head(id)], [0, id + 1]);
  }
  const arenas = new Set([...kept.keys()].map((id) => slots.view(id).buffer));
  const retained = [...arenas].reduce((sum, { byteLength }) => sum + byteLength, 0);
  assert.ok(retained <= 2 * slots.bytes + 128 * 1024, `${retained} bytes for ${slots.bytes}`);
});
