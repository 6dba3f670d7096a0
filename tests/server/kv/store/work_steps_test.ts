/**
 * Long applies and reads yield the event loop after a bounded amount of work, with the same
 * results.
 */

import assert from "node:assert/strict";
import { test } from "node:test";
import {
  type Compare,
  CompareResult,
  CompareTarget,
  deleteRangeRequest,
  encodeCommand,
  IGNORE_VALUE_BYTES_DEFAULT,
  type IncrementalRead,
  type KvOutcome,
  KvStore,
  MEMBER,
  NO_BYTES,
  type PutRequest,
  putRequest,
  rangeRequest,
  SortTarget,
  type TxnOperation,
} from "../../../../src/server/kv/mod.ts";
import { readAll } from "../../../../src/server/kv/mvcc/range_cursor.ts";
import { STEP_PAUSE_MS } from "../../../../src/server/kv/mvcc/work_meter.ts";
import { type Clock, SYSTEM_CLOCK } from "../../../../src/node/contract/clock.ts";
import { fullTest } from "../../../harness/tiers.ts";
import { bytes, withStore } from "../support.ts";
import { withDirectory } from "../../../harness/temporary_directory.ts";

const STEP_BYTES = 32 * 1024;
/** Work steps per workload. Counting only live rows would give one or two. */
const STEPS = 8;
const LEASE = 7n;
const LARGE = new Uint8Array(STEP_BYTES);
const ALL = { key: bytes("k"), rangeEnd: bytes("l") };

const keysOf = (count: number, length = 0) =>
  Array.from({ length: count }, (_, at) => bytes(`k${at}`.padEnd(length)));
const KEYS = keysOf(STEPS);
const putsOf = (keys: Uint8Array[], fields: Partial<PutRequest> = {}) =>
  keys.map((key) => ({ kind: "put", request: putRequest({ key, ...fields }) } as const));
const encode = (
  { kind, request }: Extract<TxnOperation, { kind: "put" | "delete-range" | "txn" }>,
) => encodeCommand(kind, request);
const txn = (
  success: TxnOperation[],
  compare: Compare[] = [],
) => ({ kind: "txn", request: { compare, success, failure: [] } } as const);
const differs = (target: number, operand: Compare["operand"]) => (key: Uint8Array): Compare => ({
  key,
  rangeEnd: NO_BYTES,
  target,
  result: CompareResult.notEqual,
  operand,
});

const exceedsEmpty = (key: Uint8Array): Compare => ({
  ...differs(CompareTarget.value, NO_BYTES)(key),
  result: CompareResult.greater,
});

const deletion = { kind: "delete-range", request: deleteRangeRequest(ALL) } as const;
const comparison = txn([], [{ ...differs(CompareTarget.version, 9)(ALL.key), ...ALL }]);
const grant = encodeCommand("lease-grant", { id: LEASE, ttl: 60 });
const keeping = putsOf(KEYS, { ignoreValue: true });

const TOMBSTONES = [...putsOf(keysOf(256 * STEPS)), deletion, ...putsOf([bytes("z")])].map(encode);
const LARGE_VALUES = [grant, ...putsOf(KEYS, { value: LARGE, lease: LEASE }).map(encode)];
const LONG_KEYS = [grant, ...putsOf(keysOf(STEPS + 2, STEP_BYTES), { lease: LEASE }).map(encode)];

async function apply(store: KvStore, encoded: Uint8Array[]): Promise<KvOutcome[]> {
  const first = store.lastApplied() + 1;
  const commands = encoded.map((bytes, at) => ({
    index: first + at,
    term: 1,
    timeMs: 0,
    version: 0,
    bytes,
  }));
  return await store.apply({ commands, lastApplied: first + commands.length - 1 });
}

type Applies = Record<string, [setup: Uint8Array[], batch: Uint8Array[]]>;

/** Batches that the index answers without visiting tombstones or values. */
const CHEAP_APPLIES: Applies = {
  "a comparison over tombstones": [TOMBSTONES, [encode(comparison)]],
  "a nested comparison over tombstones": [TOMBSTONES, [encode(txn([txn([comparison])]))]],
  "a deletion over tombstones": [TOMBSTONES, [encode(deletion)]],
  "a deletion over long deleted keys": [[...LONG_KEYS, encode(deletion)], [encode(deletion)]],
  "a range comparison of large leased values": [LARGE_VALUES, [encode(comparison)]],
  "a list of comparisons with values of another length": [LARGE_VALUES, [
    encode(txn([], KEYS.map(differs(CompareTarget.value, NO_BYTES)))),
  ]],
  "a list of lease comparisons": [LARGE_VALUES, [
    encode(txn([], KEYS.map(differs(CompareTarget.lease, 1n)))),
  ]],
};

