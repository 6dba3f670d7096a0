/** The Lock and Election services, compared with etcd 3.7.4, including client disconnects. */

import assert from "node:assert/strict";
import { test } from "node:test";
import { setTimeout } from "node:timers/promises";
import { type Plain, ReferenceClient } from "../reference_client.ts";
import type { RequestOptions } from "../../../../src/node/mod.ts";
import { SingleNode, withServer } from "../support.ts";
import { entryTxn } from "../../../../src/server/etcd/protocol/lock_queue.ts";
import { pairOf, relative, withReference } from "../oracle.ts";
import { until } from "../../../harness/wait.ts";

const UNKNOWN = 2;

async function grant(client: ReferenceClient, ...ids: number[]): Promise<void> {
  for (const ID of ids) await client.call("Lease/LeaseGrant", { ID, TTL: 600 });
}

/** Lists the pairs under a prefix in key order. */
async function pairsOf(client: ReferenceClient, prefix: string): Promise<string[]> {
  const { kvs = [] } = await client.call("KV/Range", { key: `${prefix}/`, rangeEnd: `${prefix}0` });
  return kvs.map(pairOf);
}

/** Waits until a prefix has `count` keys. */
async function untilPairs(client: ReferenceClient, prefix: string, count: number): Promise<void> {
  const deadline = Date.now() + 30_000;
  while ((await pairsOf(client, prefix)).length !== count) {
    assert.ok(Date.now() < deadline, `timed out waiting for ${count} keys under ${prefix}`);
    await setTimeout(10);
  }
}

test("Lock creates one key per lease under the lock name", () =>
  withReference(async (client) => {
    await grant(client, 0x1234abcd);
    for (let round = 0; round < 2; round++) {
      const { header, key } = await client.call("Lock/Lock", { name: "m", lease: 0x1234abcd });
      assert.deepEqual([key, relative(header.revision)], ["m/1234abcd", "B+1"]);
    }
    assert.deepEqual(await pairsOf(client, "m"), ["m/1234abcd= c1 m1 v1 L305441741"]);
    const { header } = await client.call("Lock/Unlock", { key: "m/1234abcd" });
    assert.equal(relative(header.revision), "B+2");
    assert.deepEqual(await pairsOf(client, "m"), []);
  }));

test("a lock without a lease gets a 60-second lease that outlives the lock", () =>
  withReference(async (client) => {
    const { key } = await client.call("Lock/Lock", { name: "m" });
    const ID = String(BigInt(`0x${key.slice(2)}`));
    const lease = () => client.call("Lease/LeaseTimeToLive", { ID, keys: true });
    const { grantedTTL, keys } = await lease();
    assert.deepEqual([grantedTTL, keys], ["60", [key]]);
    await client.call("Lock/Unlock", { key });
    assert.deepEqual([(await lease()).grantedTTL, (await lease()).keys], ["60", undefined]);
  }));

test("locks are exclusive and granted in request order", () =>
  withReference(async (client) => {
    const leases = [1, 2, 3, 4];
    await grant(client, ...leases);
    const order: number[] = [];
    let holders = 0;
    const locked = leases.map(async (lease, at) => {
      await untilPairs(client, "m", at);
      const { key } = await client.call("Lock/Lock", { name: "m", lease });
      assert.equal(++holders, 1);
      order.push(lease);
      // The first holder waits until all contenders have joined the queue.
      if (at === 0) await untilPairs(client, "m", leases.length);
      holders--;
      await client.call("Lock/Unlock", { key });
    });
    await Promise.all(locked);
    assert.deepEqual(order, leases);
  }));

test("a waiter that disconnects or times out leaves the queue", () =>
  withReference(async (client) => {
    await grant(client, 1, 2, 3);
    await client.call("Lock/Lock", { name: "m", lease: 1 });
    const cancelled = client.stream("Lock/Lock");
    cancelled.send({ name: "m", lease: 2 });
    cancelled.end();
    await untilPairs(client, "m", 2);
    cancelled.cancel();
    await untilPairs(client, "m", 1);
    const late = client.stream("Lock/Lock", {}, 500);
    late.send({ name: "m", lease: 2 });
    late.end();
    await assert.rejects(late.next(30_000), { code: 4 });
    await untilPairs(client, "m", 1);
    // The server must revoke a lease that it granted implicitly and never returned.
    const withoutLease = client.stream("Lock/Lock");
    withoutLease.send({ name: "m" });
    await untilPairs(client, "m", 2);
    withoutLease.cancel();
    await untilPairs(client, "m", 1);
    const { leases } = await client.call("Lease/LeaseLeases");
    assert.equal(leases.length, 3);
    const next = client.call("Lock/Lock", { name: "m", lease: 3 });
    await untilPairs(client, "m", 2);
    await client.call("Lock/Unlock", { key: "m/1" });
    assert.equal((await next).key, "m/3");
  }));

