import assert from "node:assert/strict";
import { readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { SYSTEM_CLOCK } from "../../../../src/node/contract/clock.ts";
import {
  encodeCommand,
  type KvResult,
  KvStore,
  MEMBER,
  prefixRangeEnd,
  putRequest,
  rangeRequest,
  type RangeResult,
  SortOrder,
  SortTarget,
} from "../../../../src/server/kv/mod.ts";
import { applyAll, bytes, put, remove, text, withStore } from "../support.ts";
import { withDirectory } from "../../../harness/temporary_directory.ts";

function get(store: KvStore, key: string, revision = 0): string | undefined {
  const { pairs } = store.as(MEMBER).range(rangeRequest({ key: bytes(key), revision }));
  return pairs[0] === undefined ? undefined : text(pairs[0].value);
}

function keysOf(result: RangeResult): string[] {
  return result.pairs.map((pair) => text(pair.key));
}

function expectPut(result: KvResult) {
  assert.equal(result.kind, "put");
  return result as KvResult & { kind: "put" };
}

test("an empty store is at revision 1 and has applied nothing", () =>
  withStore((store) => {
    assert.equal(store.revision, 1);
    assert.equal(store.lastApplied(), 0);
    assert.equal(store.durableIndex(), 0);
    assert.deepEqual(store.as(MEMBER).range(rangeRequest({ key: bytes("a") })), {
      kind: "range",
      revision: 1,
      pairs: [],
      more: false,
      count: 0,
    });
  }));

test("each write increments the revision, and a deletion resets the key's version", () =>
  withStore((store) => {
    put(store, "a", "1");
    put(store, "a", "2");
    remove(store, "a");
    put(store, "a", "3");
    const { pairs } = store.as(MEMBER).range(rangeRequest({ key: bytes("a") }));
    assert.deepEqual(pairs, [{
      key: bytes("a"),
      createRevision: 5,
      modRevision: 5,
      version: 1,
      value: bytes("3"),
      lease: 0n,
    }]);
  }));

test("a historical read returns the value at that revision", () =>
  withStore((store) => {
    put(store, "a", "1");
    put(store, "a", "2");
    remove(store, "a");
    put(store, "a", "3");
    assert.deepEqual([1, 2, 3, 4, 5].map((revision) => get(store, "a", revision)), [
      undefined,
      "1",
      "2",
      undefined,
      "3",
    ]);
  }));

test("a key with 10,000 versions is readable throughout its history", () =>
  withStore((store) => {
    for (let batch = 0; batch < 100; batch++) {
      applyAll(
        store,
        ...Array.from({ length: 100 }, (_, i) => {
          const value = bytes(String(batch * 100 + i));
          return encodeCommand("put", putRequest({ key: bytes("hot"), value }));
        }),
      );
    }
    for (let revision = 2; revision <= 10_001; revision += 37) {
      assert.equal(get(store, "hot", revision), String(revision - 2));
    }
    assert.equal(get(store, "hot", 1), undefined);
  }));

test("a read at a future revision is rejected", () =>
  withStore((store) => {
    put(store, "a", "1");
    assert.throws(
      () => store.as(MEMBER).range(rangeRequest({ key: bytes("a"), revision: 3 })),
      { code: "KV_FUTURE_REVISION" },
    );
  }));

test("unbounded, bounded, prefix and inverted ranges return the correct keys", () =>
  withStore((store) => {
    for (const key of ["a", "ab", "ac", "b", "c"]) put(store, key, key);
    const range = (key: string, rangeEnd: Uint8Array) =>
      keysOf(store.as(MEMBER).range(rangeRequest({ key: bytes(key), rangeEnd })));
    assert.deepEqual(range("ab", bytes("\0")), ["ab", "ac", "b", "c"]);
    assert.deepEqual(range("\0", bytes("\0")), ["a", "ab", "ac", "b", "c"]);
    assert.deepEqual(range("ab", bytes("b")), ["ab", "ac"]);
    assert.deepEqual(range("a", prefixRangeEnd(bytes("a"))), ["a", "ab", "ac"]);
    assert.deepEqual(range("b", bytes("a")), []);
  }));

test("prefixRangeEnd() handles 0xff bytes and does not modify its input", () => {
  assert.deepEqual(prefixRangeEnd(Uint8Array.of(0xff, 0xff)), Uint8Array.of(0));
  assert.deepEqual(prefixRangeEnd(Uint8Array.of(0x61, 0xff)), Uint8Array.of(0x62));
  assert.deepEqual(prefixRangeEnd(bytes("")), Uint8Array.of(0));
  const prefix = Buffer.from("a/");
  assert.deepEqual(prefixRangeEnd(prefix), bytes("a0"));
  assert.equal(prefix.toString(), "a/");
});

test("a limit truncates the pairs and sets more, but does not affect count", () =>
  withStore((store) => {
    for (const key of ["a", "b", "c"]) put(store, key, key);
    const all = { key: bytes("\0"), rangeEnd: bytes("\0") };
    const two = store.as(MEMBER).range(rangeRequest({ ...all, limit: 2 }));
    assert.deepEqual([keysOf(two), two.more, two.count], [["a", "b"], true, 3]);
    const three = store.as(MEMBER).range(rangeRequest({ ...all, limit: 3 }));
    assert.deepEqual([keysOf(three), three.more, three.count], [["a", "b", "c"], false, 3]);
  }));

test("a keysOnly range can be sorted by value in descending order", () =>
  withStore((store) => {
    put(store, "a", "2");
    put(store, "b", "3");
    put(store, "c", "1");
    const result = store.as(MEMBER).range(rangeRequest({
      key: bytes("\0"),
      rangeEnd: bytes("\0"),
      sortTarget: SortTarget.value,
      sortOrder: SortOrder.descend,
      keysOnly: true,
    }));
    assert.deepEqual(keysOf(result), ["b", "a", "c"]);
    assert.ok(result.pairs.every((pair) => pair.value.length === 0));
  }));

test("deleting a missing key does not change the revision", () =>
  withStore((store) => {
    put(store, "a", "1");
    assert.deepEqual(remove(store, "b"), {
      kind: "delete-range",
      revision: 2,
      deleted: 0,
      previous: [],
    });
    assert.equal(store.revision, 2);
  }));

test("a range deletion uses one revision and returns the deleted pairs with prevKv", () =>
  withStore((store) => {
    put(store, "a", "1");
    put(store, "b", "2");
    const result = remove(store, "a", { rangeEnd: bytes("c"), prevKv: true });
    assert.equal(result.kind, "delete-range");
    const deletion = result as KvResult & { kind: "delete-range" };
    assert.equal(deletion.deleted, 2);
    assert.equal(deletion.revision, 4);
    assert.deepEqual(deletion.previous.map((pair) => text(pair.value)), ["1", "2"]);
  }));

test("a put returns the previous pair only with prevKv", () =>
  withStore((store) => {
    put(store, "a", "1");
    assert.equal(expectPut(put(store, "a", "2")).previous, undefined);
    assert.equal(text(expectPut(put(store, "a", "3", { prevKv: true })).previous!.value), "2");
    assert.equal(expectPut(put(store, "b", "1", { prevKv: true })).previous, undefined);
  }));

test("a put with ignoreValue requires an existing key and keeps its value", () =>
  withStore((store) => {
    const rejected = put(store, "a", "", { ignoreValue: true });
    assert.deepEqual([rejected.kind, (rejected as { reason?: string }).reason], [
      "failure",
      "key-not-found",
    ]);
    assert.equal(store.revision, 1);
    put(store, "a", "kept");
    put(store, "a", "", { ignoreValue: true });
    assert.equal(get(store, "a"), "kept");
    assert.equal(store.revision, 3);
  }));

test("a put with an unknown lease is rejected", () =>
  withStore((store) => {
    const rejected = put(store, "a", "1", { lease: 0x7fff_ffff_ffff_fff1n });
    assert.equal((rejected as { reason?: string }).reason, "lease-not-found");
  }));

test("malformed and unknown commands yield failures and change nothing", () =>
  withStore((store) => {
    const command = encodeCommand("put", putRequest({ key: bytes("a") }));
    const unversioned = command.subarray(2);
    const results = applyAll(
      store,
      unversioned,
      command.subarray(0, command.length - 1),
      bytes("hello"),
      Uint8Array.of(),
      Uint8Array.of(8, 1),
      encodeCommand("put", putRequest({ key: bytes("") })),
    );
    assert.deepEqual(results.map((result) => (result as { reason?: string }).reason), [
      "unknown-command",
      "malformed-command",
      "malformed-command",
      "unknown-command",
      "unknown-command",
      "key-not-provided",
    ]);
    assert.equal(store.revision, 1);
    assert.equal(store.lastApplied(), 6);
  }));

for (const stepBytes of [1, 1024 * 1024]) {
  test(`a command above the agreed version is rejected, in steps of ${stepBytes} bytes`, () =>
    withStore(async (store) => {
      const command = encodeCommand("put", putRequest({ key: bytes("a") }));
      // The second command does not parse under this release's schema.
      const newer = [Uint8Array.of(...command, 8, 2), Uint8Array.of(8, 2, 0x22, 1, 0xff)];
      const commands = [...newer, command].map((bytes, at) => (
        { index: at + 1, term: 1, timeMs: 0, version: 1, bytes }
      ));
      const rejected = {
        kind: "failure",
        revision: 1,
        reason: "unknown-command-version",
        message: "the command needs store version 2, but the cluster is at 1",
      };
      assert.deepEqual(
        await store.apply({ commands, lastApplied: 3 }),
        [rejected, rejected, { kind: "put", revision: 2, previous: 0 }],
      );
    }, { stepBytes }));
}

test("an agreed version beyond this release stops the store", () =>
  withStore((store) => {
    const command = encodeCommand("put", putRequest({ key: bytes("a") }));
    const commands = [{ index: 1, term: 1, timeMs: 0, version: 99, bytes: command }];
    assert.throws(() => store.apply({ commands, lastApplied: 1 }), /store version 99: upgrade/);
    assert.equal(store.lastApplied(), 0);
  }));

test("an already applied batch is rejected and changes nothing", () =>
  withStore((store) => {
    const command = encodeCommand("put", putRequest({ key: bytes("a") }));
    const batch = { commands: [{ index: 3, term: 1, timeMs: 0, version: 0, bytes: command }] };
    store.apply({ ...batch, lastApplied: 3 });
    assert.throws(() => store.apply({ ...batch, lastApplied: 3 }), { code: "KV_USAGE" });
    assert.throws(() => store.apply({ ...batch, lastApplied: 4 }), { code: "KV_USAGE" });
    assert.throws(
      () => store.apply({ commands: [], lastApplied: 3 }),
      { code: "KV_USAGE" },
    );
    assert.equal(store.revision, 2);
  }));

test("keys, lastApplied and session records survive reopening", () =>
  withDirectory((directory) => {
    const store = KvStore.open({ directory });
    put(store, "a", "1");
    store.apply({
      commands: [],
      lastApplied: 7,
      sessionChanges: () => [["x", bytes("1")], ["y", bytes("2")], ["x", undefined]],
    });
    store.close();
    const again = KvStore.open({ directory });
    assert.equal(again.lastApplied(), 7);
    assert.equal(again.durableIndex(), 7);
    assert.equal(again.revision, 2);
    assert.equal(get(again, "a"), "1");
    assert.deepEqual([...again.sessionRows()], [["y", bytes("2")]]);
    again.close();
  }));

test("keys, lastApplied and revision are consistent after a crash", () =>
  withDirectory((directory) => {
    const store = KvStore.open({ directory, commitRows: 4, checkpointRows: 1_000_000 });
    for (let i = 1; i <= 10; i++) put(store, `key${i}`, String(i));
    // Simulate a crash by copying the files before the store is closed.
    const files = ["kv.db", "kv.db-wal"].map((name) => [name, readFileSync(join(directory, name))]);
    store.close();
    return withDirectory((crashed) => {
      for (const [name, content] of files) {
        writeFileSync(join(crashed, name as string), content as Uint8Array);
      }
      const again = KvStore.open({ directory: crashed });
      assert.equal(again.lastApplied(), 8);
      assert.equal(again.revision, 9);
      assert.equal(get(again, "key8"), "8");
      assert.equal(get(again, "key9"), undefined);
      put(again, "key9", "9");
      assert.equal(again.lastApplied(), 9);
      again.close();
    });
  }));

test("the durable index advances only at a checkpoint", () =>
  withStore((store) => {
    for (let i = 0; i < 7; i++) put(store, "a", String(i));
    assert.equal(store.durableIndex(), 0);
    put(store, "a", "8");
    assert.equal(store.durableIndex(), 8);
    put(store, "a", "9");
    assert.equal(store.durableIndex(), 8);
    store.flush();
    assert.equal(store.durableIndex(), 9);
  }, { commitRows: 2, checkpointRows: 8 }));

test("the durable index does not advance once the database has been deleted", () =>
  withStore((store) => {
    put(store, "a", "1");
    rmSync(store.path);
    assert.throws(() => store.flush(), { code: "KV_STORAGE", message: /deleted or replaced/ });
    assert.equal(store.durableIndex(), 0);
  }));

test("a file that is not a database is rejected as corrupt", () =>
  withDirectory((directory) => {
    writeFileSync(join(directory, "kv.db"), "this is not a database, but long enough to be one\n");
    assert.throws(() => KvStore.open({ directory }), { code: "KV_CORRUPT" });
  }));

test("a closed store rejects reads and writes, and close() is idempotent", () =>
  withDirectory((directory) => {
    const store = KvStore.open({ directory });
    store.close();
    store.close();
    assert.throws(() => put(store, "a", "1"), { code: "KV_CLOSED" });
    assert.throws(() => get(store, "a"), { code: "KV_CLOSED" });
  }));

test("a limit that is not a positive integer is rejected", () =>
  withDirectory((directory) => {
    assert.throws(() => KvStore.open({ directory, commitRows: 0 }), { code: "INVALID_CONFIG" });
  }));

test("isWatched() is true for one minute after a serializable read", () => {
  let now = 0;
  return withStore((store) => {
    assert.equal(store.isWatched(), false);
    store.expectReads();
    now = 59_999;
    assert.equal(store.isWatched(), true);
    now = 60_000;
    assert.equal(store.isWatched(), false);
  }, { clock: { ...SYSTEM_CLOCK, now: () => now } });
});
