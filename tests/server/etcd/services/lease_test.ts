/** The Lease service, compared with etcd 3.7.4. */

import assert from "node:assert/strict";
import { test } from "node:test";
import { setImmediate } from "node:timers";
import { setTimeout } from "node:timers/promises";
import { METHODS } from "../../../../src/server/etcd/protocol/methods.ts";
import { duplexMethod } from "../../../../src/server/etcd/rpc/grpc_methods.ts";
import { serveKeepAlive, STREAM_RENEWALS_MAX } from "../../../../src/server/etcd/services/lease.ts";
import { ANONYMOUS } from "../../../../src/server/kv/mod.ts";
import type { Plain, ReferenceClient } from "../reference_client.ts";
import { pairOf, relative, watchLine, withReference } from "../oracle.ts";

const put = (client: ReferenceClient, key: string, value = "1", more: Plain = {}): Promise<Plain> =>
  client.call("KV/Put", { key, value, ...more });

const grant = (client: ReferenceClient, ID: string | number, TTL = 100): Promise<Plain> =>
  client.call("Lease/LeaseGrant", { ID, TTL });

/** Sends keep-alives on one stream. Returns the most that were pending at once. */
async function pendingKeepAlives(count: number, isBusy: boolean): Promise<number> {
  let [pending, pendingMax, answered] = [0, 0, 0];
  const { promise: confirmed, resolve: confirm } = Promise.withResolvers<void>();
  const lessor = {
    isBusy,
    async renew() {
      pendingMax = Math.max(pendingMax, ++pending);
      if (pending === (isBusy ? 1 : STREAM_RENEWALS_MAX)) setImmediate(confirm);
      await confirmed;
      pending--;
      return 10;
    },
  };
  const store = { as: () => ({ mayRenew: () => true }) };
  const handlers = { header: () => undefined, options: { store } };
  const method = duplexMethod(
    (call) => serveKeepAlive(call, handlers as never, lessor as never),
    { ofStream: () => ANONYMOUS } as never,
  );
  async function* requests() {
    for (let i = 0; i < count; i++) yield METHODS.leaseKeepAlive.request.encode({ id: 1n });
  }
  const { signal } = new AbortController();
  await method.handle({ requests: requests(), signal, send: () => void answered++ } as never);
  assert.equal(answered, count);
  return pendingMax;
}

test("a stream's keep-alives wait under backpressure, one at a time on a busy member", async () => {
  assert.equal(await pendingKeepAlives(STREAM_RENEWALS_MAX + 10, false), STREAM_RENEWALS_MAX);
  assert.equal(await pendingKeepAlives(10, true), 1);
});

test("a lease's TTL is bounded, and a missing ID is generated", () =>
  withReference(async (client) => {
    const { header, TTL } = await grant(client, 5, 9_000_000_000);
    assert.deepEqual([TTL, relative(header.revision)], ["9000000000", "B"]);
    assert.deepEqual(await client.rejection("Lease/LeaseGrant", { TTL: 9_000_000_001 }), {
      code: 11,
      text: "etcdserver: too large lease TTL",
    });
    for (const TTL of [-1, 0, 1]) {
      const granted = await client.call("Lease/LeaseGrant", { TTL });
      assert.equal(granted.TTL, "2");
      assert.ok(BigInt(granted.ID) > 0n);
    }
  }));

test("lease IDs are exact signed 64-bit integers and cannot be granted twice", () =>
  withReference(async (client) => {
    for (const id of ["-5", "9223372036854775807"]) {
      assert.equal((await grant(client, id)).ID, id);
      assert.equal((await put(client, "a", "1", { lease: id })).header.revision > 1, true);
      assert.equal((await client.call("KV/Range", { key: "a" })).kvs[0].lease, id);
      assert.deepEqual(await client.rejection("Lease/LeaseGrant", { ID: id, TTL: 60 }), {
        code: 9,
        text: "etcdserver: lease already exists",
      });
    }
    assert.deepEqual(await client.rejection("KV/Put", { key: "a", lease: 6 }), {
      code: 5,
      text: "etcdserver: requested lease not found",
    });
  }));

