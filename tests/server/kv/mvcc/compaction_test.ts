/** MVCC compaction: revision checks, deleted and retained rows, hashes and space reclamation. */

import assert from "node:assert/strict";
import { DatabaseSync } from "node:sqlite";
import { join } from "node:path";
import { statSync } from "node:fs";
import { test } from "node:test";
import * as fc from "fast-check";
import {
  encodeCommand,
  type KvResult,
  KvStore,
  MEMBER,
  putRequest,
  rangeRequest,
  verifyStore,
} from "../../../../src/server/kv/mod.ts";
import { decodeRecords } from "../../../../src/server/kv/database/history_table.ts";
import { fullTest } from "../../../harness/tiers.ts";
import {
  applyAll,
  bytes,
  collect,
  Model,
  put,
  remove,
  streamOf,
  text,
  withStore,
} from "../support.ts";
import { withDirectory } from "../../../harness/temporary_directory.ts";

const everything = { key: bytes("\0"), rangeEnd: bytes("\0") };

function compact(store: KvStore, revision: number): KvResult {
  return applyAll(store, encodeCommand("compact", { revision }))[0];
}

function reasonOf(result: KvResult): string {
  return result.kind === "failure" ? result.reason : result.kind;
}

/** Returns the on-disk `history` rows as key and revision, such as `"a3"`. */
function rows(directory: string): string[] {
  const database = new DatabaseSync(join(directory, "kv.db"), { readOnly: true });
  try {
    return database.prepare("SELECT record FROM history ORDER BY sequence").all()
      .flatMap(({ record }) => decodeRecords(record as Uint8Array))
      .map(({ key, modRevision }) => `${text(key)}${modRevision}`);
  } finally {
    database.close();
  }
}

test("compaction accepts revision 0 and rejects compacted and future revisions", () =>
  withStore((store) => {
    assert.equal(store.compactedRevision, -1);
    assert.equal(reasonOf(compact(store, 0)), "done");
    assert.equal(reasonOf(compact(store, 0)), "compacted");
    for (const value of ["1", "2", "3"]) put(store, "a", value);
    assert.deepEqual(compact(store, 4), { kind: "done", revision: 4 });
    assert.equal(reasonOf(compact(store, 4)), "compacted");
    assert.equal(reasonOf(compact(store, 5)), "future-revision");
    assert.throws(() => store.as(MEMBER).range(rangeRequest({ ...everything, revision: 3 })), {
      code: "KV_COMPACTED",
    });
    assert.equal(store.as(MEMBER).range(rangeRequest({ ...everything, revision: 4 })).count, 1);
  }));

test("compaction deletes unreachable rows and keeps writes at the compacted revision", () =>
  withDirectory(async (directory) => {
    const store = KvStore.open({ directory });
    put(store, "a", "1"); // 2
    put(store, "b", "1"); // 3
    put(store, "a", "2"); // 4
    remove(store, "b"); // 5
    put(store, "c", "1"); // 6
    remove(store, "a"); // 7
    put(store, "a", "3"); // 8
    compact(store, 7);
    await store.compacted();
    store.flush();
    assert.deepEqual(rows(directory), ["c6", "a7", "a8"]);
    compact(store, 8);
    await store.compacted();
    store.flush();
    assert.deepEqual(rows(directory), ["c6", "a8"]);
    put(store, "b", "2");
    const pairs = store.as(MEMBER).range(rangeRequest(everything)).pairs;
    assert.deepEqual(
      pairs.map(({ key, createRevision, version }) => [text(key), createRevision, version]),
      [
        ["a", 8, 1],
        ["b", 9, 1],
        ["c", 6, 1],
      ],
    );
    store.close();
    verifyStore(join(directory, "kv.db"), assert.fail);
  }));

test("compaction keeps both writes to a key within the compacted revision", () =>
  withDirectory(async (directory) => {
    const store = KvStore.open({ directory });
    put(store, "a", "1");
    const operation = (value: string) => ({
      kind: "txn" as const,
      request: {
        compare: [],
        success: [{
          kind: "put" as const,
          request: putRequest({ key: bytes("a"), value: bytes(value) }),
        }],
        failure: [],
      },
    });
    applyAll(
      store,
      encodeCommand("txn", { compare: [], success: [operation("2"), operation("3")], failure: [] }),
    );
    compact(store, 3);
    await store.compacted();
    store.flush();
    assert.deepEqual(rows(directory), ["a3", "a3"]);
    put(store, "a", "4");
    compact(store, 4);
    await store.compacted();
    store.flush();
    assert.deepEqual(rows(directory), ["a4"]);
    store.close();
  }));

