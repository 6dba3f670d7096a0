/** Ranges in parts, as etcd 3.7.4 answers them, and right where it is not. */

import assert from "node:assert/strict";
import { Buffer } from "node:buffer";
import { test } from "node:test";
import { encodeCommand, MEMBER, putRequest } from "../../../src/kv/mod.ts";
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

/** Each part: how many pairs, then count, more and revision where there is a header. */
async function parts(client: ReferenceClient, request: Plain): Promise<string[]> {
  const found = await client.collect("KV/RangeStream", { key: "k", rangeEnd: "l", ...request });
  return found.map(({ rangeResponse: { header, kvs = [], count, more } }) =>
    `${kvs.length}${
      header ? ` of ${count ?? 0}${more ? "+" : ""} at ${relative(header.revision)}` : ""
    }`
  );
}

test("parts grow while they are small, and the last one has header and count", () =>
  withReference(async (client, { node }) => {
    await fill(node, 35);
    assert.deepEqual(await parts(client, {}), ["10", "20", "5 of 35 at B+35"]);
    assert.deepEqual(await parts(client, { limit: 12 }), ["10", "2 of 35+ at B+35"]);
    assert.deepEqual(await parts(client, { limit: 35 }), ["10", "20", "5 of 35 at B+35"]);
    assert.deepEqual(await parts(client, { rangeEnd: "k0030" }), ["10", "20 of 30 at B+35"]);
    assert.deepEqual(await parts(client, { revision: 6 }), ["5 of 5 at B+35"]);
    assert.deepEqual(await parts(client, { countOnly: true }), ["0 of 35 at B+35"]);
    assert.deepEqual(await parts(client, { key: "none", rangeEnd: "" }), ["0 of 0 at B+35"]);
    assert.deepEqual(await parts(client, { key: "k0003", rangeEnd: "" }), ["1 of 1 at B+35"]);
  }));

test("after a serializable stream the member wants to hear of commits at once", () =>
  withReference(async (client, { store }) => {
    await parts(client, {});
    assert.equal(store.isWatched(), false);
    await parts(client, { serializable: true });
    assert.equal(store.isWatched(), true);
  }));

test("parts shrink while they are large", () =>
  withReference(async (client, { node }) => {
    await fill(node, 20, 1_000_000);
    const sizes = ["10", "5", "2", "2", "1 of 20 at B+20"];
    assert.deepEqual(await parts(client, {}), sizes);
  }));

test("another order than that of the keys is refused, or whole where the request names no direction", () =>
  withReference(async (client) => {
    const count = 25;
    for (let i = count; i > 0; i--) await client.call("KV/Put", { key: `k${i + 10}`, value: "1" });
    const refusal = (request: Plain) =>
      client.collect("KV/RangeStream", { key: "k", rangeEnd: "l", ...request }).then(
        () => assert.fail("it is answered"),
        ({ code, text }) => [code, text],
      );
    const orders = [12, "RangeStream does not support custom sort orders"];
    assert.deepEqual(await refusal({ sortOrder: "DESCEND" }), orders);
    assert.deepEqual(await refusal({ sortOrder: "ASCEND", sortTarget: "MOD" }), orders);
    assert.deepEqual(await refusal({ maxModRevision: 3 }), [
      12,
      "RangeStream does not support revision filters",
    ]);
    assert.deepEqual(await refusal({ key: "" }), [3, "etcdserver: key is not provided"]);
    assert.deepEqual(await refusal({ revision: 99 }), [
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

test("all parts are of one revision, whatever is written and deleted meanwhile", () =>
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
