/** Locks and elections of the client. */

import assert from "node:assert/strict";
import { test } from "node:test";
import { HeldLease } from "../../../src/etcd/client/lease.ts";
import { type EtcdClient, EtcdError, GrpcStatus } from "../../../src/etcd/mod.ts";
import { until } from "../../process/support.ts";
import { withServer } from "../support.ts";

const NO_HEADER = { clusterId: 0n, memberId: 0n, revision: 0, raftTerm: 0 };

const text = (bytes: Uint8Array | undefined): string => new TextDecoder().decode(bytes);

/** Waits until there are so many places in the queue `m`. */
function untilPlaces(client: EtcdClient, count: number): Promise<true> {
  return until(`${count} places`, async () => {
    return (await client.get("m/", { prefix: true })).count === count;
  });
}

test("a lock is held by one at a time, and each holder has a greater revision", () =>
  withServer(async ({ client }) => {
    const first = await client.lock("m");
    const waiting = client.lock("m");
    await untilPlaces(client, 2);
    await first.release();
    const second = await waiting;
    assert.ok(second.revision > first.revision);
    const { kvs } = await client.get("m/", { prefix: true });
    assert.deepEqual(kvs.map(({ key }) => text(key)), [text(second.key)]);
    await second[Symbol.asyncDispose]();
    assert.deepEqual(await client.leases(), []);
    assert.equal(first.lost.aborted || second.lost.aborted, false);
  }));

test("who gives up waiting leaves nothing behind", () =>
  withServer(async ({ client }) => {
    const lock = await client.lock("m");
    const controller = new AbortController();
    const waiting = client.lock("m", { signal: controller.signal });
    await untilPlaces(client, 2);
    controller.abort(new Error("no time"));
    await assert.rejects(waiting, /no time/);
    assert.equal((await client.leases()).length, 1);
    await assert.rejects(client.lock("m", { signal: controller.signal }), /no time/);
    await lock.release();
  }));

test("who holds a lock learns that it is lost", () =>
  withServer(async ({ client }) => {
    const lock = await client.lock("m", { ttl: 2 });
    const [lease] = await client.leases();
    await client.leaseRevoke(lease!);
    await until("the loss", () => lock.lost.aborted);
    assert.match(String(lock.lost.reason), /requested lease not found/);
    await lock.release();
  }));

const LATE = new EtcdError({
  status: GrpcStatus.UNAVAILABLE,
  reason: "no answer",
  endpoint: "a:1",
  mayHaveTakenEffect: false,
  retryable: true,
});

test("a lease is held through renewals that fail, until it may have ended", async () => {
  const isAnswered = [false, true, false, false, true];
  let [renewals, now] = [0, 0];
  const client = {
    leaseGrant: (ttl: number) => Promise.resolve({ header: NO_HEADER, id: 5n, ttl, error: "" }),
    leaseKeepAlive: () => {
      return isAnswered[renewals++] === true ? Promise.resolve(0.01) : Promise.reject(LATE);
    },
    leaseRevoke: () => Promise.resolve(),
  };
  const lease = await HeldLease.grant(client, 0.01, () => now);
  await until("some renewals", () => renewals > isAnswered.length);
  assert.equal(lease.lost.aborted, false);
  now = 10;
  await until("the loss", () => lease.lost.aborted);
  assert.equal(lease.lost.reason, LATE);
});

test("a lease is lost as soon as the renewal has failed for which its time was enough", async () => {
  let now = 0;
  let fail = (_error: EtcdError): void => {};
  const client = {
    leaseGrant: (ttl: number) => Promise.resolve({ header: NO_HEADER, id: 5n, ttl, error: "" }),
    leaseKeepAlive: () => new Promise<number>((_resolve, reject) => fail = reject),
    leaseRevoke: () => Promise.resolve(),
  };
  const lease = await HeldLease.grant(client, 0.01, () => now);
  const before = fail;
  await until("a renewal", () => fail !== before);
  now = 10;
  fail(LATE);
  // No timer runs before the next turn of the event loop.
  for (let turn = 0; turn < 10; turn++) await Promise.resolve();
  assert.equal(lease.lost.aborted, true);
});

test("an election has one leader, whom observers follow", () =>
  withServer(async ({ client }) => {
    assert.equal(await client.leader("m"), undefined);
    const controller = new AbortController();
    const seen: string[] = [];
    const observing = (async () => {
      for await (const { value } of client.observe("m", { signal: controller.signal })) {
        seen.push(text(value));
      }
    })();
    const first = await client.campaign("m", "a");
    await until("the first leader", () => seen.length === 1);
    const waiting = client.campaign("m", "b");
    await untilPlaces(client, 2);
    await first.proclaim("a2");
    await until("what it proclaims", () => seen.length === 2);
    assert.equal(text((await client.leader("m"))?.value), "a2");
    await first.release();
    const second = await waiting;
    await until("the second leader", () => seen.length === 3);
    assert.deepEqual(seen, ["a", "a2", "b"]);
    await assert.rejects(first.proclaim("a3"), /another one leads/);
    controller.abort();
    await observing;
    await second.release();
  }));