test("hashes do not depend on compaction timing, but differ when the data differs", () =>
  withStore((primary) =>
    withStore(async (other) => {
      const writeBoth = (write: (store: KvStore) => void) => [primary, other].forEach(write);
      writeBoth((store) => {
        for (let i = 0; i < 300; i++) put(store, `key ${i % 7}`, `${i}`);
        remove(store, "key 3");
        compact(store, 200);
      });
      await primary.compacted();
      writeBoth((store) => {
        put(store, "key 3", "again");
        for (let i = 0; i < 300; i++) put(store, `key ${i % 5}`, `${i}`);
        compact(store, 400);
      });
      assert.deepEqual(
        await primary.as(MEMBER).maintenance.hashKv(),
        await other.as(MEMBER).maintenance.hashKv(),
      );
      assert.equal(
        await primary.as(MEMBER).maintenance.hash(),
        await other.as(MEMBER).maintenance.hash(),
      );
      const past = await primary.as(MEMBER).maintenance.hashKv(450);
      assert.equal(past.compactedRevision, 400);
      put(primary, "a", "1");
      put(other, "a", "2");
      assert.notEqual(
        (await primary.as(MEMBER).maintenance.hashKv()).hash,
        (await other.as(MEMBER).maintenance.hashKv()).hash,
      );
      assert.deepEqual(await other.as(MEMBER).maintenance.hashKv(450), past);
      await assert.rejects(primary.as(MEMBER).maintenance.hashKv(399), { code: "KV_COMPACTED" });
      await assert.rejects(primary.as(MEMBER).maintenance.hashKv(4000), {
        code: "KV_FUTURE_REVISION",
      });
    })
  ));

test("a compaction keeps the previous hash at its revision, whatever the purge progress", async () => {
  const hashesWith = (purges: boolean) =>
    withStore(async (store) => {
      const view = store.as(MEMBER);
      for (let i = 0; i < 1_500; i++) {
        if (i % 10 === 9) remove(store, `key ${(i - 1) % 7}`);
        else put(store, `key ${i % 7}`, `${i}`);
      }
      let before;
      // Revision 601 is a deletion.
      for (const revision of [300, 601, 1_400]) {
        if (purges) before = await view.maintenance.hashKv(revision);
        compact(store, revision);
        if (purges) assert.deepEqual(await view.maintenance.compactionHash(revision), before);
      }
      const kept = await view.maintenance.compactionHash(1_400);
      assert.notEqual(kept?.hash, (await view.maintenance.hashKv(1_400)).hash);
      assert.equal(await view.maintenance.compactionHash(1_401), undefined);
      return kept;
    });
  assert.deepEqual(await hashesWith(false), await hashesWith(true));
});

test("a compaction that resumes after a restart keeps no hash", () =>
  withDirectory(async (directory) => {
    const first = KvStore.open({ directory });
    for (const value of ["1", "2", "3"]) put(first, "a", value);
    compact(first, 3);
    first.close();
    const store = KvStore.open({ directory });
    const kept = await store.as(MEMBER).maintenance.compactionHash(3);
    store.close();
    assert.equal(kept, undefined);
  }));

test("an interrupted compaction resumes after a restart", () =>
  withDirectory(async (directory) => {
    let store = KvStore.open({ directory });
    for (let i = 0; i < 3000; i++) put(store, "a", `${i}`);
    compact(store, 3000);
    store.close();
    assert.ok(rows(directory).length > 2);
    store = KvStore.open({ directory });
    await store.compacted();
    store.close();
    assert.deepEqual(rows(directory), ["a3000", "a3001"]);
  }));

