import assert from "node:assert/strict";
import { copyFileSync, existsSync, mkdirSync, readdirSync, readFileSync, statSync } from "node:fs";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { DatabaseSync } from "node:sqlite";
import { test } from "node:test";
import { verifyWith } from "../../../../src/embed/backup/mod.ts";
import { createConfState, createEntry, type RaftLogEntry } from "../../../../src/raft/mod.ts";
import {
  type DumpOptions,
  type DumpRecord,
  dumpStorage,
  SqliteNodeStorage,
  verifyStorage,
} from "../../../../src/storage/sqlite/mod.ts";
import { StorageChild } from "../child.ts";
import { withDirectory } from "../../../harness/temporary_directory.ts";
import { integrationTest } from "../../../harness/tiers.ts";

/** Long timeout, because the test starts a child process. */
const SLOW = { timeout: 300_000 };

const identity = { cluster: "tests", id: 7 };
const confState = createConfState({ voters: [1, 2] });

function entriesOf(low: number, high: number): RaftLogEntry[] {
  const entries: RaftLogEntry[] = [];
  for (let index = low; index <= high; index++) {
    entries.push(createEntry({ index, term: 2, command: new TextEncoder().encode(`c${index}`) }));
  }
  return entries;
}

/** Creates two regions, the second with a snapshot. Runs `keepOpen` before closing the storage. */
async function makeStorage(
  directory: string,
  keepOpen: () => void | Promise<void> = () => {},
): Promise<void> {
  const storage = await SqliteNodeStorage.open({
    data: directory,
    ...identity,
  });
  const one = await storage.createRegion({ regionId: 1, peerId: 1 });
  const two = await storage.createRegion({ regionId: 2, peerId: 3 });
  const hardState = { currentTerm: 3, votedFor: 2, commitIndex: 8 };
  await one.append({ entries: entriesOf(1, 10), hardState });
  await two.append({
    snapshot: { metadata: { index: 20, term: 2, confState }, data: new Uint8Array([1, 2, 3]) },
    entries: entriesOf(21, 23),
  });
  await keepOpen();
  await storage.close();
}

/** Names, sizes, times and contents of all files. */
function stateOf(directory: string): unknown {
  return readdirSync(directory).sort().map((name) => {
    const path = join(directory, name);
    const { size, mtimeMs, ctimeMs } = statSync(path);
    return [name, size, mtimeMs, ctimeMs, readFileSync(path).toString("base64")];
  });
}

function change(directory: string, sql: string): void {
  const database = new DatabaseSync(join(directory, "raft.db"));
  database.prepare(sql).run();
  database.close();
}

/** Verifies the log together with a state machine that has applied `index`. */
function verifyApplied(directory: string, index: number) {
  const machine = { format: "test", path: "raft.db" };
  return verifyWith(directory, {}, { machine, verify: () => index });
}

function dump(options: DumpOptions): DumpRecord[] {
  const records: DumpRecord[] = [];
  dumpStorage(options, (record) => void records.push(record));
  return records;
}

test("verify accepts valid data and modifies nothing", () =>
  withDirectory(async (directory) => {
    await makeStorage(directory);
    const before = stateOf(directory);
    const parent = statSync(directory).mtimeMs;
    const report = verifyStorage({ directory, checkMachines: () => [8, undefined] });
    assert.deepEqual(report.problems, []);
    assert.ok(report.valid && !report.locked);
    assert.deepEqual(report.identity, identity);
    assert.deepEqual(
      report.regions.map((
        { regionId, firstIndex, lastIndex, snapshotIndex },
      ) => [regionId, firstIndex, lastIndex, snapshotIndex]),
      [[1, 1, 10, undefined], [2, 21, 23, 20]],
    );
    assert.equal(report.regions[0].appliedIndex, 8);
    assert.deepEqual(report.regions[0].hardState, { currentTerm: 3, votedFor: 2, commitIndex: 8 });
    assert.deepEqual(stateOf(directory), before);
    assert.equal(statSync(directory).mtimeMs, parent);
  }));

test("verify and dump read the WAL after a crash without modifying it", () =>
  withDirectory(async (directory) => {
    const crashed = join(directory, "crashed");
    await makeStorage(join(directory, "live"), () => {
      mkdirSync(crashed);
      for (const name of ["raft.db", "raft.db-wal"]) {
        copyFileSync(join(directory, "live", name), join(crashed, name));
      }
    });
    const before = stateOf(crashed);
    const report = verifyStorage({ directory: crashed });
    assert.deepEqual(report.problems, []);
    assert.ok((report.wal?.transactions ?? 0) > 3);
    assert.equal(report.regions[1].lastIndex, 23);
    assert.equal(dump({ directory: crashed }).length, 1 + 1 + 10 + 1 + 3);
    assert.deepEqual(stateOf(crashed), before);
    // Corrupt a byte in the first WAL frame.
    const wal = readFileSync(join(crashed, "raft.db-wal"));
    wal[32 + 24 + 500] ^= 4;
    writeFileSync(join(crashed, "raft.db-wal"), wal);
    const corrupted = verifyStorage({ directory: crashed });
    assert.ok(!corrupted.valid);
    assert.match(corrupted.problems.join(), /frame 1 of the write-ahead log/);
    const [first] = dump({ directory: crashed });
    assert.deepEqual(first, { kind: "problem", problem: corrupted.problems[0], omitted: 0 });
  }));