const APPLIES: Applies = {
  "a deletion of long keys": [LONG_KEYS, [encode(deletion)]],
  "a range comparison of long keys": [LONG_KEYS, [encode(comparison)]],
  "a range comparison of many keys": [putsOf(keysOf(1024 * STEPS)).map(encode), [
    encode(comparison),
  ]],
  "a range comparison of values": [LARGE_VALUES, [
    encode(txn([], [{ ...exceedsEmpty(ALL.key), ...ALL }])),
  ]],
  "a revocation of long keys": [LONG_KEYS, [encodeCommand("lease-revoke", { id: LEASE })]],
  "a list of value comparisons": [LARGE_VALUES, [
    encode(txn([], KEYS.map(exceedsEmpty))),
  ]],
  "a transaction of ignoreValue puts": [LARGE_VALUES, [encode(txn([txn(keeping)]))]],
  "a batch of ignoreValue puts": [LARGE_VALUES, keeping.map(encode)],
  "a batch of ignoreValue puts after a large put": [[grant], [
    LARGE_VALUES[1],
    ...KEYS.map(() => encode(keeping[0])),
  ]],
  "a batch of medium transactions": [[grant], KEYS.map(() => encode(txn(putsOf(keysOf(32)))))],
};

for (const [name, [setup, batch]] of Object.entries({ ...APPLIES, ...CHEAP_APPLIES })) {
  const isCheap = name in CHEAP_APPLIES;
  test(`${name} ${isCheap ? "is cheap" : "yields"}, and matches the result of a purged store`, async () => {
    let steps = 0;
    const clock: Clock = {
      ...SYSTEM_CLOCK,
      // No time passes while the batch has yielded, so it runs one step per turn.
      now: () => 0,
      after(delayMs, run) {
        // Drop the maintenance timers, so that this store never purges.
        if (delayMs > STEP_PAUSE_MS) return () => {};
        if (delayMs > 0) steps++;
        return SYSTEM_CLOCK.after(0, run);
      },
    };
    const prepare = async (store: KvStore) => {
      await apply(store, setup);
      await apply(store, [encodeCommand("compact", { revision: store.revision })]);
    };
    const actual = await withStore(async (store) => {
      await prepare(store);
      steps = 1;
      return [await apply(store, batch), store.as(MEMBER).range(rangeRequest(ALL))];
    }, { clock, stepBytes: STEP_BYTES });
    assert.ok(isCheap ? steps === 1 : steps >= STEPS, `${steps} steps`);
    await withStore(async (store) => {
      await prepare(store);
      await store.compacted();
      const outcomes: KvOutcome[] = [];
      for (const command of batch) outcomes.push(...await apply(store, [command]));
      assert.ok(outcomes.every(({ kind }) => kind !== "failure"));
      assert.deepEqual(actual, [outcomes, store.as(MEMBER).range(rangeRequest(ALL))]);
    }, { stepBytes: 2 ** 40 });
  });
}

/** Deletes many keys beside other work of `otherMs` per turn. Returns the length of each slice. */
async function deletionSlicesMs(otherMs: number): Promise<number[]> {
  const slices: number[] = [];
  let now = 0;
  let resumedAt: number | undefined;
  const clock: Clock = {
    ...SYSTEM_CLOCK,
    // The clock is read after each step, which thus takes a millisecond.
    now: () => now++,
    after(_delayMs, run) {
      if (resumedAt !== undefined) slices.push(now - resumedAt);
      return SYSTEM_CLOCK.after(0, () => {
        resumedAt = now += otherMs;
        run();
      });
    },
  };
  await withStore(async (store) => {
    for (const put of putsOf(keysOf(300))) await apply(store, [encode(put)]);
    const [outcome] = await apply(store, [encode(deletion)]);
    assert.equal(outcome.kind === "delete-range" && outcome.deleted, 300);
  }, { clock, stepBytes: 1024 });
  assert.ok(slices.length >= 2, `${slices.length} slices`);
  return slices;
}

