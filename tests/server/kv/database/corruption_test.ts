/** Detection of corrupt store rows by reads, on open and by verification. */

import assert from "node:assert/strict";
import { Buffer } from "node:buffer";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { DatabaseSync } from "node:sqlite";
import { test } from "node:test";
import {
  AlarmAction,
  CompareResult,
  CompareTarget,
  deleteRangeRequest,
  encodeCommand,
  KvStore,
  MEMBER,
  putRequest,
  rangeRequest,
  verifyStore,
} from "../../../../src/server/kv/mod.ts";
import { fullTest } from "../../../harness/tiers.ts";
import { applyAll, bytes, put, text, withStore } from "../support.ts";
import { withDirectory } from "../../../harness/temporary_directory.ts";

const everything = { key: new Uint8Array([0]), rangeEnd: new Uint8Array([0]) };

/** Writes several versions of a few keys and commits, so that other connections see them. */
function fill(store: KvStore): void {
  applyAll(store, encodeCommand("lease-grant", { id: 2n ** 60n, ttl: 60 }));
  for (let round = 1; round <= 3; round++) {
    for (const key of ["a", "b", "c", "d"]) put(store, key, `${key} of round ${round}`);
  }
  applyAll(
    store,
    encodeCommand("delete-range", deleteRangeRequest({ key: bytes("d") })),
  );
  store.apply({
    commands: [],
    lastApplied: store.lastApplied() + 1,
    sessionChanges: () => [["session", bytes("state")]],
  });
  // Use an unknown alarm type, which blocks no commands.
  applyAll(
    store,
    encodeCommand("alarm", { action: AlarmAction.activate, memberId: 7n, type: 9 }),
  );
  store.flush();
}

/** Runs a statement on the store's file over a separate connection. */
function change(directory: string, sql: string): void {
  const database = new DatabaseSync(join(directory, "kv.db"));
  try {
    assert.ok(Number(database.prepare(sql).run().changes) > 0, `${sql} changes something`);
  } finally {
    database.close();
  }
}

function problemsOf(directory: string): string[] {
  const problems: string[] = [];
  verifyStore(join(directory, "kv.db"), (problem) => problems.push(problem));
  return problems;
}

const corrupt = { code: "KV_CORRUPT" };

/** SQL that alters a stored record. */
const EDITED = "record = CAST(replace(record, 'round', 'ROUND') AS BLOB)";

/**
 * SQL that corrupts a stored version, and the reads that must detect it. The other reads do not
 * depend on that row, or are served from the index, and must return what they did before.
 */
const CORRUPTIONS: readonly (readonly [sql: string, reads: readonly string[]])[] = [
  [`UPDATE history SET ${EDITED} WHERE sequence = 10`, ["newest", "range", "encoded"]],
  ["UPDATE history SET record = x'00' WHERE sequence = 10", ["newest", "range", "encoded"]],
  ["UPDATE history SET record = zeroblob(0) WHERE sequence = 10", ["newest", "range", "encoded"]],
  [
    "UPDATE history SET record = CAST(record || 'x' AS BLOB) WHERE sequence = 11",
    ["range", "encoded"],
  ],
  // A stale row with its own valid checksum, as left by a misdirected write.
  [
    "UPDATE history SET (checksum, record) = " +
    "(SELECT checksum, record FROM history WHERE sequence = 6) WHERE sequence = 10",
    ["newest", "range", "encoded"],
  ],
  ["UPDATE history SET checksum = checksum + 1 WHERE sequence = 10", []],
  ["UPDATE history SET sequence = 20 WHERE sequence = 10", ["newest", "range", "encoded"]],
  ["DELETE FROM history WHERE sequence = 10", ["newest", "range", "encoded"]],
  ["DELETE FROM history WHERE sequence = 2", ["past"]],
  ["DELETE FROM history WHERE sequence = 13", []],
];

const READS: Readonly<Record<string, (store: KvStore) => unknown>> = {
  newest: (store) => store.as(MEMBER).range(rangeRequest({ key: bytes("b") })),
  range: (store) => store.as(MEMBER).range(rangeRequest(everything)),
  encoded: (store) => store.as(MEMBER).rangeChunks(rangeRequest(everything)).nextEncoded(9),
  keys: (store) => store.as(MEMBER).range(rangeRequest({ ...everything, keysOnly: true })),
  count: (store) => store.as(MEMBER).range(rangeRequest({ ...everything, countOnly: true })),
  past: (store) => store.as(MEMBER).range(rangeRequest({ ...everything, revision: 4 })),
  put: (store) => put(store, "b", "updated"),
};

