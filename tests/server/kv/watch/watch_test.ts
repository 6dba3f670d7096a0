/** Watch delivery: ordering, exactly-once delivery, backpressure, compaction and restores. */

import assert from "node:assert/strict";
import { test } from "node:test";
import { setImmediate } from "node:timers/promises";
import * as fc from "fast-check";
import {
  deleteRangeRequest,
  encodeCommand,
  type KvEvent,
  KvStore,
  MEMBER,
  putRequest,
  type TxnOperation,
  type Watch,
  type WatchRequest,
  type WatchSink,
} from "../../../../src/server/kv/mod.ts";
import { EventReader } from "../../../../src/server/kv/mvcc/event_reader.ts";
import { PAGE_FAN_OUT_MAX } from "../../../../src/server/kv/watch/dispatcher.ts";
import { fullTest } from "../../../harness/tiers.ts";
import { until } from "../../../harness/wait.ts";
import { applyAll, bytes, collect, put, remove, streamOf, text, withStore } from "../support.ts";
import { withDirectory } from "../../../harness/temporary_directory.ts";

function watchRequest(key: string, options: Partial<WatchRequest> & { end?: string } = {}) {
  const { end = "", ...more } = options;
  const flags = { prevKv: false, noPut: false, noDelete: false };
  return { key: bytes(key), rangeEnd: bytes(end), startRevision: 0, ...flags, ...more };
}

/** A watch sink that records its events as strings. */
class Sink implements WatchSink {
  isFull = false;
  readonly received: string[][] = [];
  compactedAt: number | undefined;
  /** Number of batches accepted before the sink becomes full. */
  capacity = Infinity;
  readonly #prevKv: boolean;

  constructor(prevKv = false) {
    this.#prevKv = prevKv;
  }