test("defragmentation shrinks the database file", () =>
  withDirectory(async (directory) => {
    const store = KvStore.open({ directory });
    const value = "x".repeat(10_000);
    for (let i = 0; i < 500; i++) put(store, "a", value);
    store.flush();
    const before = store.size();
    compact(store, store.revision);
    await store.compacted();
    assert.equal(store.size().bytes, before.bytes);
    await store.as(MEMBER).maintenance.defragment();
    const after = store.size();
    assert.equal(after.bytes, after.inUseBytes);
    assert.ok(after.bytes < before.bytes / 20, `${after.bytes} of ${before.bytes} bytes`);
    assert.equal(statSync(join(directory, "kv.db")).size, after.bytes);
    store.close();
  }));

const steps = fc.oneof(
  {
    weight: 8,
    arbitrary: fc.record({ key: fc.constantFrom("a", "b", "c", "d"), put: fc.boolean() }),
  },
  { weight: 2, arbitrary: fc.record({ compact: fc.nat(10) }) },
  { weight: 1, arbitrary: fc.constantFrom("wait" as const, "reopen" as const, "move" as const) },
);

fullTest("random compactions do not change reads at retained revisions", () =>
  fc.assert(
    fc.property(fc.array(steps, { minLength: 10, maxLength: 60 }), (sequence) =>
      withDirectory(async (root) => {
        let directory = join(root, "0");
        let store = KvStore.open({ directory, commitRows: 3, checkpointRows: 9 });
        const model = new Model();
        for (const [number, step] of sequence.entries()) {
          if (typeof step === "string") {
            await (step === "wait" ? store.compacted() : undefined);
            if (step === "move") {
              directory = join(root, `${number + 1}`);
              const moved = KvStore.open({ directory });
              await moved.restore(
                streamOf(await collect(store.snapshot())),
                store.lastApplied(),
              );
              store.close();
              store = moved;
            } else if (step === "reopen") {
              store.close();
              store = KvStore.open({ directory, commitRows: 3, checkpointRows: 9 });
            }
          } else if ("compact" in step) {
            const revision = store.revision - step.compact;
            const expected = revision > store.compactedRevision ? "done" : "compacted";
            assert.equal(reasonOf(compact(store, revision)), expected);
          } else if (step.put) {
            put(store, step.key, `${number}`);
            model.put(putRequest({ key: bytes(step.key), value: bytes(`${number}`) }));
          } else {
            remove(store, step.key);
            const none = new Uint8Array(0);
            model.deleteRange({ key: bytes(step.key), rangeEnd: none, prevKv: false });
          }
        }
        for (const done of [false, true]) {
          if (done) {
            await store.compacted();
          }
          const first = Math.max(1, store.compactedRevision);
          for (let revision = first; revision <= store.revision; revision++) {
            const all = rangeRequest({ ...everything, revision });
            assert.deepEqual(store.as(MEMBER).range(all), model.range(all));
          }
        }
        store.close();
        verifyStore(join(directory, "kv.db"), assert.fail);
      })),
    { numRuns: 40 },
  ));

test("the database does not grow when hot keys are compacted regularly", () =>
  withStore(async (store) => {
    const sizes: number[] = [];
    for (let round = 0; round < 6; round++) {
      for (let batch = 0; batch < 20; batch++) {
        const commands = Array.from(
          { length: 100 },
          (_, i) =>
            encodeCommand(
              "put",
              putRequest({ key: bytes(`key ${i}`), value: new Uint8Array(200) }),
            ),
        );
        applyAll(store, ...commands);
      }
      compact(store, store.revision);
      await store.compacted();
      sizes.push(store.size().bytes);
    }
    assert.ok(sizes[5] <= sizes[0] * 1.2, `bytes after each round: ${sizes}`);
  }));

test("a hash covers no compacted rows, whichever microtask applies the compaction", async () => {
  for (let microtasks = 0; microtasks < 8; microtasks++) {
    await withStore(async (store) => {
      for (const value of ["1", "2", "3"]) put(store, "a", value);
      const before = await store.as(MEMBER).maintenance.hashKv();
      const hashing = store.as(MEMBER).maintenance.hashKv();
      for (let waited = 0; waited < microtasks; waited++) await undefined;
      applyAll(store, encodeCommand("compact", { revision: store.revision }));
      const hash = await hashing;
      const after = await store.as(MEMBER).maintenance.hashKv();
      assert.deepEqual(hash, hash.compactedRevision < 0 ? before : after);
    });
  }
});