test("a queue slot remains while another call with the same lease waits on it", () =>
  withReference(async (client) => {
    await grant(client, 1, 2);
    await client.call("Lock/Lock", { name: "m", lease: 1 });
    const first = client.stream("Lock/Lock");
    first.send({ name: "m", lease: 2 });
    await untilPairs(client, "m", 2);
    const second = client.call("Lock/Lock", { name: "m", lease: 2 });
    // The response to a later call proves that the second Lock call has arrived.
    await pairsOf(client, "m");
    first.cancel();
    await pairsOf(client, "m");
    await client.call("Lock/Unlock", { key: "m/1" });
    assert.equal((await second).key, "m/2");
  }));

/** Simulates a partitioned member: reads block until `reconnect()`, but writes still succeed. */
class PartitionedNode extends SingleNode {
  calls = 0;
  reconnect!: () => void;
  readonly #connected = new Promise<void>((resolve) => this.reconnect = resolve);

  override propose(command: Uint8Array, options?: RequestOptions) {
    this.calls++;
    return super.propose(command, options);
  }

  override async read(): Promise<void> {
    this.calls++;
    await this.#connected;
  }
}

test("a lock acquired on another member survives cleanup of the client's first call", () =>
  withReference(async (client, { store }) => {
    await grant(client, 1, 2);
    await client.call("Lock/Lock", { name: "m", lease: 1 });
    const node = new PartitionedNode(store);
    await withReference(async (sameClient) => {
      const first = sameClient.stream("Lock/Lock");
      first.send({ name: "m", lease: 2 });
      await untilPairs(client, "m", 2);
      await client.call("Lock/Unlock", { key: "m/1" });
      assert.equal((await client.call("Lock/Lock", { name: "m", lease: 2 })).key, "m/2");
      first.cancel();
      // The response to a later call proves that the cancellation has arrived.
      await sameClient.call("Maintenance/Status");
      const { calls } = node;
      node.reconnect();
      await until("the end of the first call", () => node.calls > calls);
      assert.equal((await pairsOf(client, "m")).length, 1);
    }, { node, store });
  }));

test("a waiter keeps its queue position when its member shuts down", () =>
  withReference(async (client, { store }) => {
    await grant(client, 1, 2);
    await client.call("Lock/Lock", { name: "m", lease: 1 });
    const node = new PartitionedNode(store);
    node.reconnect();
    await withReference(async (sameClient, { server }) => {
      const rejection = sameClient.rejection("Lock/Lock", { name: "m", lease: 2 });
      await untilPairs(client, "m", 2);
      const { calls } = node;
      await server.close();
      assert.equal((await rejection).code, 14);
      await client.call("Lock/Unlock", { key: "m/1" });
      assert.equal((await client.call("Lock/Lock", { name: "m", lease: 2 })).key, "m/2");
      assert.equal(node.calls, calls);
    }, { node, store, closeGraceMs: 10 });
  }));

test("a waiter fails immediately when its key is deleted", () =>
  withReference(async (client) => {
    await grant(client, 1, 2, 3);
    await client.call("Lock/Lock", { name: "m", lease: 1 });
    await client.call("Election/Campaign", { name: "e", lease: 1 });
    const lock = client.rejection("Lock/Lock", { name: "m", lease: 2 });
    const campaign = client.rejection("Election/Campaign", { name: "e", lease: 2 });
    await untilPairs(client, "m", 2);
    await untilPairs(client, "e", 2);
    await client.call("Lease/LeaseRevoke", { ID: 2 });
    assert.deepEqual(await lock, { code: UNKNOWN, text: "mutex: session is expired" });
    assert.deepEqual(await campaign, { code: UNKNOWN, text: "election: not leader" });
  }));