for (const [sql, reads] of CORRUPTIONS) {
  test(`no read is misled by ${sql.replaceAll(/x'(\w*)'/g, "$1")}`, () =>
    withDirectory(async (directory) => {
      for (const read of Object.keys(READS)) {
        const data = join(directory, read);
        // A 1-byte cache forces every read to go to the database.
        const store = KvStore.open({ directory: data, cacheBytes: 1 });
        fill(store);
        change(data, sql);
        if (reads.includes(read)) {
          assert.throws(() => READS[read](store), corrupt, `${read} after ${sql}`);
          // The store fails permanently and reports the cause through `failed`.
          assert.throws(() => READS.range(store), { code: "KV_CLOSED" });
          assert.equal((await store.failed).code, "KV_CORRUPT");
        } else {
          const expected = await withStore((intact) => {
            fill(intact);
            return READS[read](intact);
          });
          assert.deepEqual(READS[read](store), expected, `${read} after ${sql}`);
        }
        store.close();
        const before = readFileSync(join(data, "kv.db"));
        assert.notEqual(problemsOf(data).length, 0, `verify finds ${sql}`);
        assert.throws(() => KvStore.open({ directory: data }), corrupt);
        assert.deepEqual(readFileSync(join(data, "kv.db")), before);
      }
    }));
}

fullTest(
  "a change to any byte of a record fails a read of its value, open and verify",
  () =>
    withDirectory((directory) => {
      const filled = KvStore.open({ directory });
      fill(filled);
      put(filled, "b", "v", { lease: 2n ** 60n });
      filled.close();
      const database = new DatabaseSync(join(directory, "kv.db"));
      const { record } = database.prepare("SELECT record FROM history WHERE sequence = 14").get()!;
      database.close();
      const intact = Buffer.from(record as Uint8Array);
      const write = (record: Buffer) =>
        change(
          directory,
          `UPDATE history SET record = x'${record.toString("hex")}' WHERE sequence = 14`,
        );
      // The bytes hold the key, both revisions, the version, the value and the lease.
      for (let at = 0; at < intact.length; at++) {
        const store = KvStore.open({ directory });
        const keys = READS.keys(store);
        const corrupted = Buffer.from(intact);
        corrupted[at] ^= 1;
        write(corrupted);
        assert.deepEqual(READS.keys(store), keys);
        assert.throws(() => READS.newest(store), corrupt);
        store.close();
        assert.match(problemsOf(directory)[0], /row 14 of history fails its checksum/);
        assert.throws(() => KvStore.open({ directory }), corrupt);
        write(intact);
      }
    }),
);

test("open and verify detect corruption that reads would not encounter", () =>
  withDirectory((directory) => {
    const corruptions: readonly (readonly [sql: string, problem: RegExp])[] = [
      ["UPDATE meta SET revision = revision + 1", /row of meta is missing or fails/],
      ["DELETE FROM meta", /row of meta is missing/],
      ["UPDATE node_state SET value = x'01'", /row "session" of node_state fails its checksum/],
      ["UPDATE lease SET owner = x'61'", /row of lease 1152921504606846976 fails its checksum/],
      ["UPDATE lease SET ttl = 61", /row of lease 1152921504606846976 fails its checksum/],
      ["UPDATE alarm SET type = 1", /row of an alarm of 7 fails its checksum/],
      ["DELETE FROM history WHERE sequence = 13", /ends at row 12, .* written up to row 13/],
      ["DELETE FROM history WHERE sequence = 3", /row 4 of history follows row 2/],
    ];
    for (const [number, [sql, problem]] of corruptions.entries()) {
      const data = join(directory, String(number));
      const store = KvStore.open({ directory: data });
      fill(store);
      store.close();
      assert.deepEqual(problemsOf(data), []);
      change(data, sql);
      assert.match(problemsOf(data).join("\n"), problem, sql);
      assert.throws(() => KvStore.open({ directory: data }), { ...corrupt, message: problem });
    }
  }));

test("open and verify detect a lost row and a resurrected row after a compaction", () =>
  withDirectory(async (directory) => {
    const store = KvStore.open({ directory });
    fill(store);
    const path = join(directory, "kv.db");
    const reader = new DatabaseSync(path, { readOnly: true });
    const stale = reader.prepare(
      "SELECT checksum, hex(record) AS hex FROM history WHERE sequence = 6",
    )
      .get()!;
    reader.close();
    applyAll(store, encodeCommand("compact", { revision: store.revision }));
    await store.compacted();
    store.close();
    assert.deepEqual(problemsOf(directory), []);
    // The changes are cumulative. Together they leave the number of rows unchanged.
    for (
      const sql of [
        `INSERT INTO history VALUES (6, ${stale.checksum}, x'${stale.hex}')`,
        "DELETE FROM history WHERE sequence = 10",
      ]
    ) {
      change(directory, sql);
      assert.match(problemsOf(directory).join(), /lacks rows that were written, or has rows/);
      assert.throws(() => KvStore.open({ directory }), corrupt);
    }
  }));

