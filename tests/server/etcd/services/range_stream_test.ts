/** `KV.RangeStream`, which matches etcd 3.7.4 except where etcd's result is wrong. */

import assert from "node:assert/strict";
import { Buffer } from "node:buffer";
import { test } from "node:test";
import { encodeCommand, MEMBER, putRequest } from "../../../../src/server/kv/mod.ts";
import type { Plain, ReferenceClient } from "../reference_client.ts";
import type { SingleNode } from "../support.ts";
import { relative, withReference } from "../oracle.ts";

async function fill(node: SingleNode, count: number, bytes = 1): Promise<void> {
  const value = Buffer.alloc(bytes, "x");
  for (let i = 0; i < count; i++) {
    const key = Buffer.from(`k${String(i).padStart(4, "0")}`);
    await node.propose(encodeCommand("put", putRequest({ key, value })));
  }
}

/** Summarizes each chunk: its number of pairs, plus count, more and revision if it has a header. */
async function chunks(client: ReferenceClient, request: Plain): Promise<string[]> {
  const found = await client.collect("KV/RangeStream", { key: "k", rangeEnd: "l", ...request });
  return found.map(({ rangeResponse: { header, kvs = [], count, more } }) =>
    `${kvs.length}${
      header ? ` of ${count ?? 0}${more ? "+" : ""} at ${relative(header.revision)}` : ""
    }`
  );
}

test("small chunks grow, and the last chunk has the header and count", () =>
  withReference(async (client, { node }) => {
    await fill(node, 35);
    assert.deepEqual(await chunks(client, {}), ["10", "20", "5 of 35 at B+35"]);
    assert.deepEqual(await chunks(client, { limit: 12 }), ["10", "2 of 35+ at B+35"]);
    assert.deepEqual(await chunks(client, { limit: 35 }), ["10", "20", "5 of 35 at B+35"]);
    assert.deepEqual(await chunks(client, { rangeEnd: "k0030" }), ["10", "20 of 30 at B+35"]);
    assert.deepEqual(await chunks(client, { revision: 6 }), ["5 of 5 at B+35"]);
    assert.deepEqual(await chunks(client, { countOnly: true }), ["0 of 35 at B+35"]);
    assert.deepEqual(await chunks(client, { key: "none", rangeEnd: "" }), ["0 of 0 at B+35"]);
    assert.deepEqual(await chunks(client, { key: "k0003", rangeEnd: "" }), ["1 of 1 at B+35"]);
  }));

test("a serializable stream makes the member request immediate commit notifications", () =>
  withReference(async (client, { store }) => {
    await chunks(client, {});
    assert.equal(store.isWatched(), false);
    await chunks(client, { serializable: true });
    assert.equal(store.isWatched(), true);
  }));

test("large chunks shrink", () =>
  withReference(async (client, { node }) => {
    await fill(node, 20, 1_000_000);
    const sizes = ["10", "5", "2", "2", "1 of 20 at B+20"];
    assert.deepEqual(await chunks(client, {}), sizes);
  }));

test("custom sort orders are rejected, but a sort target alone sorts the whole range", () =>
  withReference(async (client) => {
    const count = 25;
    for (let i = count; i > 0; i--) await client.call("KV/Put", { key: `k${i + 10}`, value: "1" });
    const rejection = (request: Plain) =>
      client.collect("KV/RangeStream", { key: "k", rangeEnd: "l", ...request }).then(
        () => assert.fail("the call unexpectedly succeeded"),
        ({ code, text }) => [code, text],
      );
    const orders = [12, "RangeStream does not support custom sort orders"];
    assert.deepEqual(await rejection({ sortOrder: "DESCEND" }), orders);
    assert.deepEqual(await rejection({ sortOrder: "ASCEND", sortTarget: "MOD" }), orders);
    assert.deepEqual(await rejection({ maxModRevision: 3 }), [
      12,
      "RangeStream does not support revision filters",
    ]);
    assert.deepEqual(await rejection({ key: "" }), [3, "etcdserver: key is not provided"]);
    assert.deepEqual(await rejection({ revision: 99 }), [
      11,
      "etcdserver: mvcc: required revision is a future revision",
    ]);
    const sorted = await client.collect("KV/RangeStream", {
      key: "k",
      rangeEnd: "l",
      sortTarget: "MOD",
    });
    const keys = sorted.flatMap(({ rangeResponse }) =>
      rangeResponse.kvs.map(({ key }: Plain) => key)
    );
    assert.deepEqual(keys, Array.from({ length: count }, (_, i) => `k${count - i + 10}`));
  }));

test("all chunks have the same revision despite concurrent writes and deletions", () =>
  withReference(async (client, { node, store }) => {
    await fill(node, 500, 10_000);
    const reading = client.collect("KV/RangeStream", { key: "k", rangeEnd: "l" });
    let isRead = false;
    reading.finally(() => isRead = true);
    for (let i = 499; !isRead; i = (i + 499) % 500) {
      const key = `k${String(i).padStart(4, "0")}`;
      await client.call(i % 2 === 0 ? "KV/DeleteRange" : "KV/Put", { key });
    }
    const responses = (await reading).map(({ rangeResponse }) => rangeResponse);
    const revision = Number(responses.at(-1).header.revision);
    const expected = store.as(MEMBER).range({
      ...{ key: Buffer.from("k"), rangeEnd: Buffer.from("l"), revision, limit: 0 },
      ...{ sortOrder: 0, sortTarget: 0, serializable: true, keysOnly: false, countOnly: false },
      ...{ minModRevision: 0, maxModRevision: 0, minCreateRevision: 0, maxCreateRevision: 0 },
    });
    assert.deepEqual(
      responses.flatMap(({ kvs }) => kvs.map((kv: Plain) => [kv.key, Number(kv.modRevision)])),
      expected.pairs.map(({ key, modRevision }) => [Buffer.from(key).toString(), modRevision]),
    );
    assert.equal(Number(responses.at(-1).count), expected.count);
  }));
