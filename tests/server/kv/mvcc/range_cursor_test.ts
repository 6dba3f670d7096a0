/** Chunked range reads, deferred transaction reads, response limits and comparisons. */

import assert from "node:assert/strict";
import { join } from "node:path";
import { DatabaseSync } from "node:sqlite";
import { test } from "node:test";
import {
  type Compare,
  CompareResult,
  CompareTarget,
  encodeCommand,
  type IncrementalRead,
  type KvOutcome,
  KvStore,
  MEMBER,
  putRequest,
  type RangeRequest,
  rangeRequest,
  SortOrder,
  SortTarget,
  type TxnRequest,
} from "../../../../src/server/kv/mod.ts";
import { RESULT_CODEC } from "../../../../src/server/kv/model/result_codec.ts";
import { fullTest } from "../../../harness/tiers.ts";
import { applyAll, bytes, Model, put, remove, withStore } from "../support.ts";
import { withDirectory } from "../../../harness/temporary_directory.ts";
import { readAll } from "../../../../src/server/kv/mvcc/range_cursor.ts";

const everything = { key: bytes("\0"), rangeEnd: bytes("\0") };

function nameOf(number: number): string {
  return `key-${String(number).padStart(5, "0")}`;
}

/** Puts `count` keys with values of `valueBytes` bytes. */
function fill(store: KvStore, count: number, valueBytes = 8): void {
  for (let number = 0; number < count; number++) {
    const value = new Uint8Array(valueBytes).fill(number % 251);
    applyAll(store, encodeCommand("put", putRequest({ key: bytes(nameOf(number)), value })));
  }
}

/** Runs an incremental read to completion, calling `between` between chunks. */
function readWith<Result>(
  reading: IncrementalRead<Result>,
  between: (chunk: number) => void,
): Result {
  for (let chunk = 1;; chunk++) {
    const step = reading.next();
    if (step.done === true) return step.value;
    between(chunk);
  }
}

const REQUESTS: Readonly<Record<string, Partial<RangeRequest>>> = {
  "all pairs": {},
  "a limit": { limit: 300 },
  "a count": { countOnly: true },
  "an order with a limit": { sortTarget: SortTarget.mod, sortOrder: SortOrder.descend, limit: 3 },
  "an order": { sortTarget: SortTarget.value, sortOrder: SortOrder.descend },
};

for (const [name, request] of Object.entries(REQUESTS)) {
  test(`a range with ${name} stays consistent when the store changes between chunks`, () =>
    withStore((store) => {
      // Counting visits whole blocks, so it needs more keys and shorter steps to span several chunks.
      const keys = request.countOnly ? 9_000 : 900;
      fill(store, keys);
      for (let number = 0; number < keys; number += 100) remove(store, nameOf(number));
      const complete = rangeRequest({ ...everything, ...request });
      const expected = store.as(MEMBER).range(complete);
      let chunks = 0;
      const found = readWith(store.as(MEMBER).readRange(complete), (chunk) => {
        chunks = chunk;
        if (chunk > 3) return;
        put(store, nameOf(keys - 50 - chunk), "changed");
        put(store, nameOf(keys - 100), "created again");
        put(store, `${nameOf(keys - 200)}-${chunk}`, "new");
        remove(store, nameOf(keys - 20 + chunk));
      });
      assert.ok(chunks > 0, "the read spans several chunks");
      assert.deepEqual(found, expected);
      // A historical read at the original revision returns the same result.
      const { revision } = expected;
      assert.deepEqual(
        { ...store.as(MEMBER).range({ ...complete, revision }), revision },
        expected,
      );
    }, { stepBytes: request.countOnly ? 256 : undefined }));
}

fullTest(
  "multi-page ranges match the reference model at current and past revisions",
  () =>
    withStore((store) => {
      const model = new Model();
      for (let number = 0; number < 900; number++) {
        const key = bytes(nameOf((number * 7) % 600));
        const request = putRequest({ key, value: bytes(String(number % 10)) });
        model.put(request);
        applyAll(store, encodeCommand("put", request));
      }
      for (const revision of [0, 300, 601]) {
        for (const limit of [0, 1, 256, 257]) {
          for (const sortTarget of Object.values(SortTarget)) {
            for (const sortOrder of Object.values(SortOrder)) {
              const order = { sortTarget, sortOrder, minModRevision: limit % 2 };
              const request = rangeRequest({ ...everything, revision, limit, ...order });
              assert.deepEqual(store.as(MEMBER).range(request), model.range(request));
            }
          }
        }
      }
    }),
);