test("a long batch gets three times as much of the event loop as all other work", async () => {
  for (const otherMs of [2, 5, 10]) {
    for (const ms of await deletionSlicesMs(otherMs)) {
      assert.ok(ms >= 3 * otherMs && ms <= 3 * otherMs + 5, `${ms} ms beside ${otherMs} ms`);
    }
  }
});

test("a long batch yields after 40 ms, however long other work takes", async () => {
  for (const ms of await deletionSlicesMs(1_000)) assert.ok(ms >= 40 && ms <= 42, `${ms} ms`);
});

function assertYields(reading: IncrementalRead<unknown>): void {
  const steps = [...reading].length + 1;
  assert.ok(steps >= STEPS, `${steps} steps`);
}

for (
  const [name, setup, request] of [
    ["long keys", LONG_KEYS, {}],
    ["large values", LARGE_VALUES, {}],
    ["sorted large values", putsOf(KEYS, { value: LARGE }).map(encode), {
      limit: STEPS,
      sortTarget: SortTarget.mod,
    }],
  ] as const
) {
  test(`reading ${name} yields`, () =>
    withStore(async (store) => {
      await apply(store, setup);
      assertYields(store.as(MEMBER).readRange(rangeRequest({ ...ALL, ...request })));
    }, { stepBytes: STEP_BYTES }));
}

for (
  const [name, setup, request] of [
    ["the first key after tombstones", TOMBSTONES, { limit: 1 }],
    ["the count of long keys", LONG_KEYS, { countOnly: true }],
    ["the keys of large leased values", LARGE_VALUES, { keysOnly: true }],
  ] as const
) {
  test(`reading ${name} takes one step`, () =>
    withStore(async (store) => {
      await apply(store, setup);
      const reading = store.as(MEMBER).readRange(rangeRequest({ ...ALL, ...request }));
      assert.equal(reading.next().done, true);
    }, { stepBytes: STEP_BYTES }));
}

test("reading the previous values of a transaction yields", () =>
  withStore(async (store) => {
    await apply(store, LARGE_VALUES);
    const [outcome] = await apply(store, [encode(txn(putsOf(KEYS, { prevKv: true })))]);
    assertYields(store.as(MEMBER).readResult(outcome));
  }, { stepBytes: STEP_BYTES }));

test("pages cut short by long keys lose no key and leave no query open", () =>
  withStore(async (store) => {
    await apply(store, LONG_KEYS);
    const view = store.as(MEMBER);
    const keys = keysOf(STEPS + 2, STEP_BYTES);
    assert.deepEqual(view.range(rangeRequest(ALL)).pairs.map(({ key }) => key), keys);
    assert.equal(view.range(rangeRequest({ ...ALL, countOnly: true })).count, keys.length);
    assert.deepEqual(readAll(view.keysOfLease(LEASE)), keys);
    view.keysOfLease(LEASE).next();
    store.flush();
    assert.equal(store.durableIndex(), store.lastApplied());
    await apply(store, [encodeCommand("lease-revoke", { id: LEASE })]);
    assert.equal(view.range(rangeRequest(ALL)).count, 0);
  }));

test("a hash covers the versions after a page that ends early at a large value", async () => {
  const hashWith = (last: string) =>
    withStore(async (store) => {
      await apply(
        store,
        [new Uint8Array(1024 * 1024), bytes(last)].flatMap((value) => putsOf([ALL.key], { value }))
          .map(encode),
      );
      return await store.as(MEMBER).maintenance.hash();
    });
  assert.notEqual(await hashWith("1"), await hashWith("2"));
});

test("ignoreValue puts and early commits count towards the next checkpoint", async () => {
  for (const command of [keeping[0], deletion].map(encode)) {
    await withStore(async (store) => {
      await apply(store, LARGE_VALUES);
      store.flush();
      const before = store.durableIndex();
      for (let count = 0; count < 8; count++) await apply(store, [command]);
      assert.ok(store.durableIndex() > before);
    }, { commitBytes: STEP_BYTES, checkpointBytes: 4 * STEP_BYTES, checkpointRows: 32 });
  }
});

