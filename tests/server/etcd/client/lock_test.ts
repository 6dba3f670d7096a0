/** Locks and elections of the client. */

import assert from "node:assert/strict";
import { test } from "node:test";
import { HeldLease } from "../../../../src/server/etcd/client/lease.ts";
import { type EtcdClient, EtcdError, GrpcStatus } from "../../../../src/server/etcd/mod.ts";
import { withServer } from "../support.ts";
import { until } from "../../../harness/wait.ts";

const NO_HEADER = { clusterId: 0n, memberId: 0n, revision: 0, raftTerm: 0 };

const text = (bytes: Uint8Array | undefined): string => new TextDecoder().decode(bytes);

/** Waits until the lock queue `m` has `count` keys. */
function untilQueueLength(client: EtcdClient, count: number): Promise<true> {
  return until(`${count} lock keys`, async () => {
    return (await client.get("m/", { prefix: true })).count === count;
  });
}

test("a lock is exclusive, and each holder has a greater revision", () =>
  withServer(async ({ client }) => {
    const first = await client.lock("m");
    const waiting = client.lock("m");
    await untilQueueLength(client, 2);
    await first.release();
    const second = await waiting;
    assert.ok(second.revision > first.revision);
    const { kvs } = await client.get("m/", { prefix: true });
    assert.deepEqual(kvs.map(({ key }) => text(key)), [text(second.key)]);
    await second[Symbol.asyncDispose]();
    assert.deepEqual(await client.leases(), []);
    assert.equal(first.lost.aborted || second.lost.aborted, false);
  }));

test("aborting lock() leaves no lease behind", () =>
  withServer(async ({ client }) => {
    const lock = await client.lock("m");
    const controller = new AbortController();
    const waiting = client.lock("m", { signal: controller.signal });
    await untilQueueLength(client, 2);
    controller.abort(new Error("no time"));
    await assert.rejects(waiting, /no time/);
    assert.equal((await client.leases()).length, 1);
    await assert.rejects(client.lock("m", { signal: controller.signal }), /no time/);
    await lock.release();
  }));

test("lock.lost aborts when the lock's lease is revoked", () =>
  withServer(async ({ client }) => {
    const lock = await client.lock("m", { ttl: 2 });
    const [lease] = await client.leases();
    await client.leaseRevoke(lease!);
    await until("loss of the lock", () => lock.lost.aborted);
    assert.match(String(lock.lost.reason), /requested lease not found/);
    await lock.release();
  }));

const LATE = new EtcdError({
  status: GrpcStatus.UNAVAILABLE,
  reason: "no response",
  endpoint: "a:1",
  mayHaveTakenEffect: false,
  retryable: true,
});

test("a lease survives failed renewals until its TTL has elapsed", async () => {
  const succeeds = [false, true, false, false, true];
  let [renewals, now] = [0, 0];
  const client = {
    leaseGrant: (ttl: number) => Promise.resolve({ header: NO_HEADER, id: 5n, ttl, error: "" }),
    leaseKeepAlive: () => {
      return succeeds[renewals++] === true ? Promise.resolve(0.01) : Promise.reject(LATE);
    },
    leaseRevoke: () => Promise.resolve(),
  };
  const lease = await HeldLease.grant(client, 0.01, () => now);
  await until("some renewals", () => renewals > succeeds.length);
  assert.equal(lease.lost.aborted, false);
  now = 10;
  await until("loss of the lease", () => lease.lost.aborted);
  assert.equal(lease.lost.reason, LATE);
});

test("a lease is lost immediately if a renewal fails after the TTL has elapsed", async () => {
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

test("an election has one leader, and observers see each change", () =>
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
    await untilQueueLength(client, 2);
    await first.proclaim("a2");
    await until("the proclaimed value", () => seen.length === 2);
    assert.equal(text((await client.leader("m"))?.value), "a2");
    await first.release();
    const second = await waiting;
    await until("the second leader", () => seen.length === 3);
    assert.deepEqual(seen, ["a", "a2", "b"]);
    await assert.rejects(first.proclaim("a3"), /no longer the election leader/);
    controller.abort();
    await observing;
    await second.release();
  }));

test("a lease whose TTL exceeds the timer range is not renewed continuously", async () => {
  const [long, short] = [9_000_000_000, 0.03];
  const renewed = Promise.withResolvers<bigint>();
  const client = {
    leaseGrant: (ttl: number) => Promise.resolve({ id: ttl === long ? 1n : 2n, ttl } as never),
    leaseKeepAlive(id: bigint) {
      renewed.resolve(id);
      return Promise.resolve(long);
    },
    leaseRevoke: () => Promise.resolve(),
  };
  const leases = [];
  for (const ttl of [long, short]) leases.push(await HeldLease.grant(client, ttl, () => 0));
  const first = await renewed.promise;
  for (const lease of leases) await lease.revoke();
  assert.equal(first, 2n);
});
