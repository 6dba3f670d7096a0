import assert from "node:assert/strict";
import { Buffer } from "node:buffer";
import { statSync } from "node:fs";
import { test } from "node:test";
import { encodeCommand, KvStore, MEMBER, rangeRequest } from "../../../../src/server/kv/mod.ts";
import { encodeSnapshot, SNAPSHOT_VERSION } from "../../../../src/server/kv/snapshot/codec.ts";
import type { SnapshotChunks } from "../../../../src/node/mod.ts";
import { fullTest } from "../../../harness/tiers.ts";
import { applyAll, bytes, collect, put, remove, streamOf, text, withStore } from "../support.ts";
import { withDirectory } from "../../../harness/temporary_directory.ts";

const everything = rangeRequest({ key: bytes("\0"), rangeEnd: bytes("\0") });

function fill(store: KvStore, count: number): void {
  for (let i = 0; i < count; i++) put(store, `key${i % 50}`, `value ${i}`.repeat(20));
  remove(store, "key7");
  store.apply({
    commands: [],
    lastApplied: store.lastApplied() + 1,
    sessionChanges: () => [["member", bytes("one")], ["empty", bytes("")]],
  });
}

/** Splits a stream into chunks of `size` bytes, so that records span chunk boundaries. */
function rechunk(chunks: Uint8Array[], size: number): Uint8Array[] {
  const whole = Buffer.concat(chunks);
  const result: Uint8Array[] = [];
  for (let i = 0; i < whole.length; i += size) result.push(whole.subarray(i, i + size));
  return result;
}

function expectSame(a: KvStore, b: KvStore): void {
  assert.equal(a.lastApplied(), b.lastApplied());
  assert.equal(a.revision, b.revision);
  assert.deepEqual([...a.sessionRows()].sort(), [...b.sessionRows()].sort());
  for (let revision = 1; revision <= a.revision; revision += 13) {
    assert.deepEqual(
      a.as(MEMBER).range({ ...everything, revision }),
      b.as(MEMBER).range({ ...everything, revision }),
    );
  }
  assert.deepEqual(a.as(MEMBER).range(everything), b.as(MEMBER).range(everything));
}

test("a restore durably recovers all revisions, session records and lastApplied", () =>
  withStore((source) =>
    withDirectory(async (directory) => {
      fill(source, 500);
      const target = KvStore.open({ directory });
      put(target, "stale", "gone after the restore");
      const chunks = await collect(source.snapshot());
      assert.ok(chunks.length > 1);
      await target.restore(streamOf(rechunk(chunks, 1000)), source.lastApplied());
      expectSame(target, source);
      assert.equal(target.durableIndex(), source.lastApplied());
      put(target, "key7", "back");
      put(source, "key7", "back");
      target.close();
      const again = KvStore.open({ directory });
      expectSame(again, source);
      again.close();
    })
  ));

test("equal states produce byte-identical snapshots", () =>
  withStore((source) =>
    withStore(async (target) => {
      fill(source, 100);
      const chunks = await collect(source.snapshot());
      await target.restore(streamOf(chunks), source.lastApplied());
      assert.ok(Buffer.concat(await collect(target.snapshot())).equals(Buffer.concat(chunks)));
    })
  ));

test("a snapshot of an empty store can be restored", () =>
  withStore((source) =>
    withStore(async (target) => {
      await target.restore(streamOf(await collect(source.snapshot())), 0);
      expectSame(target, source);
    })
  ));

test("a snapshot captures the state at the time of the call", () =>
  withStore((source) =>
    withStore(async (target) => {
      put(source, "a", "before");
      const index = source.lastApplied();
      const snapshot = source.snapshot();
      put(source, "a", "after");
      source.flush();
      await target.restore(snapshot, index);
      assert.equal(text(target.as(MEMBER).range(everything).pairs[0]!.value), "before");
    })
  ));

test("reads during a restore see the old state", () =>
  withStore((source) =>
    withStore(async (target) => {
      fill(source, 50);
      put(target, "old", "1");
      const chunks = rechunk(await collect(source.snapshot()), 64);
      let seen = 0;
      async function* watched() {
        for (const chunk of chunks) {
          const { pairs } = target.as(MEMBER).range(everything);
          assert.deepEqual(pairs.map((pair) => text(pair.key)), ["old"]);
          seen++;
          yield await Promise.resolve(chunk);
        }
      }
      await target.restore(watched(), source.lastApplied());
      assert.equal(seen, chunks.length);
      expectSame(target, source);
    })
  ));

