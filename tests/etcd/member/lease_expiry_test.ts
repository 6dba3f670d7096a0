/** The time of leases, on a clock that the tests turn. */

import assert from "node:assert/strict";
import { AsyncLocalStorage } from "node:async_hooks";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { setImmediate } from "node:timers/promises";
import { Lessor, RENEWALS_MAX } from "../../../src/etcd/member/lease_expiry.ts";
import { encodeCommand, KvStore, MEMBER, putRequest } from "../../../src/kv/mod.ts";
import { readAll } from "../../../src/kv/mvcc/range_cursor.ts";
import { StoppedError, SYSTEM_CLOCK } from "../../../src/node/mod.ts";
import { SingleNode } from "../support.ts";

interface World {
  readonly node: SingleNode;
  readonly store: KvStore;
  readonly lessor: Lessor;
  grant(id: bigint, ttl: number): Promise<void>;
  /** Lets time pass in steps, and everything be done that is due. */
  pass(seconds: number, stepMs?: number): Promise<void>;
}

async function withLessor(action: (world: World) => Promise<void>): Promise<void> {
  const directory = mkdtempSync(join(tmpdir(), "flaredb-lessor-"));
  const store = KvStore.open({ directory });
  const node = new SingleNode(store);
  let now = 0;
  const lessor = new Lessor(node, store, { ...SYSTEM_CLOCK, now: () => now });
  lessor.start();
  const world: World = {
    node,
    store,
    lessor,
    grant: async (id, ttl) => void await node.propose(encodeCommand("lease-grant", { id, ttl })),
    async pass(seconds, stepMs = 500) {
      for (const end = now + seconds * 1000; now < end;) {
        now += stepMs;
        lessor.tick();
        await setImmediate();
      }
    },
  };
  try {
    await action(world);
  } finally {
    lessor.stop();
    store.close();
    rmSync(directory, { recursive: true, force: true });
  }
}

const left = ({ store }: World) => [...store.leases.keys()].sort();

test("a lease ends after its time and not before; a renewal begins it anew", () =>
  withLessor(async (world) => {
    const { lessor, grant, pass } = world;
    await pass(10);
    await grant(1n, 10);
    await grant(2n, 10);
    await pass(9.5);
    assert.equal(lessor.remaining(1n), 0);
    assert.equal(await lessor.renew(2n), 10);
    assert.deepEqual(left(world), [1n, 2n]);
    await pass(1);
    assert.deepEqual(left(world), [2n]);
    assert.equal(lessor.remaining(1n), undefined);
    await pass(8);
    assert.deepEqual(left(world), [2n]);
    await pass(1.5);
    assert.deepEqual(left(world), []);
    assert.equal(await lessor.renew(2n), 0);
  }));

test("time in which the process stood still does not count", () =>
  withLessor(async (world) => {
    await world.grant(1n, 10);
    for (let i = 0; i < 8; i++) await world.pass(3600, 3_600_000);
    assert.deepEqual(left(world), [1n]);
    await world.pass(3);
    assert.deepEqual(left(world), []);
  }));

test("a member that does not lead ends nothing, and begins all anew when it leads", () =>
  withLessor(async (world) => {
    const { node, grant, pass } = world;
    node.leaderNodeId = 1;
    await grant(1n, 10);
    await pass(30);
    assert.deepEqual(left(world), [1n]);
    assert.equal(world.lessor.remaining(1n), 0);
    node.leaderNodeId = 2;
    await pass(10);
    assert.deepEqual(left(world), [1n]);
    await pass(2);
    assert.deepEqual(left(world), []);
  }));

test("a lease whose end fails to reach the log ends later", () =>
  withLessor(async (world) => {
    await world.grant(1n, 2);
    world.node.failure = new Error("no quorum");
    await world.pass(5);
    await assert.rejects(world.lessor.renew(1n), /no quorum/);
    assert.deepEqual(left(world), [1n]);
    world.node.failure = undefined;
    await world.pass(0.5);
    assert.deepEqual(left(world), []);
  }));

test("leases that a snapshot brings live their whole time here", () =>
  withLessor(async (world) => {
    const other = mkdtempSync(join(tmpdir(), "flaredb-lessor-"));
    const store = KvStore.open({ directory: other });
    try {
      await new SingleNode(store).propose(
        encodeCommand("lease-grant", { id: 7n, ttl: 5 }),
      );
      await world.grant(1n, 5);
      await world.pass(4);
      await world.store.restore(store.snapshot(), store.lastApplied());
      assert.deepEqual([world.lessor.remaining(7n), world.lessor.remaining(1n)], [5, undefined]);
      await world.pass(4.5);
      assert.deepEqual(left(world), [7n]);
      await world.pass(1);
      assert.deepEqual(left(world), []);
    } finally {
      store.close();
      rmSync(other, { recursive: true, force: true });
    }
  }));

test("after a restart a lease has its whole time again, and its keys", () => {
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
      found.push(lessor.remaining(1n), readAll(store.as(MEMBER).keysOfLease(1n)));
      for (; now < 5_000; now += 500) lessor.tick();
      found.push(lessor.remaining(1n));
      lessor.stop();
      store.close();
    }
  } finally {
    rmSync(directory, { recursive: true, force: true });
  }
  assert.deepEqual(found, [60, [key], 55, 60, [key], 55]);
});

test("many leases are listed by when they end, and end together", () =>
  withLessor(async (world) => {
    for (let id = 1n; id <= 1000n; id++) await world.grant(id, id % 2n === 0n ? 5 : 500);
    const order = readAll(world.lessor.inOrder());
    assert.ok(order.slice(0, 500).every((id) => id % 2n === 0n));
    await world.pass(10);
    assert.equal(world.store.leases.size, 500);
  }));

test("a log entry of renewals belongs to the call that has waited longest for it", () =>
  withLessor(async ({ node, lessor }) => {
    const calls = new AsyncLocalStorage<string>();
    const proposing: unknown[] = [];
    let second: Promise<number> | undefined;
    const propose = node.propose.bind(node);
    node.propose = (...proposal) => {
      proposing.push(calls.getStore());
      second ??= calls.run("second", () => lessor.renew(2n));
      return propose(...proposal);
    };
    await calls.run("first", () => lessor.renew(1n));
    await second;
    assert.deepEqual(proposing, ["first", "second"]);
  }));

test("renewals do not wait for a log entry that is lost", () =>
  withLessor(async ({ node, lessor, grant }) => {
    await grant(1n, 10);
    const propose = node.propose.bind(node);
    let lost: ((error: Error) => void) | undefined;
    node.propose = () => new Promise((_resolve, reject) => lost = reject);
    const first = lessor.renew(1n);
    while (lost === undefined) await setImmediate();
    node.propose = propose;
    assert.equal(await lessor.renew(1n), 10);
    lost(new Error("timed out"));
    await assert.rejects(first, /timed out/);
  }));

test("a keep-alive more than may wait is refused", () =>
  withLessor(async ({ lessor }) => {
    const renewals = Array.from({ length: RENEWALS_MAX }, () => lessor.renew(1n));
    await assert.rejects(lessor.renew(1n), /etcdserver: too many requests/);
    assert.deepEqual(new Set(await Promise.all(renewals)), new Set([0]));
  }));

test("a node that has stopped ends no lease, and breaks nothing while its server closes", () =>
  withLessor(async ({ node, store, grant, pass }) => {
    await grant(1n, 5);
    node.status = () => {
      throw new StoppedError(false);
    };
    await pass(10);
    assert.deepEqual([...store.leases.keys()], [1n]);
  }));