test("an unknown lease has TTL -1, renews with TTL 0 and cannot be revoked", () =>
  withReference(async (client) => {
    const { header, ...rest } = await client.call("Lease/LeaseTimeToLive", {
      ID: 4242,
      keys: true,
    });
    assert.deepEqual([relative(header.revision), rest], ["B", { ID: "4242", TTL: "-1" }]);
    assert.deepEqual(await client.rejection("Lease/LeaseRevoke", { ID: 4242 }), {
      code: 5,
      text: "etcdserver: requested lease not found",
    });
    await grant(client, 7, 60);
    const stream = client.stream("Lease/LeaseKeepAlive");
    for (const ID of [4242, 7, 4242]) stream.send({ ID });
    stream.end();
    const responses = [await stream.next(), await stream.next(), await stream.next()];
    assert.deepEqual(responses.map(({ ID, TTL }) => [ID, TTL]), [
      ["4242", undefined],
      ["7", "60"],
      ["4242", undefined],
    ]);
    await assert.rejects(stream.next(), { code: 0 });
  }));

test("LeaseTimeToLive rounds down to seconds and lists only keys that are still attached", () =>
  withReference(async (client) => {
    await grant(client, 7);
    await put(client, "a", "1", { lease: 7 });
    await put(client, "b", "1", { lease: 7 });
    await put(client, "a", "2");
    const { TTL, grantedTTL, keys } = await client.call("Lease/LeaseTimeToLive", {
      ID: 7,
      keys: true,
    });
    assert.deepEqual([TTL, grantedTTL, keys], ["99", "100", ["b"]]);
    const { header } = await client.call("Lease/LeaseRevoke", { ID: 7 });
    assert.equal(relative(header.revision), "B+4");
    const { kvs } = await client.call("KV/Range", { key: "a", rangeEnd: "c" });
    assert.deepEqual(kvs.map(pairOf), ["a=2 c1 m3 v2"]);
  }));

test("a put with ignoreValue detaches the lease, and ignoreLease keeps it", () =>
  withReference(async (client) => {
    await grant(client, 100);
    const read = async () => (await client.call("KV/Range", { key: "a" })).kvs.map(pairOf);
    await put(client, "a", "1", { lease: 100 });
    await put(client, "a", "2", { ignoreLease: true });
    assert.deepEqual(await read(), ["a=2 c1 m2 v2 L100"]);
    await client.call("KV/Put", { key: "a", ignoreValue: true });
    assert.deepEqual(await read(), ["a=2 c1 m3 v3"]);
  }));

test("leases are listed in expiry order", () =>
  withReference(async (client) => {
    await grant(client, 1, 500);
    await grant(client, 2, 100);
    await grant(client, 3, 300);
    const { leases } = await client.call("Lease/LeaseLeases");
    assert.deepEqual(leases.map(({ ID }: Plain) => ID), ["2", "3", "1"]);
  }));

test("watch events include the previous pair and its lease on request", () =>
  withReference(async (client) => {
    await grant(client, 77);
    const stream = client.stream("Watch/Watch");
    stream.send({ createRequest: { key: "a", prevKv: true } });
    await stream.next();
    await put(client, "a", "1", { lease: 77 });
    await put(client, "a", "2");
    await client.call("KV/DeleteRange", { key: "a" });
    const responses = [await stream.next(), await stream.next(), await stream.next()];
    assert.deepEqual(responses.map(watchLine), [
      "0 | B+1 | PUT a=1 c1 m1 v1 L77",
      "0 | B+2 | PUT a=2 c1 m2 v2 (a=1 c1 m1 v1 L77)",
      "0 | B+3 | DELETE a= c0 m3 v0 (a=2 c1 m2 v2)",
    ]);
    stream.cancel();
  }));

test("an unrenewed lease expires while a renewed lease survives", () =>
  withReference(async (client) => {
    const stream = client.stream("Watch/Watch");
    stream.send({ createRequest: { key: "a", rangeEnd: "z" } });
    await stream.next();
    for (const id of [1, 2]) {
      await grant(client, id, 2);
      await put(client, `key${id}`, "1", { lease: id });
      await stream.next();
    }
    const renewals = client.stream("Lease/LeaseKeepAlive");
    const ended = stream.next();
    let isOver = false;
    ended.finally(() => isOver = true);
    while (!isOver) {
      renewals.send({ ID: 2 });
      await renewals.next();
      await setTimeout(100);
    }
    assert.equal(watchLine(await ended), "0 | B+3 | DELETE key1= c0 m3 v0");
    assert.equal((await client.call("Lease/LeaseLeases")).leases.length, 1);
    renewals.cancel();
    stream.cancel();
  }));
