/** A batch that fails halfway must leave no trace, on disk or with watchers. */

import assert from "node:assert/strict";
import { test } from "node:test";
import {
  encodeCommand,
  KvStore,
  MEMBER,
  putRequest,
  rangeRequest,
} from "../../../../src/server/kv/mod.ts";
import { KvUsageError } from "../../../../src/server/kv/model/errors.ts";
import { until } from "../../../harness/wait.ts";
import { applyAll, bytes, put, text, withStore } from "../support.ts";
import { withDirectory } from "../../../harness/temporary_directory.ts";

const ALL = { key: bytes("k"), rangeEnd: bytes("l") };

const PUTS = encodeCommand("txn", {
  compare: [],
  success: Array.from(
    { length: 40 },
    (_, at) => ({ kind: "put", request: putRequest({ key: bytes(`key-${at}`) }) } as const),
  ),
  failure: [],
});

for (const [name, stepBytes] of [["short", undefined], ["yielding", 1024]] as const) {
  test(`any error in a ${name} batch fails the store, which then commits none of it`, () =>
    withDirectory(async (directory) => {
      const store = KvStore.open({ directory, stepBytes });
      put(store, "kept", "1");
      store.flush();
      await assert.rejects(async () =>
        await store.apply({
          commands: [{ index: 2, term: 1, timeMs: 0, version: 0, bytes: PUTS }],
          lastApplied: 2,
          sessionChanges() {
            throw new KvUsageError("cannot encode the session");
          },
        }), /cannot encode the session/);
      store.close();
      const reopened = KvStore.open({ directory });
      const { count } = reopened.as(MEMBER).range(rangeRequest(ALL));
      assert.deepEqual([reopened.lastApplied(), count], [1, 1]);
      reopened.close();
      assert.match((await store.failed).message, /cannot encode the session/);
    }));
}

test("a watcher receives the revisions before a failed batch, and no part of that batch", () =>
  withStore(async (store) => {
    const keys: string[] = [];
    const request = { ...ALL, startRevision: 0, prevKv: false, noPut: false, noDelete: false };
    store.as(MEMBER).watch(request, {
      isFull: false,
      take: (events) => void keys.push(...events.map(({ pair }) => text(pair.key))),
      compacted: () => assert.fail("compacted"),
    });
    put(store, "kept", "1");
    assert.throws(() => applyAll(store, PUTS), { code: "KV_STORAGE" });
    await until("the first event", () => keys.length > 0);
    assert.deepEqual(keys, ["kept"]);
  }, { indexBytesMax: 2_000 }));
