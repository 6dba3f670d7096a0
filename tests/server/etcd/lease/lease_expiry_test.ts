/** Lease expiry, tested with a fake clock. */

import assert from "node:assert/strict";
import { AsyncLocalStorage } from "node:async_hooks";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { setImmediate } from "node:timers/promises";
import { Lessor, RENEWALS_MAX } from "../../../../src/server/etcd/lease/lessor.ts";
import { encodeCommand, KvStore, MEMBER, putRequest } from "../../../../src/server/kv/mod.ts";
import { readAll } from "../../../../src/server/kv/mvcc/range_cursor.ts";
import { StoppedError, SYSTEM_CLOCK } from "../../../../src/node/mod.ts";
import { SingleNode } from "../support.ts";

interface Fixture {
  readonly node: SingleNode;
  readonly store: KvStore;
  readonly lessor: Lessor;
  grant(id: bigint, ttl: number): Promise<void>;
  /** Advances the clock in steps and runs the work that is due. */
  advance(seconds: number, stepMs?: number): Promise<void>;
}

async function withLessor(action: (fixture: Fixture) => Promise<void>): Promise<void> {
  const directory = mkdtempSync(join(tmpdir(), "flaredb-lessor-"));
  const store = KvStore.open({ directory });
  const node = new SingleNode(store);
  let now = 0;
  const lessor = new Lessor(node, store, { ...SYSTEM_CLOCK, now: () => now });
  lessor.start();
  const fixture: Fixture = {
    node,
    store,
    lessor,
    grant: async (id, ttl) => void await node.propose(encodeCommand("lease-grant", { id, ttl })),
    async advance(seconds, stepMs = 500) {
      for (const end = now + seconds * 1000; now < end;) {
        now += stepMs;
        lessor.expiry.tick();
        await setImmediate();
      }
    },
  };
  try {
    await action(fixture);
  } finally {
    lessor.stop();
    store.close();
    rmSync(directory, { recursive: true, force: true });
  }
}

const left = ({ store }: Fixture) => [...store.leases.keys()].sort();

test("a lease expires only after its TTL, and a renewal restarts the TTL", () =>
  withLessor(async (fixture) => {
    const { lessor, grant, advance } = fixture;
    await advance(10);
    await grant(1n, 10);
    await grant(2n, 10);
    await advance(9.5);
    assert.equal(lessor.expiry.remaining(1n), 0);
    assert.equal(await lessor.renew(2n), 10);
    assert.deepEqual(left(fixture), [1n, 2n]);
    await advance(1);
    assert.deepEqual(left(fixture), [2n]);
    assert.equal(lessor.expiry.remaining(1n), undefined);
    await advance(8);
    assert.deepEqual(left(fixture), [2n]);
    await advance(1.5);
    assert.deepEqual(left(fixture), []);
    assert.equal(await lessor.renew(2n), 0);
    assert.deepEqual(lessor.expiry.counts, { renewed: 1, expired: 2 });
  }));

test("process pauses do not count toward a lease's TTL", () =>
  withLessor(async (fixture) => {
    await fixture.grant(1n, 10);
    for (let i = 0; i < 8; i++) await fixture.advance(3600, 3_600_000);
    assert.deepEqual(left(fixture), [1n]);
    await fixture.advance(3);
    assert.deepEqual(left(fixture), []);
  }));

test("a follower expires no lease, and restarts all TTLs when it becomes leader", () =>
  withLessor(async (fixture) => {
    const { node, grant, advance } = fixture;
    node.leaderNodeId = 1;
    await grant(1n, 10);
    await advance(30);
    assert.deepEqual(left(fixture), [1n]);
    assert.equal(fixture.lessor.expiry.remaining(1n), 0);
    node.leaderNodeId = 2;
    await advance(10);
    assert.deepEqual(left(fixture), [1n]);
    await advance(2);
    assert.deepEqual(left(fixture), []);
  }));

test("a failed expiry proposal is retried", () =>
  withLessor(async (fixture) => {
    await fixture.grant(1n, 2);
    fixture.node.failure = new Error("no quorum");
    await fixture.advance(5);
    await assert.rejects(fixture.lessor.renew(1n), /no quorum/);
    assert.deepEqual(left(fixture), [1n]);
    fixture.node.failure = undefined;
    await fixture.advance(0.5);
    assert.deepEqual(left(fixture), []);
  }));