test("all Lock and Election errors have code UNKNOWN", () =>
  withReference(async (client) => {
    const rejections: [string, Plain, string][] = [
      ["Lock/Lock", { name: "m", lease: 77 }, "etcdserver: requested lease not found"],
      ["Lock/Unlock", {}, "etcdserver: key is not provided"],
      ["Election/Campaign", { name: "m", lease: 77 }, "etcdserver: requested lease not found"],
      ["Election/Leader", { name: "e" }, "election: no leader"],
      ["Election/Proclaim", {}, '"leader" field must be provided'],
      ["Election/Resign", {}, '"leader" field must be provided'],
      ["Election/Proclaim", { leader: {} }, "etcdserver: key is not provided"],
      ["Election/Proclaim", { leader: { key: "e/1", rev: 5 } }, "election: not leader"],
    ];
    for (const [method, request, text] of rejections) {
      assert.deepEqual(await client.rejection(method, request), { code: UNKNOWN, text }, method);
    }
  }));

test("a candidate wins when the leader resigns, with the revision of its own first write", () =>
  withReference(async (client) => {
    await grant(client, 0x101, 0x102);
    const x = await client.call("Election/Campaign", { name: "e", lease: 0x101, value: "x" });
    assert.deepEqual(x.leader, { name: "e", key: "e/101", rev: "2", lease: "257" });
    const y = client.call("Election/Campaign", { name: "e", lease: 0x102, value: "y" });
    await untilPairs(client, "e", 2);
    const resigned = await client.call("Election/Resign", { leader: x.leader });
    assert.equal(relative(resigned.header.revision), "B+3");
    const { header, leader } = await y;
    assert.deepEqual([relative(header.revision), leader.key, leader.rev], ["B+2", "e/102", "3"]);
    const { kv } = await client.call("Election/Leader", { name: "e" });
    assert.equal(pairOf(kv), "e/102=y c2 m2 v1 L258");
    // A repeated campaign returns immediately and updates the value.
    const again = { name: "e", lease: 0x102, value: "z" };
    assert.equal((await client.call("Election/Campaign", again)).leader.rev, "3");
    assert.deepEqual(await pairsOf(client, "e"), ["e/102=z c2 m4 v2 L258"]);
  }));

test("observers receive each leader and each value it proclaims", () =>
  withReference(async (client) => {
    await grant(client, 0x101, 0x102);
    const observer = client.stream("Election/Observe");
    observer.send({ name: "e" });
    observer.end();
    const next = async () => {
      const { header, kv } = await observer.next();
      return `${relative(header.revision)} ${pairOf(kv)}`;
    };
    const { leader } = await client.call("Election/Campaign", {
      name: "e",
      lease: 0x101,
      value: "x1",
    });
    assert.equal(await next(), "B+1 e/101=x1 c1 m1 v1 L257");
    await client.call("Election/Proclaim", { leader, value: "x2" });
    assert.equal(await next(), "B+2 e/101=x2 c1 m2 v2 L257");
    const y = client.call("Election/Campaign", { name: "e", lease: 0x102, value: "y1" });
    await untilPairs(client, "e", 2);
    await client.call("Election/Resign", { leader });
    await y;
    assert.equal(await next(), "B+4 e/102=y1 c3 m3 v1 L258");
    observer.cancel();
  }));

test("joining a lock queue reads no values", () => {
  const { success, failure } = entryTxn(Uint8Array.of(1), 1n, new Uint8Array());
  const reads = [...success, ...failure].filter((operation) => operation.kind === "range");
  assert.deepEqual(reads.map(({ request }) => request.keysOnly), [true, true, true]);
});

test("a waiter is charged for its name, its value and its predecessor's key", () =>
  withServer(async ({ address }) => {
    const client = new ReferenceClient(address);
    try {
      const long = "x".repeat(100_000);
      await grant(client, 1);
      await client.call("KV/Put", { key: `m/${long}` });
      const calls = [
        ["Lock/Lock", { name: "m", lease: 1 }],
        ["Lock/Lock", { name: long, lease: 1 }],
        ["Election/Campaign", { name: "e", lease: 1, value: long }],
      ] as const;
      for (const [method, request] of calls) {
        await assert.rejects(client.call(method, request), { text: /too many requests/ });
      }
      // Each call releases its charge.
      for (let at = 0; at < 20; at++) await client.call("Lock/Lock", { name: "n", lease: 1 });
    } finally {
      client.close();
    }
  }, { limits: { watchesBytesMax: 64 * 1024 } }));
