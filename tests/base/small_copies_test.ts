/** Tests of slab-allocated byte copies. */

import assert from "node:assert/strict";
import { test } from "node:test";
import { smallCopies } from "../../src/base/small_copies.ts";

test("later copies do not overwrite earlier copies", () => {
  const copyOf = smallCopies();
  const source = new Uint8Array(2_000);
  const copies = Array.from({ length: 200 }, (_, i) => {
    const length = (i * 97) % 1_100;
    return { i, length, copy: copyOf(source.subarray(0, length).fill(i)) };
  });
  source.fill(255);
  for (const { i, length, copy } of copies) {
    assert.deepEqual(copy, new Uint8Array(length).fill(i));
  }
});

test("a small copy retains at most 2 KiB", () => {
  const copyOf = smallCopies();
  for (const length of [1, 1_000, 1_024, 100]) {
    assert.ok(copyOf(new Uint8Array(length)).buffer.byteLength <= 2_048);
  }
});