test("range chunks stay small when large values follow many small ones", () =>
  withStore((store) => {
    fill(store, 200);
    for (let i = 0; i < 20; i++) put(store, `long-${i}`, "x".repeat(200_000));
    const cursor = store.as(MEMBER).rangeChunks(rangeRequest(everything));
    const sizes: number[] = [];
    while (!cursor.isDone) {
      const pairs = cursor.next(Infinity);
      sizes.push(pairs.reduce((sum, { value }) => sum + value.length, 0));
    }
    assert.equal(sizes.reduce((sum, size) => sum + size), 200 * 8 + 20 * 200_000);
    assert.ok(Math.max(...sizes) <= 800_000, `${sizes}`);
  }));

test("a transaction's outcome stays small regardless of how much it reads", () =>
  withStore((store) => {
    fill(store, 100, 100_000);
    const reading = { kind: "range", request: rangeRequest(everything) } as const;
    const put = { kind: "put", request: putRequest({ key: bytes("x"), prevKv: true }) } as const;
    const success = [...Array.from({ length: 127 }, () => reading), put];
    const command = encodeCommand("txn", { compare: [], success, failure: [] });
    const index = store.lastApplied() + 1;
    const commands = [{ index, term: 1, timeMs: 0, version: 0, bytes: command }];
    const [outcome] = store.apply({ commands, lastApplied: index }) as KvOutcome[];
    assert.ok(RESULT_CODEC.encode(outcome).length < 8_000);
    const tooLarge = { code: "KV_RESPONSE_TOO_LARGE" };
    assert.throws(
      () => readWith(store.as(MEMBER).readResult(outcome, 20_000_000), () => {}),
      tooLarge,
    );
  }));

test("a cached outcome resolves to the same result after later writes", () =>
  withStore((store) => {
    put(store, "a", "1");
    const request = putRequest({ key: bytes("a"), value: bytes("2"), prevKv: true });
    const commands = [{
      index: 5,
      term: 1,
      timeMs: 0,
      version: 0,
      bytes: encodeCommand("put", request),
    }];
    const [outcome] = store.apply({ commands, lastApplied: 5 }) as KvOutcome[];
    const result = readAll(store.as(MEMBER).readResult(outcome));
    assert.ok(result.kind === "put" && result.previous?.version === 1);
    put(store, "a", "3");
    remove(store, "a");
    assert.deepEqual(
      readAll(store.as(MEMBER).readResult(RESULT_CODEC.decode(RESULT_CODEC.encode(outcome)))),
      result,
    );
  }));

test("compaction interrupts affected reads without reporting corruption", () =>
  withStore(async (store) => {
    fill(store, 900);
    const request = putRequest({ key: bytes(nameOf(1)), prevKv: true });
    const index = store.lastApplied() + 1;
    const commands = [{
      index,
      term: 1,
      timeMs: 0,
      version: 0,
      bytes: encodeCommand("put", request),
    }];
    const [outcome] = store.apply({ commands, lastApplied: index }) as KvOutcome[];
    const [newest, past] = [0, store.revision].map((revision) =>
      store.as(MEMBER).readRange(rangeRequest({ ...everything, revision }))
    );
    for (const reading of [newest, past]) reading.next();
    applyAll(store, encodeCommand("compact", { revision: store.revision }));
    for (const reading of [newest, past]) reading.next();
    put(store, nameOf(899), "changed");
    applyAll(store, encodeCommand("compact", { revision: store.revision }));
    await store.compacted();
    for (const reading of [newest, past]) {
      assert.throws(() => reading.next(), { code: "KV_READ_INTERRUPTED" });
    }
    assert.throws(() => readAll(store.as(MEMBER).readResult(outcome)), { code: "KV_COMPACTED" });
    assert.equal(store.as(MEMBER).range(rangeRequest(everything)).count, 900);
  }));

