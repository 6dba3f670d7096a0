/** Edge cases of ranges and transactions, compared with etcd 3.7.4. */

import assert from "node:assert/strict";
import { test } from "node:test";
import type { Plain, ReferenceClient } from "../reference_client.ts";
import { pairOf, relative, withReference } from "../oracle.ts";

async function putAll(client: ReferenceClient, pairs: Record<string, string>): Promise<void> {
  for (const [key, value] of Object.entries(pairs)) await client.call("KV/Put", { key, value });
}

/** Formats a range response as its keys, `+` if there are more, and the count: `c b + 4`. */
function rangeLine({ kvs = [], more, count = "0" }: Plain): string {
  return [...kvs.map(({ key }: Plain) => key), more ? "+" : ".", count].join(" ");
}

const putOf = (key: string) => ({ requestPut: { key } });
const deletionOf = (key: string) => ({ requestDeleteRange: { key } });
const txnOf = (...success: Plain[]) => ({ requestTxn: { success } });

test("a sort target without an order sorts ascending after the limit is applied", () =>
  withReference(async (client) => {
    await putAll(client, { d: "", c: "", b: "", a: "" });
    const range = (options: Plain) =>
      client.call("KV/Range", { key: "a", rangeEnd: "f", ...options });
    assert.equal(rangeLine(await range({ sortTarget: "MOD", limit: 2 })), "c b + 4");
    await putAll(client, { e: "", b: "", d: "" });
    const byVersion = { sortTarget: "VERSION" };
    assert.equal(rangeLine(await range({ ...byVersion, sortOrder: "DESCEND" })), "b d a c e . 5");
    assert.equal(rangeLine(await range(byVersion)), "a c e b d . 5");
  }));

test("keysOnly omits the lease unless the range is sorted by value", () =>
  withReference(async (client) => {
    await client.call("Lease/LeaseGrant", { ID: 77, TTL: 60 });
    await client.call("KV/Put", { key: "a", value: "v", lease: 77 });
    const keys = { key: "a", keysOnly: true };
    assert.equal(pairOf((await client.call("KV/Range", keys)).kvs[0]), "a= c1 m1 v1");
    const sorted = await client.call("KV/Range", { ...keys, sortTarget: "VALUE" });
    assert.equal(pairOf(sorted.kvs[0]), "a= c1 m1 v1 L77");
  }));

test("empty and inverted ranges are not errors", () =>
  withReference(async (client) => {
    await putAll(client, { a: "", b: "", c: "" });
    const lines = [["b", "\0", 1], ["b", "b", 0], ["c", "a", 0]].map(async (
      [key, rangeEnd, limit],
    ) => rangeLine(await client.call("KV/Range", { key, rangeEnd, limit })));
    assert.deepEqual(await Promise.all(lines), ["b + 2", ". 0", ". 0"]);
  }));

test("the limit of 128 operations includes those of enclosing transactions", () =>
  withReference(async (client) => {
    const puts = (count: number, name = "") =>
      Array.from({ length: count }, (_, number) => putOf(`${name}${number}`));
    const rejection = { code: 3, text: "etcdserver: too many operations in txn request" };
    const nested = (count: number) => [...puts(99), txnOf(...puts(count, "n"))];
    for (const success of [puts(128), nested(28)]) await client.call("KV/Txn", { success });
    for (const success of [puts(129), nested(29)]) {
      assert.deepEqual(await client.rejection("KV/Txn", { success }), rejection);
    }
  }));

test("nested transactions may put a key and then delete it, and not the other way round", () =>
  withReference(async (client) => {
    const [put, deletion] = [txnOf(putOf("k")), txnOf(deletionOf("k"))];
    assert.equal((await client.call("KV/Txn", { success: [put, deletion] })).succeeded, true);
    assert.equal(rangeLine(await client.call("KV/Range", { key: "k" })), ". 0");
    assert.deepEqual(await client.rejection("KV/Txn", { success: [deletion, put] }), {
      ...{ code: 3, text: "etcdserver: duplicate key given in txn request" },
    });
  }));

test("a missing key or empty range compares with zero metadata and no value", () =>
  withReference(async (client) => {
    await putAll(client, { a: "1", b: "1", c: "2" });
    const holds = async (compare: Plain): Promise<boolean> =>
      (await client.call("KV/Txn", { compare: [compare] })).succeeded ?? false;
    const compared: [Plain, boolean][] = [
      [{ key: "n", target: "VALUE", result: "NOT_EQUAL", value: "x" }, false],
      [{ key: "n", target: "VERSION", result: "EQUAL", version: 0 }, true],
      [{ key: "n", target: "MOD", result: "LESS", modRevision: 1 }, true],
      [{ key: "n", target: "LEASE", result: "EQUAL", lease: 0 }, true],
      [{ key: "a", rangeEnd: "d", target: "VALUE", result: "EQUAL", value: "1" }, false],
      [{ key: "a", rangeEnd: "c", target: "VALUE", result: "EQUAL", value: "1" }, true],
      [{ key: "x", rangeEnd: "y", target: "CREATE", result: "GREATER", createRevision: 0 }, false],
      [{ key: "x", rangeEnd: "y", target: "VERSION", result: "EQUAL", version: 0 }, true],
    ];
    for (const [compare, expected] of compared) {
      assert.equal(await holds(compare), expected, JSON.stringify(compare));
    }
  }));

test("a no-op creates no revision, but rewriting the same value does", () =>
  withReference(async (client) => {
    const revisionOf = async (method: string, request: Plain): Promise<string> =>
      relative((await client.call(method, request)).header.revision);
    assert.equal(await revisionOf("KV/Txn", {}), "B");
    assert.equal(await revisionOf("KV/DeleteRange", { key: "missing" }), "B");
    assert.equal(await revisionOf("KV/Put", { key: "a", value: "1" }), "B+1");
    assert.equal(await revisionOf("KV/Put", { key: "a", value: "1" }), "B+2");
    assert.equal(await revisionOf("KV/Txn", { success: [deletionOf("missing")] }), "B+2");
  }));

test("Cluster responses have no revision, and Defragment and Snapshot have no header", () =>
  withReference(async (client) => {
    await putAll(client, { a: "" });
    assert.equal((await client.call("Cluster/MemberList")).header.revision, undefined);
    assert.equal((await client.call("Maintenance/Defragment")).header, undefined);
    assert.equal(relative((await client.call("Maintenance/Hash")).header.revision), "B+1");
    const parts = await client.collect("Maintenance/Snapshot");
    assert.deepEqual([parts[0].header, parts.at(-1).version], [undefined, "3.7.0"]);
  }));
