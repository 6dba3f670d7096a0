/** Ranges larger than `responseBytesMax`, which are streamed from the store. */

import assert from "node:assert/strict";
import { test } from "node:test";
import { readOrderedRange } from "../../../../src/server/etcd/services/large_range.ts";
import {
  encodeCommand,
  MEMBER,
  type RangeRequest,
  rangeRequest,
  SortTarget,
} from "../../../../src/server/kv/mod.ts";
import { readAll } from "../../../../src/server/kv/mvcc/range_cursor.ts";
import { applyAll, put, withStore } from "../../kv/support.ts";
import { type Served, withServer } from "../support.ts";

const KEYS = 60;
const VALUE_BYTES = 100_000;

function withKeys(action: (served: Served) => Promise<void>): Promise<void> {
  return withServer(async (served) => {
    for (let i = 0; i < KEYS; i++) await served.client.put(nameOf(i), valueOf(i));
    await action(served);
  }, { responseBytesMax: 1_000_000 });
}

const nameOf = (i: number): string => `key-${100 + i}`;
const valueOf = (i: number): Uint8Array => new Uint8Array(VALUE_BYTES).fill(i);

function keys(options: Partial<RangeRequest> = {}): RangeRequest {
  const [key, rangeEnd] = ["key-", "key."].map((text) => new TextEncoder().encode(text));
  return rangeRequest({ key, rangeEnd, ...options });
}

test("a large range returns a single revision despite concurrent writes", () =>
  withKeys(async ({ client, store }) => {
    const revision = store.revision;
    let isRead = false;
    const reading = client.range(keys()).finally(() => isRead = true);
    for (let i = 0; !isRead; i = (i + 7) % KEYS) {
      await (i % 2 === 0 ? client.delete(nameOf(i)) : client.put(nameOf(i), "changed"));
    }
    const { kvs, count, more, header } = await reading;
    // The first writes may come before the read.
    const expected = await client.range(keys({ revision: header.revision }));
    assert.ok(header.revision >= revision && header.revision < store.revision);
    assert.deepEqual({ kvs, count, more }, {
      kvs: expected.kvs,
      count: expected.count,
      more: false,
    });
    assert.ok(kvs.reduce((sum, { value }) => sum + value.length, 0) > 3_000_000);
  }));

test("a large deletion returns all previous pairs", () =>
  withKeys(async ({ client }) => {
    const { kvs, header: before } = await client.range(keys());
    const { prevKvs, deleted, header } = await client.delete("key-", {
      prefix: true,
      prevKv: true,
    });
    assert.deepEqual([deleted, header.revision], [KEYS, before.revision + 1]);
    assert.deepEqual(prevKvs, kvs);
  }));

test("a large range honors its limit and counts the remaining keys", () =>
  withKeys(async ({ client }) => {
    const { kvs, count, more } = await client.range(keys({ limit: 50 }));
    assert.deepEqual([kvs.length, count, more], [50, KEYS, true]);
    assert.deepEqual(
      kvs.map(({ value }) => value),
      Array.from({ length: 50 }, (_, i) => valueOf(i)),
    );
  }));

test("a large keys_only range is streamed completely, with and without a limit", () =>
  withServer(async ({ client, store }) => {
    for (let i = 0; i < 1_500; i++) put(store, nameOf(i), "value");
    for (const limit of [0, 1_200]) {
      const request = keys({ keysOnly: true, limit });
      const { kvs, count, more } = await client.range(request);
      const expected = store.as(MEMBER).range(request);
      assert.deepEqual([kvs, count, more], [expected.pairs, 1_500, limit > 0]);
    }
  }, { responseBytesMax: 10_000 }));

test("compaction during a large range is retryable unless the request named a revision", () =>
  withStore((store) => {
    for (const key of ["key-1", "key-2"]) put(store, key, "x".repeat(600_000));
    const header = { clusterId: 1n, memberId: 1n, raftTerm: 1, revision: store.revision };
    const [newest, past] = [0, store.revision].map((revision) =>
      readOrderedRange(keys({ revision }), store.as(MEMBER), () => header, Infinity)
    );
    for (const reading of [newest, past]) reading.next();
    put(store, "key-3", "");
    applyAll(store, encodeCommand("compact", { revision: store.revision }));
    assert.throws(() => newest.next(), { code: "KV_READ_INTERRUPTED" });
    assert.throws(() => past.next(), { code: "KV_COMPACTED" });
  }));

test("a large range that is not in key order is rejected", () =>
  withKeys(async ({ client }) => {
    const request = keys({ sortTarget: SortTarget.mod });
    await assert.rejects(client.range(request), {
      code: "RESOURCE_EXHAUSTED",
      reason: /use limit/,
    });
  }));

test("a range that exceeds the response limit reads each value once", () =>
  withStore((store) => {
    for (let i = 0; i < 8; i++) put(store, nameOf(i), "x".repeat(VALUE_BYTES));
    const view = store.as(MEMBER);
    const open = view.rangeChunks.bind(view);
    let pairsRead = 0;
    view.rangeChunks = (request) => {
      const chunks = open(request);
      const next = chunks.nextEncoded.bind(chunks);
      chunks.nextEncoded = (count) => {
        const chunk = next(count);
        pairsRead += chunk.pairs;
        return chunk;
      };
      return chunks;
    };
    const header = { clusterId: 1n, memberId: 1n, raftTerm: 1, revision: store.revision };
    const response = readAll(readOrderedRange(keys(), view, () => header, 7 * VALUE_BYTES));
    assert.ok("parts" in response);
    const sent = [...response.parts].reduce((sum, part) => sum + part.length, 0);
    assert.deepEqual([sent, pairsRead], [response.bytes, 8]);
  }));
