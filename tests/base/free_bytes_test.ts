import { test } from "node:test";
import assert from "node:assert/strict";
import { decodeSnapshotFrame, encodeSnapshotFrame } from "../../src/transport/wire/mod.ts";
import { freeBytes } from "../../src/base/free_bytes.ts";
import { freeWritten } from "../../src/server/client_port/free_written.ts";

test("freeBytes() detaches large buffers, but not shared or small buffers", () => {
  const alone = new Uint8Array(8192).fill(1);
  freeBytes(alone);
  assert.equal(alone.length, 0);
  assert.equal(alone.buffer.byteLength, 0);
  const data = new Uint8Array(8192);
  const chunk = { offset: Number.MAX_SAFE_INTEGER, data, crc32: 2 ** 32 - 1 };
  const frame = decodeSnapshotFrame(encodeSnapshotFrame({ kind: "chunk", chunk }));
  assert.ok(frame.kind === "chunk");
  freeBytes(frame.chunk.data);
  assert.equal(frame.chunk.data.length, 0, "framing overhead does not prevent freeing");
  const shared = new Uint8Array(64 * 1024).fill(2);
  freeBytes(shared.subarray(0, 8192));
  assert.ok(shared.every((byte) => byte === 2));
  const few = Uint8Array.of(3);
  freeBytes(few);
  assert.deepEqual(few, Uint8Array.of(3));
  freeBytes(alone);
});

test("freeWritten() keeps the buffer of a destroyed stream, whose write may be unfinished", () => {
  const bytes = new Uint8Array(8192);
  freeWritten(bytes, { destroyed: true });
  assert.equal(bytes.length, 8192);
});