test("a compaction interrupts the deferred read of an older revision in a transaction", () =>
  withStore(async (store) => {
    fill(store, 900);
    const request = rangeRequest({ ...everything, revision: store.revision });
    remove(store, nameOf(899));
    put(store, "later", "1");
    const success = [{ kind: "range", request } as const];
    const index = store.lastApplied() + 1;
    const command = encodeCommand("txn", { compare: [], success, failure: [] });
    const commands = [{ index, term: 1, timeMs: 0, version: 0, bytes: command }];
    const [outcome] = await store.apply({ commands, lastApplied: index });
    const reading = store.as(MEMBER).readResult(outcome);
    reading.next();
    applyAll(store, encodeCommand("compact", { revision: request.revision + 1 }));
    await store.compacted();
    assert.throws(() => reading.next(), { code: "KV_READ_INTERRUPTED" });
  }));

test("a sorted or unsorted response one byte over the limit is rejected", () =>
  withStore((store) => {
    fill(store, 10, 1_000);
    const perPair = 128 + nameOf(0).length + 1_000;
    for (const sortTarget of [SortTarget.key, SortTarget.mod]) {
      const request = rangeRequest({ ...everything, sortTarget, limit: 9 });
      const read = (bytesMax: number) =>
        readWith(store.as(MEMBER).readRange(request, bytesMax), () => {});
      assert.equal(read(9 * perPair).pairs.length, 9);
      assert.throws(() => read(9 * perPair - 1), { code: "KV_RESPONSE_TOO_LARGE" });
    }
  }));

test("sorting with a limit does not retain the whole range", () =>
  withStore((store) => {
    fill(store, 2_000, 1_000);
    for (const sortTarget of [SortTarget.value, SortTarget.create]) {
      const request = rangeRequest({ ...everything, sortTarget, limit: 1 });
      const { pairs, count } = readWith(store.as(MEMBER).readRange(request, 400_000), () => {});
      assert.deepEqual([pairs.length, count], [1, 2_000]);
    }
  }));

function compareAll(target: keyof typeof CompareTarget, operand: Compare["operand"]): TxnRequest {
  const result = CompareResult.greater;
  const compare = [{ ...everything, target: CompareTarget[target], result, operand }];
  return { compare, success: [], failure: [] };
}

test("a range comparison checks every key, however many there are", () =>
  withStore((store) => {
    const count = 5_000;
    fill(store, count);
    const holds = (request: TxnRequest) => {
      const [written] = applyAll(store, encodeCommand("txn", request));
      const read = readWith(store.as(MEMBER).readTransaction(request), () => {});
      assert.deepEqual(written, read);
      return read.succeeded;
    };
    const versions = compareAll("version", 0);
    const unleased = compareAll("lease", -1n);
    const values = compareAll("value", bytes(""));
    assert.deepEqual([versions, unleased, values].map(holds), [true, true, true]);
    const before = (target: "create" | "mod"): TxnRequest => {
      const { compare: [compare], ...rest } = compareAll(target, count + 2);
      return { ...rest, compare: [{ ...compare, result: CompareResult.less }] };
    };
    assert.deepEqual([before("create"), before("mod")].map(holds), [true, true]);
    put(store, nameOf(count - 1), "");
    assert.deepEqual([before("create"), before("mod"), values].map(holds), [true, false, false]);
    assert.equal(holds(compareAll("version", 1)), false);
  }, { stepBytes: 2 ** 30 }));

test("a comparison loads values only when its target is the value", () =>
  withDirectory((directory) => {
    const store = KvStore.open({ directory, commitRows: 1 });
    put(store, "a", "1");
    const database = new DatabaseSync(join(directory, "kv.db"));
    database.exec("UPDATE history SET record = x'00'");
    database.close();
    const run = (request: TxnRequest) => applyAll(store, encodeCommand("txn", request));
    run(compareAll("version", 0));
    assert.throws(() => run(compareAll("value", bytes(""))), { code: "KV_CORRUPT" });
    store.close();
  }));