fullTest(
  "a snapshot corrupted or truncated at any offset is rejected, and the old state is kept",
  () =>
    withStore((source) =>
      withStore(async (target) => {
        for (let i = 0; i < 5; i++) put(source, `key${i}`, "value");
        put(target, "old", "1");
        const whole = Buffer.concat(await collect(source.snapshot()));
        const index = source.lastApplied();
        for (let i = 0; i < whole.length; i++) {
          const corrupted = Buffer.from(whole);
          corrupted[i] = corrupted[i]! ^ 0x41;
          await assert.rejects(
            target.restore(streamOf([corrupted]), index),
            { code: "KV_SNAPSHOT" },
            `byte ${i}`,
          );
        }
        for (let length = 0; length < whole.length; length += 3) {
          const cut = streamOf([whole.subarray(0, length)]);
          await assert.rejects(target.restore(cut, index), { code: "KV_SNAPSHOT" });
        }
        const longer = streamOf([whole, Uint8Array.of(0)]);
        await assert.rejects(target.restore(longer, index), { code: "KV_SNAPSHOT" });
        assert.deepEqual(target.as(MEMBER).range(everything).pairs.map((pair) => text(pair.key)), [
          "old",
        ]);
        put(target, "still", "writable");
      })
    ),
);

test("a snapshot with an unexpected index is rejected", () =>
  withStore((source) =>
    withStore(async (target) => {
      put(source, "a", "1");
      const chunks = streamOf(await collect(source.snapshot()));
      await assert.rejects(target.restore(chunks, 2), {
        code: "KV_SNAPSHOT",
        message: "cannot restore: expected a snapshot as of index 2, found 1",
      });
    })
  ));

test("a snapshot of a newer version is rejected with advice, and the old state is kept", () =>
  withStore(async (store) => {
    put(store, "old", "1");
    const header = { version: 9, lastApplied: 5, revision: 1, compactedRevision: -1, sequence: 0 };
    await assert.rejects(store.restore(streamOf(encodeSnapshot([{ header }])), 5), {
      code: "KV_SNAPSHOT",
      message: /of version 9, but this release supports only 1: run the release that wrote it/,
    });
    assert.equal(store.as(MEMBER).range(everything).count, 1);
  }));

test("a failing stream keeps the old state and reports the cause", () =>
  withStore(async (target) => {
    put(target, "old", "1");
    // deno-lint-ignore require-yield
    async function* failing(): AsyncGenerator<Uint8Array> {
      await Promise.resolve();
      throw new Error("connection lost");
    }
    await assert.rejects(target.restore(failing(), 1), {
      code: "KV_SNAPSHOT",
      message: "cannot restore: the stream failed: connection lost",
    });
    put(target, "still", "writable");
    assert.equal(target.as(MEMBER).range(everything).count, 2);
  }));

test("checkpoints complete again after a snapshot is cancelled", () =>
  withStore(async (store) => {
    fill(store, 300);
    for await (const _chunk of store.snapshot()) break;
    applyAll(store);
    store.flush();
    assert.equal(store.durableIndex(), store.lastApplied());
  }));

test("a snapshot that has not been read yet keeps the durable index from advancing", () =>
  withStore(async (store) => {
    fill(store, 300);
    store.flush();
    const durable = store.durableIndex();
    put(store, "first", "1");
    const snapshot = store.snapshot();
    put(store, "second", "2");
    store.flush();
    assert.equal(store.durableIndex(), durable);
    await collect(snapshot);
    store.flush();
    assert.equal(store.durableIndex(), store.lastApplied());
  }));

/** Compacts the whole history and waits until its rows are deleted. */
function compact(store: KvStore): Promise<void> {
  applyAll(store, encodeCommand("compact", { revision: store.revision }));
  return store.compacted();
}

for (const compaction of ["never", "before its first chunk", "after its first chunk"]) {
  test(`a snapshot is unaffected by writes if the history is compacted ${compaction}`, () =>
    withStore(async (store) => {
      const overwrite = (fill: string) => {
        for (let at = 0; at < 16; at++) put(store, `key-${at}`, fill.repeat(64 * 1024));
      };
      overwrite("a");
      const expected = Buffer.concat(await collect(store.snapshot()));
      const chunks = store.snapshot()[Symbol.asyncIterator]();
      overwrite("b");
      if (compaction === "before its first chunk") await compact(store);
      const first = await chunks.next();
      overwrite("c");
      if (compaction === "after its first chunk") await compact(store);
      store.flush();
      const isCheckpointed = store.durableIndex() === store.lastApplied();
      assert.equal(isCheckpointed, compaction === "never", "only a compaction blocks checkpoints");
      const rest = await collect({ [Symbol.asyncIterator]: () => chunks });
      assert.ok(Buffer.concat([first.value, ...rest]).equals(expected));
    }));
}

