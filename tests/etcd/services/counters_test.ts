/** `Diagnostics.Counters`: the method served and asked. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { withServer } from "../support.ts";

test("a server answers with the counters it was given, as they are at that moment", () => {
  let count = 7;
  return withServer(async ({ client }) => {
    assert.deepEqual(await client.counters(), { "peer.reads": 7 });
    count = 8;
    assert.deepEqual(await client.counters(), { "peer.reads": 8 });
  }, { counters: () => ({ "peer.reads": count }) });
});

test("a server without counters answers with none", () =>
  withServer(async ({ client }) => assert.deepEqual(await client.counters(), {})));