fullTest(
  "a transaction whose ignoreValue puts exceed the default limit changes nothing",
  () =>
    withStore(async (store) => {
      const extra = [bytes("z")];
      await apply(
        store,
        putsOf(KEYS, { value: new Uint8Array(IGNORE_VALUE_BYTES_DEFAULT / STEPS) }).map(encode),
      );
      await apply(store, putsOf(extra, { value: bytes("1") }).map(encode));
      const { revision } = store;
      const excessive = txn([...keeping, txn(putsOf(extra, { ignoreValue: true }))]);
      const [rejected, accepted, raised] = await apply(store, [
        ...[excessive, txn(keeping)].map(encode),
        encodeCommand("txn", excessive.request, {
          ignoreValueLimit: IGNORE_VALUE_BYTES_DEFAULT + 1,
        }),
      ]);
      assert.equal(rejected.kind === "failure" && rejected.reason, "too-much-kept");
      assert.deepEqual([accepted.kind, raised.kind, store.revision], ["txn", "txn", revision + 2]);
    }),
);

fullTest("reads and applies yield on dead keys that no block summary lets them skip", async () => {
  let steps = 0;
  const clock: Clock = {
    ...SYSTEM_CLOCK,
    now: () => 0,
    after(ms, wake) {
      if (ms === STEP_PAUSE_MS) steps++;
      return SYSTEM_CLOCK.after(ms, wake);
    },
  };
  await withStore(async (store) => {
    const keys = Array.from({ length: 4_000 }, (_, at) => bytes(`k${1e4 + at}`));
    await apply(store, putsOf(keys).map(encode));
    await apply(store, [encode(deletion)]);
    const { revision } = store;
    // One live key in each block.
    await apply(store, putsOf(keys.filter((_, at) => at % 512 === 511)).map(encode));
    for (const request of [{}, { revision, limit: 1 }, { revision, countOnly: true }]) {
      const reading = store.as(MEMBER).readRange(rangeRequest({ ...ALL, ...request }));
      assert.ok([...reading].length >= 6, JSON.stringify(request));
    }
    for (const command of [comparison, txn([txn([comparison])]), deletion]) {
      steps = 0;
      await apply(store, [encode(command)]);
      assert.ok(steps >= 6, `${steps} steps`);
    }
  }, { clock, stepBytes: 512 * 32 });
});

test("reads, comparisons and deletions continue after a page that has only tombstones", () =>
  withDirectory(async (directory) => {
    const filled = KvStore.open({ directory });
    await apply(filled, [...TOMBSTONES, ...putsOf([bytes("kz")]).map(encode)]);
    filled.close();
    // Each page then ends after one block.
    const store = KvStore.open({ directory, stepBytes: 1 });
    const { pairs } = store.as(MEMBER).range(rangeRequest(ALL));
    const exists = txn([], [{ ...differs(CompareTarget.version, 0)(ALL.key), ...ALL }]);
    const [compared, deleted] = await apply(store, [encode(exists), encode(deletion)]);
    store.close();
    assert.equal(pairs.length, 1);
    assert.ok(compared.kind === "txn" && compared.succeeded);
    assert.ok(deleted.kind === "delete-range" && deleted.deleted === 1);
  }));

test("the limit on compared bytes gives the same result at every step size", async () => {
  const all = { ...exceedsEmpty(ALL.key), ...ALL };
  const write = putsOf([bytes("z")]);
  const limit = 1.5 * STEPS * STEP_BYTES;
  const commands = [
    txn(write, [all]),
    txn(write, [all, all]),
    txn([txn(write, KEYS.map(exceedsEmpty))], [all]),
    // Only the first key counts, although its page has more.
    txn(write, [all, { ...all, result: CompareResult.less }]),
    txn(write, Array(2000).fill(comparison.request.compare[0])),
  ].map(({ request }) => encodeCommand("txn", request, { limit }));
  for (const stepBytes of [STEP_BYTES, 64 * STEP_BYTES]) {
    await withStore(async (store) => {
      await apply(store, LARGE_VALUES);
      const before = store.revision;
      const outcomes = await apply(store, commands);
      assert.deepEqual(
        outcomes.map((outcome) => outcome.kind === "failure" ? outcome.reason : outcome.kind),
        ["txn", "too-much-compared", "too-much-compared", "txn", "too-much-compared"],
      );
      assert.equal(store.revision, before + 1);
    }, { stepBytes });
  }
});