fullTest(
  "the WAL shrinks to 64 MiB on the first write after a long-running snapshot",
  () =>
    withStore(async (store) => {
      const logBytes = (): number => statSync(`${store.path}-wal`).size;
      const kept = 64 * 1024 * 1024;
      const value = "v".repeat(1024 * 1024);
      put(store, "first", "1");
      const chunks = store.snapshot()[Symbol.asyncIterator]();
      await chunks.next();
      await compact(store);
      for (let at = 0; at < 70; at++) put(store, `key-${at}`, value);
      store.flush();
      assert.ok(logBytes() > kept, `${logBytes()}`);
      await chunks.return!();
      store.flush();
      assert.equal(store.durableIndex(), store.lastApplied());
      put(store, "next", "1");
      store.flush();
      assert.ok(logBytes() <= kept, `${logBytes()}`);
    }),
);

test("closing the store ends a snapshot with an error", () =>
  withDirectory(async (directory) => {
    const store = KvStore.open({ directory });
    fill(store, 3000);
    const chunks = store.snapshot()[Symbol.asyncIterator]();
    await chunks.next();
    store.close();
    await assert.rejects(async () => {
      for (let i = 0; i < 100; i++) await chunks.next();
    }, { code: "KV_CLOSED" });
  }));

/** Returns a stream that overwrites each chunk as soon as the consumer recycles it. */
function reused(chunks: Uint8Array[]): SnapshotChunks & { recycled: number } {
  return {
    recycled: 0,
    async *[Symbol.asyncIterator]() {
      for (const chunk of chunks) yield await Promise.resolve(chunk);
    },
    recycle(chunk) {
      chunk.fill(0xff);
      this.recycled++;
    },
  };
}

fullTest(
  "a restore never reads a recycled chunk, at any chunk size",
  () =>
    withStore((source) =>
      withStore(async (target) => {
        fill(source, 40);
        const whole = await collect(source.snapshot());
        for (let size = 1; size < 40; size++) {
          const chunks = rechunk(whole, size).map((chunk) => new Uint8Array(chunk));
          const stream = reused(chunks);
          await target.restore(stream, source.lastApplied());
          assert.equal(stream.recycled, chunks.length);
          expectSame(target, source);
        }
      })
    ),
);

test("a snapshot reuses recycled chunks without changing its output", () =>
  withStore(async (source) => {
    fill(source, 3000);
    const whole = Buffer.concat(await collect(source.snapshot()));
    const again = source.snapshot();
    const buffers = new Set<ArrayBufferLike>();
    const parts: Uint8Array[] = [];
    for await (const chunk of again) {
      parts.push(new Uint8Array(chunk));
      buffers.add(chunk.buffer);
      again.recycle!(chunk.fill(0xff));
    }
    assert.ok(Buffer.concat(parts).equals(whole));
    assert.ok(parts.length > 6 && buffers.size < 4, `${buffers.size} of ${parts.length}`);
  }));

/** Encodes a store at revision 9 that was compacted at revision 5, from logical records. */
function snapshotOf(sequences: number[], revisions: number[]): SnapshotChunks {
  const counters = { lastApplied: 3, revision: 9, compactedRevision: 5, sequence: 4 };
  const pairs = revisions.map((modRevision, at) => ({
    key: bytes("a"),
    createRevision: 2,
    modRevision,
    version: 2 + at,
    value: bytes(`at ${modRevision}`),
    lease: 0n,
  }));
  const header = { version: SNAPSHOT_VERSION, ...counters };
  return streamOf(encodeSnapshot([{ header }, { versions: { sequences, pairs } }]));
}

test("a store can be built from key versions with gaps in their revisions", () =>
  withDirectory(async (directory) => {
    const built = KvStore.open({ directory });
    await built.restore(snapshotOf([1, 3], [4, 7]), 3);
    put(built, "a", "at 10");
    built.close();
    const store = KvStore.open({ directory });
    await store.compacted();
    const found = [5, 9, 10].map((revision) => {
      const [{ version, value }] = store.as(MEMBER).range({ ...everything, revision }).pairs;
      return [version, text(value)];
    });
    store.close();
    assert.deepEqual(found, [[2, "at 4"], [3, "at 7"], [4, "at 10"]]);
  }));

test("key versions that are out of order or beyond the header are rejected", () =>
  withStore(async (store) => {
    for (
      const [sequences, revisions] of [
        [[2, 2], [4, 7]],
        [[1, 5], [4, 7]],
        [[1, 2], [7, 4]],
        [[1, 2], [4, 10]],
        [[1], [4, 7]],
      ]
    ) {
      await assert.rejects(store.restore(snapshotOf(sequences, revisions), 3), {
        code: "KV_SNAPSHOT",
        message: /key version/,
      });
    }
  }));
