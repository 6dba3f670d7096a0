/** Large batches yield to the event loop while being applied, but remain atomic to readers. */

import assert from "node:assert/strict";
import { test } from "node:test";
import { setImmediate } from "node:timers/promises";
import {
  deleteRangeRequest,
  encodeCommand,
  type KvEvent,
  type KvHash,
  type KvOutcome,
  KvStore,
  MEMBER,
  putRequest,
  rangeRequest,
} from "../../../../src/server/kv/mod.ts";
import type { Clock } from "../../../../src/node/contract/clock.ts";
import { applyAll, bytes, collect, put, streamOf, text, withStore } from "../support.ts";
import { withDirectory } from "../../../harness/temporary_directory.ts";
import { readAll } from "../../../../src/server/kv/mvcc/range_cursor.ts";

const KEYS = 2_000;
const STEP_BYTES = 48 * 1024;
const LEASE = 7n;
const ALL = { key: bytes("key"), rangeEnd: bytes("kez") };

/** Watch limits with small history pages. */
const LIMITS = {
  batchRevisionsMax: 1_000,
  batchBytes: 1_000_000,
  pageRows: 100,
  linksMax: 1_000,
  farRows: 20_000,
};

/** A fake clock. Timers fire on `next()`, and time advances on each `now()` call. */
class ManualClock implements Clock {
  #now = 0;
  #due = new Set<() => void>();

  now(): number {
    return this.#now += 1.9;
  }

  every(): () => void {
    return () => {};
  }

  after(_delayMs: number, run: () => void): () => void {
    this.#due.add(run);
    return () => void this.#due.delete(run);
  }

  async next(): Promise<void> {
    const due = this.#due;
    this.#due = new Set();
    for (const run of due) run();
    await setImmediate();
  }
}

/** Fills a store with keys attached to one lease. */
function fill(store: KvStore): void {
  const puts = Array.from({ length: KEYS }, (_, number) => {
    const key = bytes(`key-${String(number).padStart(4, "0")}`);
    return encodeCommand("put", putRequest({ key, value: bytes("1"), lease: LEASE }));
  });
  applyAll(store, encodeCommand("lease-grant", { id: LEASE, ttl: 60 }));
  for (const command of puts) applyAll(store, command);
}

/** Applies commands as one batch, calling `meanwhile` between time slices. */
async function applyInSlices(
  store: KvStore,
  clock: ManualClock,
  commands: readonly Uint8Array[],
  meanwhile: (slice: number) => void | Promise<void>,
): Promise<{ outcomes: KvOutcome[]; slices: number }> {
  const first = store.lastApplied() + 1;
  const results = store.apply({
    commands: commands.map((command, at) => ({
      index: first + at,
      term: 1,
      timeMs: 0,
      version: 0,
      bytes: command,
    })),
    lastApplied: first + commands.length - 1,
  });
  let outcomes: KvOutcome[] | undefined;
  void Promise.resolve(results).then((all) => outcomes = all);
  let slices = 0;
  for (await setImmediate(); outcomes === undefined; slices++) {
    await meanwhile(slices);
    await clock.next();
  }
  return { outcomes, slices };
}

const deletion = encodeCommand("delete-range", deleteRangeRequest(ALL));
const LARGE_COMMANDS = {
  "a range is deleted": deletion,
  "a transaction deletes": encodeCommand("txn", {
    compare: [],
    success: [{ kind: "delete-range", request: deleteRangeRequest(ALL) }],
    failure: [],
  }),
  "a lease is revoked": encodeCommand("lease-revoke", { id: LEASE }),
  "a lease expires": encodeCommand("lease-expire", { id: LEASE, term: 1, index: 10_000 }),
};

for (const [description, command] of Object.entries(LARGE_COMMANDS)) {
  test(`while ${description}, readers see all keys or none`, () => {
    const clock = new ManualClock();
    return withStore(async (store) => {
      fill(store);
      const { revision } = store;
      const index = store.lastApplied();
      const request = rangeRequest(ALL);
      const { slices } = await applyInSlices(store, clock, [command], (slice) => {
        if (slice % 3 > 0) return;
        assert.deepEqual([store.revision, store.lastApplied()], [revision, index]);
        const { pairs, count } = store.as(MEMBER).range(request);
        assert.deepEqual([pairs.length, count], [KEYS, KEYS]);
        assert.equal(store.as(MEMBER).range({ ...request, countOnly: true }).count, KEYS);
        assert.equal(readAll(store.as(MEMBER).keysOfLease(LEASE)).length, KEYS);
      });
      assert.ok(slices > 5, `${slices} slices`);
      assert.deepEqual([store.revision, store.lastApplied()], [revision + 1, index + 1]);
      assert.equal(store.as(MEMBER).range(request).count, 0);
      assert.deepEqual(readAll(store.as(MEMBER).keysOfLease(LEASE)), []);
    }, { clock, stepBytes: STEP_BYTES });
  });
}