test("open detects a modified schema", () =>
  withDirectory((directory) => {
    const store = KvStore.open({ directory });
    store.close();
    const database = new DatabaseSync(join(directory, "kv.db"));
    database.exec("CREATE INDEX more ON history (checksum)");
    database.close();
    assert.deepEqual(problemsOf(directory), ["the definition of more is corrupt"]);
    assert.throws(() => KvStore.open({ directory }), corrupt);
  }));

test("open and verify detect a corrupt column name", () =>
  withDirectory((directory) => {
    const store = KvStore.open({ directory });
    fill(store);
    store.close();
    const path = join(directory, "kv.db");
    const whole = readFileSync(path);
    for (const column of ["revision", "record", "checksum", "sequence"]) {
      const at = whole.indexOf(`${column} `);
      assert.ok(at > 0 && at < 4096, `${column} is in the definitions`);
      const corrupted = Buffer.from(whole);
      corrupted[at] ^= 2;
      writeFileSync(path, corrupted);
      assert.match(problemsOf(directory).join(), /the definition of \w+ is corrupt/, column);
      assert.throws(() => KvStore.open({ directory }), corrupt, column);
    }
  }));

test("comparisons, prevKv and ignoreValue never use a corrupt row", () =>
  withDirectory((directory) => {
    const target = CompareTarget.value;
    const compare = [{
      target,
      result: CompareResult.equal,
      key: bytes("b"),
      rangeEnd: new Uint8Array(0),
      operand: bytes("b of round 3"),
    }];
    const commands = [
      encodeCommand("txn", { compare, success: [], failure: [] }),
      encodeCommand("put", putRequest({ key: bytes("b"), value: bytes("x"), prevKv: true })),
      encodeCommand(
        "put",
        putRequest({ key: bytes("b"), value: new Uint8Array(0), ignoreValue: true }),
      ),
      encodeCommand("delete-range", deleteRangeRequest({ key: bytes("b"), prevKv: true })),
    ];
    for (const [number, command] of commands.entries()) {
      const data = join(directory, String(number));
      const store = KvStore.open({ directory: data, cacheBytes: 1 });
      fill(store);
      change(data, `UPDATE history SET ${EDITED} WHERE sequence = 10`);
      assert.throws(() => applyAll(store, command), corrupt);
      store.close();
    }
  }));

for (
  const [problem, sql, message] of [
    ["corrupt", `UPDATE history SET ${EDITED} WHERE sequence = 7`, /row 7 of history fails its/],
    ["lost", "DELETE FROM history WHERE sequence = 7", /lacks rows that were written/],
  ] as const
) {
  test(`a ${problem} row fails both the snapshot stream and the store`, () =>
    withDirectory(async (directory) => {
      const store = KvStore.open({ directory });
      fill(store);
      change(directory, sql);
      await assert.rejects(async () => {
        for await (const _ of store.snapshot()) { /* Drain the stream. */ }
      }, { code: "KV_CORRUPT", message });
      assert.equal((await store.failed).code, "KV_CORRUPT");
      store.close();
    }));

  test(`a ${problem} row fails both a hash and the store`, () =>
    withDirectory(async (root) => {
      for (const method of ["hash", "hashKv"] as const) {
        const directory = join(root, method);
        const store = KvStore.open({ directory });
        fill(store);
        change(directory, sql);
        await assert.rejects(store.as(MEMBER).maintenance[method](), {
          code: "KV_CORRUPT",
          message,
        });
        assert.equal((await store.failed).code, "KV_CORRUPT");
        store.close();
      }
    }));
}

test("a store with a corrupt WAL recovers to the last commit before the corruption", () =>
  withDirectory((directory) => {
    const live = join(directory, "live");
    const store = KvStore.open({ directory: live, commitRows: 1 });
    for (let round = 1; round <= 5; round++) put(store, "a", `round ${round}`);
    const [database, log] = ["kv.db", "kv.db-wal"].map((name) => readFileSync(join(live, name)));
    store.close();
    // Corrupt the page in the third frame from the end of the WAL.
    log[log.length - 3 * (24 + 4096) + 500] ^= 1;
    const image = join(directory, "image");
    const opened = KvStore.open({ directory: image });
    opened.close();
    writeFileSync(join(image, "kv.db"), database);
    writeFileSync(join(image, "kv.db-wal"), log);
    const again = KvStore.open({ directory: image });
    const applied = again.lastApplied();
    assert.ok(applied > 0 && applied < 5, `applied ${applied}`);
    const [pair] = again.as(MEMBER).range(rangeRequest({ key: bytes("a") })).pairs;
    assert.equal(text(pair.value), `round ${applied}`);
    assert.equal(again.durableIndex(), applied);
    again.close();
  }));

test("a store with another schema version is rejected", () =>
  withDirectory((directory) => {
    KvStore.open({ directory }).close();
    const database = new DatabaseSync(join(directory, "kv.db"));
    database.exec("PRAGMA user_version = 99");
    database.close();
    assert.throws(() => KvStore.open({ directory }), { code: "KV_STORAGE", message: /found 99/ });
  }));