integrationTest(
  "verify and dump say that a running node must be stopped",
  SLOW,
  () =>
    withDirectory(async (directory) => {
      const child = new StorageChild("hold", directory);
      try {
        await child.waitForLines(1);
        const report = verifyStorage({ directory });
        assert.ok(report.locked && !report.valid);
        assert.match(report.problems.join(), /has the storage in .* open: stop it first/);
        assert.throws(() => dump({ directory }), { code: "STORAGE_LOCKED" });
      } finally {
        await child.kill();
      }
      assert.ok(verifyStorage({ directory }).valid);
    }),
);

test("verify lists every problem, not only the first", () =>
  withDirectory(async (directory) => {
    await makeStorage(directory);
    change(directory, "DELETE FROM raft_log WHERE key & 255 = 4");
    change(directory, "UPDATE raft_log SET command = x'00' WHERE key & 255 = 6");
    change(directory, "UPDATE raft_log SET term = 9 WHERE key & 255 = 22");
    change(directory, "UPDATE raft_snapshot SET data = x'00'");
    const { problems, valid } = verifyApplied(directory, 30);
    assert.ok(!valid);
    const expected = [
      /region 1 has a gap: index 5 follows 3/,
      /region 1, index 6 in raft_log fails its checksum/,
      /region 2, index 22 in raft_log fails its checksum/,
      /snapshot of region 2, index 20, fails its checksum/,
      /region 1 has applied index 30, but its log ends at 10/,
      /region 2 has applied index 30, but its log ends at 23/,
    ];
    for (const [i, pattern] of expected.entries()) assert.match(problems[i], pattern);
    assert.equal(problems.length, expected.length);
    const records = dump({ directory, regionId: 1 });
    assert.equal(records.filter((record) => record.kind === "corrupt").length, 1);
  }));

test("verify detects a modified schema, state, identity or row key, and missing entries", () =>
  withDirectory(async (directory) => {
    const cases: [sql: string, problem: RegExp][] = [
      ["DROP VIEW raft_log_by_region", /definition of raft_log_by_region/],
      ["UPDATE raft_state SET voted_for = 9 WHERE region_id = 1", /region 1 .*fails its checksum/],
      ["UPDATE node_identity SET node_id = 9", /node_identity is missing or fails its checksum/],
      ["UPDATE raft_log SET key = key + (9 << 46) WHERE key & 255 = 10", /unknown slot 10/],
    ];
    for (const [number, [sql, problem]] of cases.entries()) {
      const copy = join(directory, String(number));
      await makeStorage(copy);
      change(copy, sql);
      const { valid, problems } = verifyStorage({ directory: copy });
      assert.ok(!valid);
      assert.match(problems.join("\n"), problem);
    }
    const copy = join(directory, "applied");
    await makeStorage(copy);
    const report = verifyApplied(copy, 5);
    assert.match(report.problems.join(), /region 2 has applied index 5, but its log begins at 21/);
  }));

test("verify and dump reject a directory without a storage, and create nothing there", () =>
  withDirectory((directory) => {
    const missing = join(directory, "missing");
    for (const wrong of [directory, missing]) {
      const expected = { code: "STORAGE_FORMAT", message: /no storage in / };
      assert.throws(() => verifyStorage({ directory: wrong }), expected);
      assert.throws(() => dump({ directory: wrong }), expected);
    }
    assert.deepEqual(readdirSync(directory), []);
    assert.ok(!existsSync(missing));
  }));

test("dump emits the node, its regions and the entries that match its filters", () =>
  withDirectory(async (directory) => {
    await makeStorage(directory);
    const all = dump({ directory });
    assert.deepEqual(all[0], { kind: "node", formatVersion: 5, ...identity });
    const entriesIn = (records: DumpRecord[], id: number) =>
      records.flatMap((record) => {
        if (record.kind !== "entry" || record.regionId !== id) return [];
        const { kind: _, regionId: __, ...entry } = record;
        return [entry];
      });
    assert.deepEqual(entriesIn(all, 1), entriesOf(1, 10));
    assert.deepEqual(entriesIn(all, 2), entriesOf(21, 23));
    const some = dump({ directory, regionId: 1, from: 3, to: 9, limit: 4 });
    assert.deepEqual(some.map(({ kind }) => kind), ["node", "region", ...Array(4).fill("entry")]);
    assert.deepEqual(entriesIn(some, 1), entriesOf(3, 6));
    assert.equal(dump({ directory, limit: 0 }).length, 3);
    assert.equal(dump({ directory, regionId: 99 }).length, 1);
  }));

test("open reports a renamed column of any table as corruption", () =>
  withDirectory(async (directory) => {
    for (const table of ["raft_log", "raft_state", "raft_tombstone", "node_bootstrap"]) {
      const data = join(directory, table);
      await makeStorage(data);
      change(data, `ALTER TABLE ${table} RENAME COLUMN checksum TO checksun`);
      await assert.rejects(SqliteNodeStorage.open({ data, ...identity }), {
        code: "STORAGE_CORRUPT",
        message: new RegExp(`definition of ${table}`),
      });
    }
  }));

test("dump with limit 0 lists all regions although the log is unreadable", () =>
  withDirectory(async (directory) => {
    await makeStorage(directory);
    const path = join(directory, "raft.db");
    const database = new DatabaseSync(path);
    const sql = "SELECT rootpage FROM sqlite_schema WHERE name = 'raft_log'";
    const end = Number(database.prepare(sql).get()!.rootpage) * 4096;
    database.close();
    writeFileSync(path, readFileSync(path).fill(0, end - 4096, end));
    const records = dump({ directory, limit: 0 });
    assert.equal(records[0].kind, "problem");
    assert.equal(records.filter(({ kind }) => kind === "region").length, 2);
  }));
