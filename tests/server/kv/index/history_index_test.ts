/** The in-memory index, checked against a naive model that searches a list of all versions. */

import assert from "node:assert/strict";
import { Buffer } from "node:buffer";
import { join } from "node:path";
import { test } from "node:test";
import { HistoryIndex } from "../../../../src/server/kv/index/history_index.ts";
import type { KeyRange } from "../../../../src/server/kv/model/key_range.ts";
import {
  encodeCommand,
  KvStore,
  MEMBER,
  putRequest,
  rangeRequest,
  verifyStore,
} from "../../../../src/server/kv/mod.ts";
import { WorkMeter } from "../../../../src/server/kv/mvcc/work_meter.ts";
import { Random } from "../../../../src/node/common/random.ts";
import { fullTest } from "../../../harness/tiers.ts";
import { applyAll, bytes, put, remove, text, withStore } from "../support.ts";
import { withDirectory } from "../../../harness/temporary_directory.ts";

interface Row {
  readonly sequence: number;
  readonly key: string;
  readonly version: number;
  readonly lease: bigint;
}

const LEASES = [0n, 0n, -(2n ** 63n), -1n, 2n ** 32n, 2n ** 63n - 1n];

function entryOf({ sequence, key, version, lease }: Row): Parameters<HistoryIndex["add"]> {
  return [
    { sequence, recordBytes: 1, checksum: 0 },
    { key: bytes(key), createRevision: 0, modRevision: sequence, version, value: bytes(""), lease },
  ];
}

/** An index and its model. Each row has a revision of its own, equal to its sequence number. */
class Pair {
  index = new HistoryIndex();
  rows: Row[] = [];
  sequence = 0;
  compacted = 0;
  readonly #versions = new Map<string, number>();

  write(key: string, isPut: boolean, lease = 0n): void {
    const before = this.#versions.get(key) ?? 0;
    if (!isPut && before === 0) return;
    const row = { sequence: ++this.sequence, key, version: isPut ? before + 1 : 0, lease };
    this.#versions.set(key, row.version);
    this.rows.push(row);
    this.index.add(...entryOf(row));
  }

  /** Replaces the index with one that is loaded from the rows, as at startup. */
  reload(): void {
    this.index = new HistoryIndex();
    this.index.load((add) => this.rows.forEach((row) => add(...entryOf(row))));
  }

  /** Removes the first `count` rows that a compaction at `revision` makes unreachable. */
  purge(revision: number, count: number): void {
    this.compacted = revision;
    const kept = new Set(this.liveAt(revision));
    const gone = this.rows.filter((row) => row.sequence < revision && !kept.has(row))
      .slice(0, count);
    for (const { sequence } of gone) this.index.remove(this.index.row(sequence));
    const removed = new Set(gone);
    this.rows = this.rows.filter((row) => !removed.has(row));
  }

  /** Returns the live rows as of row `last`, in key order. */
  liveAt(last: number): Row[] {
    const latest = new Map<string, Row>();
    for (const row of this.rows) if (row.sequence <= last) latest.set(row.key, row);
    return [...latest.values()].filter(({ version }) => version > 0)
      .sort((a, b) => a.key < b.key ? -1 : 1);
  }
}

/** Returns key number `at`. The lengths cover several size classes and a key with its own arena. */
function keyOf(at: number): string {
  const length = at % 701 === 0 ? 20_000 : at % 53 === 0 ? 130 + at : at % 40;
  return String(at).padStart(5, "0").padEnd(length, "x");
}

function checkRange(pair: Pair, random: Random, keys: number, last: number): void {
  const { index } = pair;
  const from = random.below(3) === 0 ? "" : keyOf(random.below(keys));
  const to = random.below(3) === 0 ? undefined : keyOf(random.below(keys));
  const range = { key: bytes(from), end: to === undefined ? undefined : bytes(to) };
  const expected = pair.liveAt(last).filter(({ key }) => key >= from && (!to || key < to));
  const meter = new WorkMeter(1 + random.below(50_000));
  const limits = { versions: 1 + random.below(700), bytes: 30_000, withValues: false };
  const row = index.rowAt(last);
  assert.equal(row, pair.rows.findLast(({ sequence }) => sequence <= last)?.sequence ?? 0);
  const found: Row[] = [];
  for (let rest: KeyRange | undefined = range; rest !== undefined; meter.startStep()) {
    const page = index.scan(rest, row, limits, meter);
    assert.ok(page.found.length <= limits.versions);
    for (const id of page.found) {
      const { versions } = index;
      const key = text(index.keys.view(versions.key(id)));
      const [sequence, version] = [versions.sequence(id), versions.version(id)];
      found.push({ sequence, key, version, lease: versions.lease(id) });
    }
    rest = page.rest;
  }
  assert.deepEqual(found, expected);
  let count = 0;
  for (let rest: KeyRange | undefined = range; rest !== undefined; meter.startStep()) {
    const page = index.count(rest, row, meter);
    count += page.found;
    rest = page.rest;
  }
  assert.equal(count, expected.length);
}