test("leases restored from a snapshot get their full TTL", () =>
  withLessor(async (fixture) => {
    const other = mkdtempSync(join(tmpdir(), "flaredb-lessor-"));
    const store = KvStore.open({ directory: other });
    try {
      await new SingleNode(store).propose(
        encodeCommand("lease-grant", { id: 7n, ttl: 5 }),
      );
      await fixture.grant(1n, 5);
      await fixture.advance(4);
      await fixture.store.restore(store.snapshot(), store.lastApplied());
      assert.deepEqual([fixture.lessor.expiry.remaining(7n), fixture.lessor.expiry.remaining(1n)], [
        5,
        undefined,
      ]);
      await fixture.advance(4.5);
      assert.deepEqual(left(fixture), [7n]);
      await fixture.advance(1);
      assert.deepEqual(left(fixture), []);
    } finally {
      store.close();
      rmSync(other, { recursive: true, force: true });
    }
  }));

test("after a restart a lease has its full TTL and its keys", () => {
  const directory = mkdtempSync(join(tmpdir(), "flaredb-lessor-"));
  const key = new TextEncoder().encode("a");
  const found: unknown[] = [];
  try {
    for (const isFirst of [true, false]) {
      const store = KvStore.open({ directory });
      const node = new SingleNode(store);
      let now = 0;
      const lessor = new Lessor(node, store, { ...SYSTEM_CLOCK, now: () => now });
      lessor.start();
      if (isFirst) {
        void node.propose(encodeCommand("lease-grant", { id: 1n, ttl: 60 }));
        void node.propose(encodeCommand("put", putRequest({ key, lease: 1n })));
      }
      found.push(lessor.expiry.remaining(1n), readAll(store.as(MEMBER).keysOfLease(1n)));
      for (; now < 5_000; now += 500) lessor.expiry.tick();
      found.push(lessor.expiry.remaining(1n));
      lessor.stop();
      store.close();
    }
  } finally {
    rmSync(directory, { recursive: true, force: true });
  }
  assert.deepEqual(found, [60, [key], 55, 60, [key], 55]);
});

test("many leases are listed in expiry order and expire together", () =>
  withLessor(async (fixture) => {
    for (let id = 1n; id <= 1000n; id++) await fixture.grant(id, id % 2n === 0n ? 5 : 500);
    const order = readAll(fixture.lessor.expiry.inOrder());
    assert.ok(order.slice(0, 500).every((id) => id % 2n === 0n));
    await fixture.advance(10);
    assert.equal(fixture.store.leases.size, 500);
  }));

test("a renewal batch is confirmed in the async context of its first call", () =>
  withLessor(async ({ node, lessor }) => {
    const calls = new AsyncLocalStorage<string>();
    const confirming: unknown[] = [];
    let second: Promise<number> | undefined;
    const read = node.read.bind(node);
    node.read = (...options) => {
      confirming.push(calls.getStore());
      second ??= calls.run("second", () => lessor.renew(2n));
      return read(...options);
    };
    await calls.run("first", () => lessor.renew(1n));
    await second;
    assert.deepEqual(confirming, ["first", "second"]);
  }));

test("renewals are not blocked by a lost request", () =>
  withLessor(async ({ node, lessor, grant }) => {
    await grant(1n, 10);
    const read = node.read.bind(node);
    let lost: ((error: Error) => void) | undefined;
    node.read = () => new Promise((_resolve, reject) => lost = reject);
    const first = lessor.renew(1n);
    while (lost === undefined) await setImmediate();
    node.read = read;
    assert.equal(await lessor.renew(1n), 10);
    lost(new Error("timed out"));
    await assert.rejects(first, /timed out/);
  }));

test("keep-alives beyond RENEWALS_MAX are rejected", () =>
  withLessor(async ({ lessor }) => {
    const renewals = Array.from({ length: RENEWALS_MAX }, () => lessor.renew(1n));
    assert.ok(lessor.isBusy);
    await assert.rejects(lessor.renew(1n), /etcdserver: too many requests/);
    assert.deepEqual(new Set(await Promise.all(renewals)), new Set([0]));
    assert.ok(!lessor.isBusy);
  }));

test("the lessor of a stopped node expires no lease and does not throw", () =>
  withLessor(async ({ node, store, grant, advance }) => {
    await grant(1n, 5);
    node.status = () => {
      throw new StoppedError(false);
    };
    await advance(10);
    assert.deepEqual([...store.leases.keys()], [1n]);
  }));
