/** `Diagnostics.Counters`, from client to server. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { withServer } from "../support.ts";

test("counters() returns the server's current counter values", () => {
  let count = 7;
  return withServer(async ({ client }) => {
    assert.deepEqual(await client.counters(), { "peer.reads": 7 });
    count = 8;
    assert.deepEqual(await client.counters(), { "peer.reads": 8 });
  }, { counters: () => ({ "peer.reads": count }) });
});

test("counters() is empty if the server has no counters", () =>
  withServer(async ({ client }) => assert.deepEqual(await client.counters(), {})));