function checkLeases(pair: Pair, view: "latest" | "applied", last: number): void {
  const { leases } = pair.index;
  const expected = pair.liveAt(last).filter(({ lease }) => lease !== 0n)
    .sort((a, b) => Number(a.lease - b.lease));
  const found: string[] = [];
  for (let page = leases.all(view, 97); page.length > 0; page = leases.all(view, 97, page.at(-1))) {
    for (const { lease, key } of page) found.push(`${lease} ${text(key)}`);
  }
  assert.deepEqual(found, expected.map(({ lease, key }) => `${lease} ${key}`));
  const ofLease = expected.filter(({ lease, key }) => lease === -1n && key >= "00100");
  assert.deepEqual(
    leases.ofLease(view, -1n, 5, bytes("00100")).map(text),
    ofLease.slice(0, 5).map(({ key }) => key),
  );
}

function run(seed: number, keys: number, rounds: number): void {
  const random = new Random(seed);
  const pair = new Pair();
  let pinned = 0;
  for (let round = 0; round < rounds; round++) {
    if (round % 10 === 9) pair.reload();
    const { index } = pair;
    const before = pair.sequence;
    index.leases.hold(before);
    // Runs of consecutive keys fill and empty whole blocks; scattered writes change few.
    const [first, isRun, putsIn4] = [random.below(keys), random.below(2) === 0, random.below(5)];
    for (let at = 0, count = random.below(random.below(2) ? keys : 8); at < count; at++) {
      const isPut = random.below(4) < putsIn4;
      const key = keyOf(isRun ? (first + at) % keys : random.below(keys));
      pair.write(key, isPut, isPut ? LEASES[random.below(LEASES.length)] : 0n);
    }
    checkLeases(pair, "applied", before);
    checkLeases(pair, "latest", pair.sequence);
    index.leases.release();
    const retained = () => pair.compacted + random.below(pair.sequence - pair.compacted + 1);
    if (random.below(3) === 0) pair.purge(retained(), random.below(2) ? Infinity : keys / 4);
    // Repeating an old revision exercises the cached counts.
    if (pinned < pair.compacted || random.below(4) === 0) pinned = retained();
    for (const last of [pair.sequence, pinned, retained(), pair.compacted, pinned]) {
      checkRange(pair, random, keys, last);
    }
    assert.deepEqual(
      index.rowsFrom(0, Infinity).map((id) => index.versions.sequence(id)),
      pair.rows.map(({ sequence }) => sequence),
    );
    assert.equal(index.keys.count, new Set(pair.rows.map(({ key }) => key)).size);
  }
  for (let at = 0; at < keys; at++) pair.write(keyOf(at), false);
  pair.purge(pair.sequence + 1, Infinity);
  assert.deepEqual([pair.index.bytes, pair.index.sum], [0, 0]);
}

test("the index matches the model within one block", () => {
  for (let seed = 1; seed <= 5; seed++) run(seed, 12, 60);
});

fullTest("the index matches the model while blocks split, empty and merge", () => {
  for (let seed = 1; seed <= 4; seed++) run(seed, 2_500, 40);
});

test("load() orders keys with long common prefixes, trailing zeros and high bytes", () => {
  const random = new Random(1);
  const keys = Array.from({ length: 5_000 }, () => {
    const prefix = Buffer.alloc([1, 6, 127, 254, 300][random.below(5)], "p");
    const suffix = Array.from({ length: random.below(7) }, () => [0, 1, 255][random.below(3)]);
    return Buffer.concat([prefix, Buffer.from(suffix)]);
  });
  const index = new HistoryIndex();
  index.load((add) =>
    keys.forEach((key, at) => {
      const [row, pair] = entryOf({ sequence: at + 1, key: "", version: 1, lease: 0n });
      add(row, { ...pair, key });
    })
  );
  const all = { versions: Infinity, bytes: Infinity, withValues: false };
  const range = { key: bytes(""), end: undefined };
  const { found } = index.scan(range, Infinity, all, new WorkMeter(Infinity));
  assert.deepEqual(
    found.map((id) => Buffer.from(index.keys.view(index.versions.key(id))).toString("hex")),
    [...new Set(keys.map((key) => key.toString("hex")))].sort(),
  );
});

