import assert from "node:assert/strict";
import { Buffer } from "node:buffer";
import { test } from "node:test";
import {
  deleteRangeRequest,
  encodeCommand,
  type KvStore,
  putRequest,
} from "../../../../src/server/kv/mod.ts";
import type { DigestChunk } from "../../../../src/node/mod.ts";
import { applyAll, bytes, withStore } from "../support.ts";

const put = (key: string, value: string) =>
  encodeCommand("put", putRequest({ key: bytes(key), value: bytes(value) }));
const remove = (key: string) =>
  encodeCommand("delete-range", deleteRangeRequest({ key: bytes(key) }));
const compact = (revision: number) => encodeCommand("compact", { revision });
const join = (chunks: Iterable<DigestChunk>) =>
  [...chunks].map((it) =>
    it instanceof Uint8Array ? Buffer.from(it).toString("hex") : JSON.stringify(it)
  ).join("");
const contentOf = (store: KvStore) => join(store.digestChunks());

test("digestChunks() depends on neither purge progress, snapshots nor later commands", () =>
  withStore(async (store) => {
    applyAll(store, put("a", "1"), put("b", "1"), put("a", "2"), remove("b"), put("c", "1"));
    applyAll(store, compact(6));
    const before = contentOf(store);
    await store.compacted();
    assert.equal(contentOf(store), before);
    await withStore(async (copy) => {
      await copy.restore(store.snapshot(), store.lastApplied());
      assert.equal(contentOf(copy), before);
    });

    const chunks = store.digestChunks()[Symbol.iterator]();
    const first = chunks.next().value;
    applyAll(store, put("a", "3"), remove("c"), put("d", "1"), compact(9));
    const purged = store.compacted();
    assert.equal(join([first, ...{ [Symbol.iterator]: () => chunks }]), before);
    await purged;
    assert.notEqual(contentOf(store), before);
  }));

test("a restore interrupts a digest and leaves the store usable", () =>
  withStore(async (store) => {
    applyAll(store, put("a", "1"));
    const chunks = store.digestChunks()[Symbol.iterator]();
    chunks.next();
    await store.restore(store.snapshot(), store.lastApplied());
    assert.throws(() => join({ [Symbol.iterator]: () => chunks }), { code: "KV_READ_INTERRUPTED" });
    applyAll(store, put("a", "2"));
  }));
