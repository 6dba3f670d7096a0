/** Interruptible reads from standard input. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { untilAborted } from "../../../../src/server/cli/common/terminal.ts";

test("untilAborted() ends on abort during a pending read", async () => {
  const controller = new AbortController();
  async function* silentAfterOne() {
    yield Uint8Array.of(1);
    controller.abort();
    await new Promise(() => {});
  }
  const seen: Uint8Array[] = [];
  for await (const chunk of untilAborted(silentAfterOne(), controller.signal)) seen.push(chunk);
  assert.deepEqual(seen, [Uint8Array.of(1)]);
});

test("untilAborted() yields all input if not aborted", async () => {
  async function* two() {
    yield await Promise.resolve(Uint8Array.of(1));
    yield Uint8Array.of(2);
  }
  const seen: Uint8Array[] = [];
  const { signal } = new AbortController();
  for await (const chunk of untilAborted(two(), signal)) seen.push(chunk);
  assert.deepEqual(seen, [Uint8Array.of(1), Uint8Array.of(2)]);
});