test("watchers receive an incrementally applied revision whole, even if they start mid-batch", () => {
  const clock = new ManualClock();
  return withStore(async (store) => {
    fill(store);
    const received: string[][][] = [];
    const watch = (startRevision: number) => {
      const batches: string[][] = [];
      received.push(batches);
      const flags = { prevKv: true, noPut: false, noDelete: false };
      store.as(MEMBER).watch({ ...ALL, startRevision, ...flags }, {
        isFull: false,
        take: (events: readonly KvEvent[]) => {
          batches.push(events.map(({ pair, previous }) => text(pair.key) + text(previous!.value)));
        },
        compacted: () => assert.fail(),
      });
    };
    watch(0);
    const last = encodeCommand("put", putRequest({ key: bytes("other"), value: bytes("1") }));
    await applyInSlices(store, clock, [deletion, last], (slice) => {
      if (slice === 2) watch(0);
      if (slice === 4) watch(store.revision + 1);
      assert.deepEqual(received.flat(), []);
    });
    for (let count = 0; count < 20; count++) await clock.next();
    assert.equal(received.length, 3);
    for (const batches of received) {
      assert.deepEqual(batches.map((keys) => [keys.length, keys[0]]), [[KEYS, "key-00001"]]);
    }
  }, { clock, stepBytes: STEP_BYTES });
});

test("a lagging watcher receives earlier revisions while a batch is being applied", () => {
  const clock = new ManualClock();
  return withStore(async (store) => {
    fill(store);
    const flags = { startRevision: 1, prevKv: false, noPut: false, noDelete: false };
    let [received, receivedMidBatch] = [0, 0];
    await applyInSlices(store, clock, [deletion], (slice) => {
      receivedMidBatch = received;
      if (slice !== 1) return;
      store.as(MEMBER).watch({ ...ALL, ...flags }, {
        isFull: false,
        take: (events) => received += events.length,
        compacted: () => assert.fail(),
      });
    });
    assert.equal(receivedMidBatch, KEYS);
  }, { clock, stepBytes: STEP_BYTES });
});

test("a watcher reads a large revision from history one page at a time", () => {
  const clock = new ManualClock();
  return withStore(async (store) => {
    fill(store);
    await applyInSlices(store, clock, [deletion], () => {});
    const received: number[] = [];
    const flags = { prevKv: false, noPut: false, noDelete: false };
    store.as(MEMBER).watch({ ...ALL, startRevision: store.revision, ...flags }, {
      isFull: false,
      take: (events) => received.push(events.length),
      compacted: () => assert.fail(),
    });
    let ticks = 0;
    for (; received.length === 0 && ticks < KEYS; ticks++) await clock.next();
    assert.ok(ticks >= KEYS / 100, `${ticks} ticks`);
    assert.deepEqual(received, [KEYS]);
  }, { clock, watchLimits: LIMITS });
});

test("a snapshot started mid-batch captures the previous state, even after a flush", () => {
  const clock = new ManualClock();
  return withStore(async (store) => {
    fill(store);
    const index = store.lastApplied();
    let snapshot: Uint8Array[] = [];
    await applyInSlices(store, clock, [deletion], async (slice) => {
      store.flush();
      if (slice === 3) snapshot = await collect(store.snapshot());
      assert.throws(() => put(store, "a", "1"), /as a batch is being applied/);
    });
    await withStore(async (other) => {
      await other.restore(streamOf(snapshot), index);
      assert.equal(other.as(MEMBER).range(rangeRequest(ALL)).count, KEYS);
    });
    assert.equal(store.as(MEMBER).range(rangeRequest(ALL)).count, 0);
  }, { clock, stepBytes: STEP_BYTES });
});

test("a hash requested mid-batch waits for the batch and its compaction", () => {
  const clock = new ManualClock();
  return withStore(async (store) => {
    fill(store);
    put(store, "key-0000", "2");
    const commands = [
      encodeCommand("compact", { revision: store.revision }),
      deletion,
    ];
    let hash: KvHash | undefined;
    await applyInSlices(store, clock, commands, (slice) => {
      if (slice === 0) void store.as(MEMBER).maintenance.hashKv().then((found) => hash = found);
    });
    while (hash === undefined) await clock.next();
    await withStore(async (other) => {
      fill(other);
      put(other, "key-0000", "2");
      applyAll(other, commands[0]!);
      await other.compacted();
      await other.apply({
        commands: [{
          index: other.lastApplied() + 1,
          term: 1,
          timeMs: 0,
          version: 0,
          bytes: deletion,
        }],
        lastApplied: other.lastApplied() + 1,
      });
      assert.deepEqual(hash, await other.as(MEMBER).maintenance.hashKv());
    });
  }, { clock, stepBytes: STEP_BYTES });
});

test("closing the store mid-batch rolls the batch back, and it can be reapplied", () =>
  withDirectory(async (directory) => {
    const clock = new ManualClock();
    const store = KvStore.open({ directory, clock, stepBytes: STEP_BYTES });
    fill(store);
    const { revision } = store;
    const index = store.lastApplied();
    const batch = {
      commands: [{ index: index + 1, term: 1, timeMs: 0, version: 0, bytes: deletion }],
    };
    const applied = store.apply({ ...batch, lastApplied: index + 1 });
    const rejected = assert.rejects(Promise.resolve(applied), /as the store is closed/);
    for (let count = 0; count < 5; count++) await clock.next();
    store.close();
    await clock.next();
    await rejected;
    const again = KvStore.open({ directory });
    try {
      assert.deepEqual([again.revision, again.lastApplied()], [revision, index]);
      assert.equal(again.as(MEMBER).range(rangeRequest(ALL)).count, KEYS);
      const [outcome] = await again.apply({ ...batch, lastApplied: index + 1 });
      assert.ok(outcome.kind === "delete-range" && outcome.deleted === KEYS);
      assert.equal(again.revision, revision + 1);
    } finally {
      again.close();
    }
  }));