  take(events: readonly KvEvent[], revision: number): void {
    assert.ok(events.length > 0 && !this.isFull && this.compactedAt === undefined);
    assert.ok(events.at(-1)!.pair.modRevision <= revision);
    this.received.push(events.map((event) => describe(event, this.#prevKv)));
    if (--this.capacity <= 0) this.isFull = true;
  }

  compacted(revision: number): void {
    this.compactedAt = revision;
  }

  get all(): string[] {
    return this.received.flat();
  }
}

function describe({ pair, previous }: KvEvent, prevKv: boolean): string {
  const change = pair.version > 0 ? `=${text(pair.value)}` : " gone";
  const before = previous === undefined || !prevKv
    ? ""
    : ` was ${text(previous.value)}@${previous.modRevision}`;
  return `${pair.modRevision} ${text(pair.key)}${change}${before}`;
}

async function settle(watches: readonly { watch: Watch; sink: Sink }[]): Promise<void> {
  const deadline = Date.now() + 60_000;
  for (const { watch, sink } of watches) {
    while (!watch.isSynced() && sink.compactedAt === undefined) {
      assert.ok(Date.now() < deadline, "a watcher does not catch up");
      if (sink.isFull) {
        sink.isFull = false;
        watch.resume();
      }
      await setImmediate();
    }
  }
}

test("watchers receive new events, and past events from their start revision", () =>
  withStore(async (store) => {
    for (const value of ["1", "2", "3"]) put(store, "a", value);
    put(store, "x", "1");
    const [now, then] = [new Sink(), new Sink(true)];
    const watches = [
      { watch: store.as(MEMBER).watch(watchRequest("a"), now), sink: now },
      {
        watch: store.as(MEMBER).watch(watchRequest("a", { startRevision: 3, prevKv: true }), then),
        sink: then,
      },
    ];
    put(store, "a", "4");
    await settle(watches);
    remove(store, "a");
    await settle(watches);
    assert.deepEqual(now.received, [["6 a=4"], ["7 a gone"]]);
    assert.deepEqual(then.all, [
      "3 a=2 was 1@2",
      "4 a=3 was 2@3",
      "6 a=4 was 3@4",
      "7 a gone was 4@6",
    ]);
    watches[0].watch.end();
    put(store, "a", "5");
    await settle(watches.slice(1));
    assert.equal(now.received.length, 2);
  }));

test("events in a revision follow operation order, and prevKv comes from before the revision", () =>
  withStore(async (store) => {
    put(store, "m", "0");
    const sink = new Sink(true);
    const watch = store.as(MEMBER).watch(watchRequest("a", { end: "zz", prevKv: true }), sink);
    const putOf = (key: string): TxnOperation => {
      return { kind: "put", request: putRequest({ key: bytes(key), value: bytes("1") }) };
    };
    const deletion: TxnOperation = {
      kind: "delete-range",
      request: deleteRangeRequest({ key: bytes("m") }),
    };
    const nested = (operation: TxnOperation): TxnOperation => {
      return { kind: "txn", request: { compare: [], success: [operation], failure: [] } };
    };
    const success = [putOf("z"), putOf("a"), nested(putOf("m")), nested(deletion), putOf("k")];
    applyAll(store, encodeCommand("txn", { compare: [], success, failure: [] }));
    await settle([{ watch, sink }]);
    assert.deepEqual(sink.received, [[
      "3 z=1",
      "3 a=1",
      "3 m=1 was 0@2",
      "3 m gone was 0@2",
      "3 k=1",
    ]]);
  }));

test("past events are delivered in batches of 1,000 revisions", () =>
  withStore(async (store) => {
    for (let i = 0; i < 1200; i++) put(store, "a", "1");
    for (const end of ["", "b"]) {
      const sink = new Sink();
      const watch = store.as(MEMBER).watch(watchRequest("a", { end, startRevision: 2 }), sink);
      await settle([{ watch, sink }]);
      assert.deepEqual(sink.received.map((events) => events.length), [1000, 200]);
    }
  }));

test("a watch is cancelled if it starts before the compacted revision, but not at it", () =>
  withStore(async (store) => {
    for (let i = 0; i < 5; i++) put(store, "a", `${i}`);
    applyAll(store, encodeCommand("compact", { revision: 5 }));
    const [late, inTime] = [new Sink(), new Sink(true)];
    const watch = store.as(MEMBER).watch(watchRequest("a", { startRevision: 4 }), late);
    const other = store.as(MEMBER).watch(
      watchRequest("a", { startRevision: 5, prevKv: true }),
      inTime,
    );
    await settle([{ watch, sink: late }, { watch: other, sink: inTime }]);
    assert.deepEqual([late.compactedAt, late.all], [5, []]);
    assert.deepEqual(inTime.all, ["5 a=3", "6 a=4 was 3@5"]);
  }));

test("a compacted watcher receives no events from a shared history scan", () => {
  const watchLimits = {
    batchRevisionsMax: 2,
    batchBytes: 100,
    pageRows: 4,
    linksMax: 4,
    farRows: 1,
  };
  return withStore(async (store) => {
    for (let revision = 2; revision <= 12; revision++) put(store, "a", String(revision));
    applyAll(store, encodeCommand("compact", { revision: 8 }));
    await store.compacted();
    const watches = [8, 4].map((startRevision) => {
      const sink = new Sink();
      const watch = store.as(MEMBER).watch(watchRequest("a", { end: "b", startRevision }), sink);
      return { watch, sink };
    });
    await settle(watches);
    const [retained, old] = watches.map(({ sink }) => sink);
    assert.deepEqual(retained.all, ["8 a=8", "9 a=9", "10 a=10", "11 a=11", "12 a=12"]);
    assert.deepEqual([old.compactedAt, old.all], [8, []]);
  }, { watchLimits });
});

test("one read of a history page serves a bounded number of watchers, and all catch up", () => {
  const watchLimits = {
    batchRevisionsMax: 10,
    batchBytes: 10_000,
    pageRows: 4,
    linksMax: 4,
    farRows: 100,
  };
  return withStore(async (store) => {
    const revisions = [2, 3, 4, 5, 6, 7, 8, 9];
    for (const revision of revisions) put(store, "a", String(revision));
    // Watchers that are served by the same read share its event objects.
    const shares = new Map<KvEvent, number>();
    const watches = Array.from({ length: 4 * PAGE_FAN_OUT_MAX }, () => {
      const sink = new Sink();
      const take = sink.take.bind(sink);
      sink.take = (events, revision) => {
        shares.set(events[0], (shares.get(events[0]) ?? 0) + 1);
        take(events, revision);
      };
      const request = watchRequest("a", { end: "b", startRevision: 2 });
      return { watch: store.as(MEMBER).watch(request, sink), sink };
    });
    await settle(watches);
    for (const { sink } of watches) {
      assert.deepEqual(
        sink.all,
        revisions.map((at) => `${at} a=${at}`),
      );
    }
    const most = Math.max(...shares.values());
    assert.ok(most > 1 && most < watches.length / 2, `one read served ${most} watchers`);
  }, { watchLimits });
});

test("watchers that filter out too many events of one batch catch up from history", () =>
  withStore(async (store) => {
    const open = (options: Partial<WatchRequest>) => {
      const sink = new Sink();
      return { watch: store.as(MEMBER).watch(watchRequest("a", options), sink), sink };
    };
    const others = Array.from({ length: 10_000 }, () => open({ noPut: true }));
    const [filtered, future] = [open({ noPut: true }), open({ startRevision: 254 })];
    const write = encodeCommand("put", putRequest({ key: bytes("a"), value: bytes("1") }));
    const deletion = encodeCommand("delete-range", deleteRangeRequest({ key: bytes("a") }));
    applyAll(store, write, deletion, ...Array.from({ length: 250 }, () => write));
    assert.equal(filtered.watch.isSynced(), false);
    for (const { watch } of others) watch.end();
    await settle([filtered]);
    applyAll(store, deletion);
    await settle([filtered, future]);
    assert.deepEqual(filtered.sink.all, ["3 a gone", "254 a gone"]);
    assert.deepEqual(future.sink.all, ["254 a gone"]);
  }));

test("a watcher under backpressure does not block others and catches up later", () =>
  withStore(async (store) => {
    const [slow, quick] = [new Sink(), new Sink()];
    slow.capacity = 1;
    const watches = [slow, quick].map((sink) => {
      return { watch: store.as(MEMBER).watch(watchRequest("a", { end: "b" }), sink), sink };
    });
    for (let i = 0; i < 300; i++) {
      put(store, "a", `${i}`);
      if (i % 10 === 0) await setImmediate();
    }
    await settle(watches.slice(1));
    assert.equal(slow.received.length, 1);
    assert.equal(quick.all.length, 300);
    slow.capacity = Infinity;
    await settle(watches);
    assert.deepEqual(slow.all, quick.all);
  }));

const TICKS = Array.from({ length: 9 }, () => "tick" as const);
const keys = fc.constantFrom("a", "b", "bb", "c", "d");
const steps = fc.oneof(
  { weight: 10, arbitrary: fc.record({ put: fc.array(keys, { minLength: 1, maxLength: 4 }) }) },
  { weight: 3, arbitrary: fc.record({ remove: keys, end: fc.constantFrom("", "c", "\0") }) },
  {
    weight: 4,
    arbitrary: fc.record({
      watch: keys,
      end: fc.constantFrom("", "", "c", "e", "\0"),
      age: fc.integer({ min: -3, max: 20 }),
      capacity: fc.integer({ min: 1, max: 5 }),
      prevKv: fc.boolean(),
      noPut: fc.boolean(),
      noDelete: fc.boolean(),
    }),
  },
  { weight: 1, arbitrary: fc.record({ compact: fc.nat(10) }) },
  { weight: 3, arbitrary: fc.constantFrom(...TICKS, "move" as const) },
);

const small = (max: number) => fc.integer({ min: 1, max });
/** Limits small enough that most reads, and even single revisions, span several pages. */
const limits = fc.record({
  batchRevisionsMax: small(3),
  batchBytes: small(400),
  pageRows: small(6),
  linksMax: small(4),
  farRows: small(8),
});

fullTest(
  "each watcher receives its exact history under random writes, compactions and restores",
  () =>
    fc.assert(
      fc.property(
        fc.array(steps, { minLength: 10, maxLength: 80 }),
        limits,
        (sequence, watchLimits) =>
          withDirectory(async (root) => {
            const store = KvStore.open({ directory: `${root}/0`, watchLimits });
            const history: { key: string; revision: number; text: string; before: string }[] = [];
            const state = new Map<string, string>();
            const watches: { watch: Watch; sink: Sink; request: WatchRequest }[] = [];
            const inRange = (key: string, from: string, end: string) =>
              end === "" ? key === from : key >= from && (end === "\0" || key < end);
            for (const [number, step] of sequence.entries()) {
              const revision = store.revision + 1;
              if (step === "tick") await setImmediate();
              else if (step === "move") {
                // Simulate a snapshot from the leader, which moves the store's revision forward.
                const other = KvStore.open({ directory: `${root}/${number + 1}` });
                await other.restore(streamOf(await collect(store.snapshot())), store.lastApplied());
                put(other, "a", `moved ${number}`);
                write("a", `moved ${number}`, revision);
                await store.restore(streamOf(await collect(other.snapshot())), other.lastApplied());
                other.close();
              } else if ("put" in step) {
                const all = [...new Set(step.put)];
                const success = all.map((key): TxnOperation => {
                  return {
                    kind: "put",
                    request: putRequest({ key: bytes(key), value: bytes(`${number}`) }),
                  };
                });
                applyAll(
                  store,
                  encodeCommand("txn", { compare: [], success, failure: [] }),
                );
                for (const key of all) write(key, `${number}`, revision);
              } else if ("remove" in step) {
                const [key, rangeEnd] = [bytes(step.remove), bytes(step.end)];
                applyAll(
                  store,
                  encodeCommand("delete-range", deleteRangeRequest({ key, rangeEnd })),
                );
                for (const stored of [...state.keys()].sort()) {
                  if (inRange(stored, step.remove, step.end)) write(stored, undefined, revision);
                }
              } else if ("compact" in step) {
                applyAll(
                  store,
                  encodeCommand("compact", {
                    revision: Math.max(0, store.revision - step.compact),
                  }),
                );
              } else {
                const { watch: key, end, age, capacity, prevKv, noPut, noDelete } = step;
                const startRevision = Math.max(1, revision - age);
                const request = watchRequest(key, { end, startRevision, prevKv, noPut, noDelete });
                const sink = new Sink(prevKv);
                sink.capacity = capacity;
                watches.push({ watch: store.as(MEMBER).watch(request, sink), sink, request });
              }
            }
            function write(key: string, value: string | undefined, revision: number): void {
              const before = state.get(key);
              const text = value === undefined
                ? `${revision} ${key} gone`
                : `${revision} ${key}=${value}`;
              history.push({
                key,
                revision,
                text,
                before: before === undefined ? "" : ` was ${before}`,
              });
              if (value === undefined) state.delete(key);
              else state.set(key, `${value}@${revision}`);
            }
            for (const { sink } of watches) sink.capacity = Infinity;
            for (let i = 0; i < 4; i++) {
              // Advance the store past every watcher's start revision.
              put(store, "z", `${i}`);
              write("z", `${i}`, store.revision);
            }
            await settle(watches);
            for (const { sink, request } of watches) {
              const expected = history.filter(({ key, revision, text }) =>
                revision >= request.startRevision &&
                inRange(key, decode(request.key), decode(request.rangeEnd)) &&
                !(text.endsWith("gone") ? request.noDelete : request.noPut)
              );
              if (sink.compactedAt !== undefined) {
                // A watcher cancelled by compaction must have received a prefix of its events.
                expected.length = sink.all.length;
                assert.ok(request.startRevision < sink.compactedAt);
              }
              const received = sink.all.map((text) => text.replace(/ was .*/, ""));
              assert.deepEqual(received, expected.map(({ text }) => text));
              for (const [at, events] of sink.received.slice(1).entries()) {
                const [before, next] = [sink.received[at].at(-1)!, events[0]].map((text) =>
                  parseInt(text)
                );
                assert.ok(before < next, `revision ${next} was split across responses`);
              }
              if (!request.prevKv) continue;
              for (const [at, text] of sink.all.entries()) {
                // prevKv may be missing for events at or before the compacted revision.
                const before = expected[at]?.before ?? "";
                if (text.includes(" was ")) assert.ok(text.endsWith(before) && before !== "", text);
                else {assert.ok(
                    before === "" || expected[at].revision <= store.compactedRevision,
                    text,
                  );}
              }
            }
            store.close();
          }),
      ),
      { numRuns: 50 },
    ),
);

function decode(value: Uint8Array): string {
  return text(value);
}

test("a write notifies only its own watchers among 10,000", () =>
  withStore(async (store) => {
    const sinks: Sink[] = [];
    for (let i = 0; i < 10_000; i++) {
      sinks.push(new Sink());
      const end = i % 2 === 0 ? `key ${i}\0` : "";
      store.as(MEMBER).watch(watchRequest(`key ${i}`, { end }), sinks[i]);
    }
    put(store, "key 5000", "1");
    put(store, "key 5001", "1");
    await setImmediate();
    await setImmediate();
    const received = sinks.flatMap((sink, i) => sink.received.length > 0 ? [i] : []);
    assert.deepEqual(received, [5000, 5001]);
  }));

test("a revision bump cancels synced watchers and those of later revisions up to the bump", () =>
  withStore(async (store) => {
    put(store, "a", "1");
    const watches = [0, 23, 1002, 1003].map((startRevision) => {
      const sink = new Sink();
      return { sink, watch: store.as(MEMBER).watch(watchRequest("a", { startRevision }), sink) };
    });
    applyAll(store, encodeCommand("bump-revision", { amount: 1000 }));
    put(store, "a", "2");
    await settle(watches);
    assert.deepEqual(watches.map(({ sink }) => sink.compactedAt ?? sink.all), [
      1002,
      1002,
      ["1003 a=2"],
      ["1003 a=2"],
    ]);
  }));

test("a rejected batch is not read again until the sink has memory for it", () =>
  withStore(async (store) => {
    put(store, "a", "1");
    let [reads, rejections, hasMemory] = [0, 0, false];
    const sink = Object.assign(new Sink(), {
      admit(): boolean {
        if (!hasMemory) rejections++;
        sink.isFull = !hasMemory;
        return hasMemory;
      },
    });
    const { eventAt } = EventReader.prototype;
    EventReader.prototype.eventAt = function (sequence) {
      reads++;
      return eventAt.call(this, sequence);
    };
    try {
      const watch = store.as(MEMBER).watch(watchRequest("a", { startRevision: 2 }), sink);
      for (let round = 1; round <= 5; round++) {
        await until("a rejection", () => rejections === round);
        hasMemory = round === 5;
        sink.isFull = false;
        watch.resume();
      }
      await until("the event", () => sink.all.length === 1);
      assert.equal(reads, 2);
    } finally {
      EventReader.prototype.eventAt = eventAt;
    }
  }));
