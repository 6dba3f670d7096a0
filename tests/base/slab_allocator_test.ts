/** Tests of slab-allocated byte arrays. */

import assert from "node:assert/strict";
import { test } from "node:test";
import { slabAllocator } from "../../src/base/slab_allocator.ts";

test("later arrays do not overwrite earlier arrays", () => {
  const allocate = slabAllocator();
  const arrays = Array.from({ length: 200 }, (_, i) => {
    const length = (i * 97) % 1_100;
    return { i, length, array: allocate(length).fill(i) };
  });
  for (const { i, length, array } of arrays) {
    assert.deepEqual(array, new Uint8Array(length).fill(i));
  }
});

test("a small array retains at most 2 KiB", () => {
  const allocate = slabAllocator();
  for (const length of [1, 1_000, 1_024, 100]) {
    assert.ok(allocate(length).buffer.byteLength <= 2_048);
  }
});