test("an old version of a hot key is found in logarithmic time, also after a purge", () => {
  const pair = new Pair();
  const { versions } = pair.index;
  for (let count = 0; count < 10_000; count++) pair.write("hot", true);
  pair.purge(7_000, Infinity);
  for (let count = 0; count < 20_000; count++) pair.write("hot", true);
  const head = pair.index.head(bytes("hot"));
  const sequenceOf = versions.sequence.bind(versions);
  let reads = 0;
  versions.sequence = (id) => (reads++, sequenceOf(id));
  for (let last = 7_000; last <= 30_000; last += 7) {
    reads = 0;
    assert.equal(sequenceOf(versions.asOf(head, last)), last);
    assert.ok(reads < 400, `${reads} reads to find row ${last}`);
  }
});

test("a count at an old revision visits only the blocks with creations or deletions since", () => {
  const pair = new Pair();
  for (let at = 0; at < 20_000; at++) pair.write(`${1e6 + at}`, true);
  const all = { key: bytes(""), end: undefined };
  for (let at = 0; at < 20_000; at += 10) pair.write(`${1e6 + at}`, true);
  pair.index.count(all, pair.sequence, new WorkMeter());
  pair.write(`${1e6 + 5}`, false);
  // The budget suffices for about a thousand keys.
  const page = pair.index.count(all, 20_000, new WorkMeter(32 * 1024));
  assert.deepEqual(page, { found: 20_000, rest: undefined });
});

test("isIndexFull is true from half of indexBytesMax until keys are deleted and compacted", () =>
  withStore(async (store) => {
    let keys = 0;
    while (!store.isIndexFull) put(store, `key-${1000 + keys++}`, "");
    assert.equal(keys, 50);
    remove(store, "key", { rangeEnd: bytes("kez") });
    put(store, "other", "");
    applyAll(store, encodeCommand("compact", { revision: store.revision }));
    await store.compacted();
    assert.equal(store.isIndexFull, false);
  }, { indexBytesMax: 2 * 50 * (80 + 24 + 8) }));

test("an index beyond its limit fails apply, open, restore and verify, and loses nothing", () =>
  withDirectory(async (directory) => {
    const tooLarge = { code: "KV_STORAGE", message: /memory limit of 2000 bytes: give the/ };
    const puts = Array.from(
      { length: 40 },
      (_, at) => encodeCommand("put", putRequest({ key: bytes(`key-${at}`) })),
    );
    const small = KvStore.open({ directory, indexBytesMax: 2_000 });
    assert.throws(() => applyAll(small, ...puts), tooLarge);
    assert.equal((await small.failed).code, "KV_STORAGE");
    small.close();
    const large = KvStore.open({ directory });
    applyAll(large, ...puts);
    await withStore(async (target) => {
      put(target, "old", "1");
      await assert.rejects(target.restore(large.snapshot(), large.lastApplied()), tooLarge);
      assert.equal(target.as(MEMBER).range(rangeRequest({ key: bytes("old") })).count, 1);
    }, { indexBytesMax: 2_000 });
    large.close();
    assert.throws(() => KvStore.open({ directory, indexBytesMax: 2_000 }), tooLarge);
    assert.throws(() => verifyStore(join(directory, "kv.db"), assert.fail, 2_000), tooLarge);
    assert.equal(verifyStore(join(directory, "kv.db"), assert.fail).keys, 40);
  }));

test("the index of a restore shares its memory limit with the index that it replaces", () =>
  withStore((source) =>
    withStore(async (target) => {
      const fill = (store: KvStore, from: number, to: number) => {
        for (let at = from; at < to; at++) put(store, `key-${1000 + at}`, "");
      };
      fill(source, 0, 10);
      fill(target, 0, 18);
      await target.restore(source.snapshot(), source.lastApplied());
      // The whole limit applies again afterwards.
      fill(target, 10, 18);
      fill(source, 10, 19);
      await assert.rejects(target.restore(source.snapshot(), source.lastApplied()), {
        code: "KV_STORAGE",
        message: /memory limit of 1344 bytes/,
      });
    }, { indexBytesMax: 20 * (80 + 24 + 8) })
  ));
