/** Commands that change many keys: others have the processor in between, and see all of it or nothing. */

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
} from "../../../src/kv/mod.ts";
import type { Clock } from "../../../src/node/contract/clock.ts";
import {
  applyAll,
  bytes,
  collect,
  put,
  streamOf,
  text,
  withDirectory,
  withStore,
} from "../support.ts";
import { readAll } from "../../../src/kv/mvcc/range_cursor.ts";

const KEYS = 2_000;
const LEASE = 7n;
const ALL = { key: bytes("key"), rangeEnd: bytes("kez") };

/** Short pages of the history. */
const LIMITS = {
  revisionsAtOnce: 1_000,
  bytesAtOnce: 1_000_000,
  pageRows: 100,
  linksMax: 1_000,
  farRows: 20_000,
};

/** What waits goes on when the test says so, and time only when somebody looks at the clock. */
class Steps implements Clock {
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

/** Fills a store with keys that a lease holds. */
function fill(store: KvStore): void {
  const puts = Array.from({ length: KEYS }, (_, number) => {
    const key = bytes(`key-${String(number).padStart(4, "0")}`);
    return encodeCommand("put", putRequest({ key, value: bytes("1"), lease: LEASE }));
  });
  applyAll(store, encodeCommand("lease-grant", { id: LEASE, ttl: 60 }), ...puts);
}

/** Applies commands as one batch, and runs `meanwhile` between the pieces. Returns how many there were. */
async function inPieces(
  store: KvStore,
  clock: Steps,
  commands: readonly Uint8Array[],
  meanwhile: (piece: number) => void | Promise<void>,
): Promise<{ outcomes: KvOutcome[]; pieces: number }> {
  const first = store.lastApplied() + 1;
  const results = store.apply({
    commands: commands.map((command, at) => ({ index: first + at, term: 1, bytes: command })),
    lastApplied: first + commands.length - 1,
  });
  let outcomes: KvOutcome[] | undefined;
  void Promise.resolve(results).then((all) => outcomes = all);
  let pieces = 0;
  for (await setImmediate(); outcomes === undefined; pieces++) {
    await meanwhile(pieces);
    await clock.next();
  }
  return { outcomes, pieces };
}

const deletion = encodeCommand("delete-range", deleteRangeRequest(ALL));
const WAYS = {
  "a range is deleted": deletion,
  "a transaction deletes": encodeCommand("txn", {
    compare: [],
    success: [{ kind: "delete-range", request: deleteRangeRequest(ALL) }],
    failure: [],
  }),
  "a lease is revoked": encodeCommand("lease-revoke", { id: LEASE }),
  "a lease expires": encodeCommand("lease-expire", { id: LEASE, term: 1, index: 10_000 }),
};

for (const [what, command] of Object.entries(WAYS)) {
  test(`while ${what}, readers see all keys or none`, () => {
    const clock = new Steps();
    return withStore(async (store) => {
      fill(store);
      const { revision } = store;
      const index = store.lastApplied();
      const request = rangeRequest(ALL);
      const { pieces } = await inPieces(store, clock, [command], (piece) => {
        if (piece % 3 > 0) return;
        assert.deepEqual([store.revision, store.lastApplied()], [revision, index]);
        const { pairs, count } = store.as(MEMBER).range(request);
        assert.deepEqual([pairs.length, count], [KEYS, KEYS]);
        assert.equal(store.as(MEMBER).range({ ...request, countOnly: true }).count, KEYS);
        assert.equal(readAll(store.as(MEMBER).keysOfLease(LEASE)).length, KEYS);
      });
      assert.ok(pieces > 5, `${pieces} pieces`);
      assert.deepEqual([store.revision, store.lastApplied()], [revision + 1, index + 1]);
      assert.equal(store.as(MEMBER).range(request).count, 0);
      assert.deepEqual(readAll(store.as(MEMBER).keysOfLease(LEASE)), []);
    }, { clock });
  });
}

test("watchers are told of a revision that is written in pieces as a whole, whenever they begin", () => {
  const clock = new Steps();
  return withStore(async (store) => {
    fill(store);
    const told: string[][][] = [];
    const watch = (startRevision: number) => {
      const mine: string[][] = [];
      told.push(mine);
      const flags = { prevKv: true, noPut: false, noDelete: false };
      store.as(MEMBER).watch({ ...ALL, startRevision, ...flags }, {
        isFull: false,
        take: (events: readonly KvEvent[]) => {
          mine.push(events.map(({ pair, previous }) => text(pair.key) + text(previous!.value)));
        },
        compacted: () => assert.fail(),
      });
    };
    watch(0);
    const last = encodeCommand("put", putRequest({ key: bytes("other"), value: bytes("1") }));
    await inPieces(store, clock, [deletion, last], (piece) => {
      if (piece === 2) watch(0);
      if (piece === 4) watch(store.revision + 1);
      assert.deepEqual(told.flat(), []);
    });
    for (let count = 0; count < 20; count++) await clock.next();
    assert.equal(told.length, 3);
    for (const mine of told) {
      assert.deepEqual(mine.map((keys) => [keys.length, keys[0]]), [[KEYS, "key-00001"]]);
    }
  }, { clock });
});

test("a watcher that reads a long revision from the history does so a page at a time", () => {
  const clock = new Steps();
  return withStore(async (store) => {
    fill(store);
    await inPieces(store, clock, [deletion], () => {});
    const told: number[] = [];
    const flags = { prevKv: false, noPut: false, noDelete: false };
    store.as(MEMBER).watch({ ...ALL, startRevision: store.revision, ...flags }, {
      isFull: false,
      take: (events) => told.push(events.length),
      compacted: () => assert.fail(),
    });
    let ticks = 0;
    for (; told.length === 0 && ticks < KEYS; ticks++) await clock.next();
    assert.ok(ticks >= KEYS / 100, `${ticks} ticks`);
    assert.deepEqual(told, [KEYS]);
  }, { clock, watchLimits: LIMITS });
});

test("a snapshot that begins between two pieces is the state before, and compaction and flushes wait", () => {
  const clock = new Steps();
  return withStore(async (store) => {
    fill(store);
    const index = store.lastApplied();
    let snapshot: Uint8Array[] = [];
    await inPieces(store, clock, [deletion], async (piece) => {
      store.flush();
      if (piece === 3) snapshot = await collect(store.snapshot());
      assert.throws(() => put(store, "a", "1"), /as a batch is being applied/);
    });
    await withStore(async (other) => {
      await other.restore(streamOf(snapshot), index);
      assert.equal(other.as(MEMBER).range(rangeRequest(ALL)).count, KEYS);
    });
    assert.equal(store.as(MEMBER).range(rangeRequest(ALL)).count, 0);
  }, { clock });
});

test("a hash that is asked for between two pieces is that of a store which has compacted since", () => {
  const clock = new Steps();
  return withStore(async (store) => {
    fill(store);
    put(store, "key-0000", "2");
    const commands = [
      encodeCommand("compact", { revision: store.revision }),
      deletion,
    ];
    let hash: KvHash | undefined;
    await inPieces(store, clock, commands, (piece) => {
      if (piece === 0) void store.as(MEMBER).hashKv().then((found) => hash = found);
    });
    while (hash === undefined) await clock.next();
    await withStore(async (other) => {
      fill(other);
      put(other, "key-0000", "2");
      applyAll(other, commands[0]!);
      await other.compacted();
      await other.apply({
        commands: [{ index: other.lastApplied() + 1, term: 1, bytes: deletion }],
        lastApplied: other.lastApplied() + 1,
      });
      assert.deepEqual(hash, await other.as(MEMBER).hashKv());
    });
  }, { clock });
});

test("a store that is closed between two pieces has the state before, and applies the batch again", () =>
  withDirectory(async (directory) => {
    const clock = new Steps();
    const store = KvStore.open({ directory, clock });
    fill(store);
    const { revision } = store;
    const index = store.lastApplied();
    const batch = { commands: [{ index: index + 1, term: 1, bytes: deletion }] };
    const applied = store.apply({ ...batch, lastApplied: index + 1 });
    const refused = assert.rejects(Promise.resolve(applied), /as the store is closed/);
    for (let count = 0; count < 5; count++) await clock.next();
    store.close();
    await clock.next();
    await refused;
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
