import assert from "node:assert/strict";
import {
  copyFileSync,
  linkSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  statSync,
} from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { setImmediate } from "node:timers/promises";
import { createEntry, type RaftLogEntry } from "../../../../src/raft/mod.ts";
import { StorageError } from "../../../../src/storage/mod.ts";
import { SqliteNodeStorage } from "../../../../src/storage/sqlite/mod.ts";
import { connect } from "../../../../src/base/sqlite.ts";
import { openDatabaseFile } from "../../../../src/storage/sqlite/files.ts";
import { scanWal } from "../../../../src/storage/sqlite/wal.ts";
import {
  GroupCommitter,
  type GroupWriter,
} from "../../../../src/storage/sqlite/writer/group_commit.ts";
import type { Transaction } from "../../../../src/storage/sqlite/writer/transaction.ts";
import { LogWriter } from "../../../../src/storage/sqlite/writer/writer.ts";
import {
  BUSY_BYTES,
  excessPages,
  VACUUM_DELAY_MS,
  VACUUM_INTERVAL_MS,
} from "../../../../src/storage/sqlite/tools/vacuum.ts";
import { fullTest } from "../../../harness/tiers.ts";
import { until } from "../../../harness/wait.ts";
import { withDirectory } from "../../../harness/temporary_directory.ts";

/** Long timeout, because the tests write megabytes. */
const SLOW = { timeout: 300_000 };

const identity = { cluster: "tests", id: 1 };

function entriesOf(low: number, high: number, bytes: number): RaftLogEntry[] {
  const entries: RaftLogEntry[] = [];
  for (let index = low; index <= high; index++) {
    entries.push(createEntry({ index, term: 1, command: new Uint8Array(bytes).fill(index) }));
  }
  return entries;
}

test(
  "a write error becomes a permanent StorageError with its cause",
  SLOW,
  () =>
    withDirectory(async (directory) => {
      const options = {
        ...identity,
        data: directory,
        databaseBytesMax: 40 * 4096,
      } as const;
      const storage = await SqliteNodeStorage.open(options);
      const region = await storage.createRegion({ regionId: 1, peerId: 1 });
      await region.append({ entries: entriesOf(1, 1, 100) });
      const failed = region.append({ entries: entriesOf(2, 2, 1_000_000) });
      const later = region.append({ entries: entriesOf(3, 3, 100) });
      const failure = await failed.then(() => undefined, (error) => error);
      assert.ok(failure instanceof StorageError);
      assert.equal(failure.code, "STORAGE_FULL");
      assert.match(failure.message, /write to .*raft\.db.*full.*result code 13.*free some space/);
      assert.ok(failure.cause instanceof Error);
      await assert.rejects(later, (error) => error === failure);
      await assert.rejects(
        storage.createRegion({ regionId: 2, peerId: 1 }),
        (error) => error === failure,
      );
      await storage.close();
      const reopened = await SqliteNodeStorage.open({
        data: directory,
        ...identity,
      });
      assert.equal(reopened.region(1)?.lastIndex(), 1);
      await reopened.close();
    }),
);

test("close() waits for queued writes and leaves only the database and the lock", () =>
  withDirectory(async (directory) => {
    const storage = await SqliteNodeStorage.open({ data: directory, ...identity });
    const region = await storage.createRegion({ regionId: 1, peerId: 1 });
    const last = region.append({ entries: entriesOf(1, 10, 200) });
    await storage.close();
    await last;
    assert.deepEqual(readdirSync(directory).sort(), ["lock.db", "raft.db"]);
    const reopened = await SqliteNodeStorage.open({ data: directory, ...identity });
    assert.equal(reopened.region(1)?.lastIndex(), 10);
    await reopened.close();
  }));

test("resetting the WAL changes only its two headers, which share a sector", () =>
  withDirectory(async (directory) => {
    const path = join(directory, "raft.db");
    const writer = new LogWriter(openDatabaseFile(directory, identity), path);
    try {
      await writer.checkpoint();
      for (let low = 1; low < 100; low += 30) {
        const entries = entriesOf(low, low + 29, 1000);
        await writer.commit((transaction) => transaction.append({ slot: 1, regionId: 1 }, entries));
        const before = readFileSync(`${path}-wal`);
        await writer.checkpoint();
        const after = readFileSync(`${path}-wal`);
        const headersEnd = 32 + 24;
        assert.notDeepEqual(after.subarray(0, headersEnd), before.subarray(0, headersEnd));
        assert.deepEqual(after.subarray(headersEnd), before.subarray(headersEnd));
        assert.deepEqual(scanWal(`${path}-wal`, 0), { frames: 1, transactions: 1, tornFrame: 0 });
      }
    } finally {
      writer.close();
    }
  }));

const FILE_FAULTS: Record<string, (path: string) => void> = {
  "deleted": (path) => rmSync(path),
  "deleted while it has another link": (path) => (linkSync(path, `${path}.link`), rmSync(path)),
  "replaced": (path) => (copyFileSync(path, `${path}.new`), renameSync(`${path}.new`, path)),
};

for (const [name, fault] of Object.entries(FILE_FAULTS)) {
  test(`no write is acknowledged after the WAL or the database was ${name}`, async () => {
    for (const file of ["raft.db-wal", "raft.db"]) {
      await withDirectory(async (data) => {
        const storage = await SqliteNodeStorage.open({ data, ...identity });
        try {
          const region = await storage.createRegion({ regionId: 1, peerId: 1 });
          await region.append({ entries: entriesOf(1, 3, 10) });
          fault(join(data, file));
          await assert.rejects(region.append({ entries: entriesOf(4, 4, 10) }), {
            code: "STORAGE_IO",
            message: new RegExp(`${file} was deleted or replaced`),
          });
        } finally {
          await storage.close();
        }
        if (file === "raft.db") return;
        const reopened = await SqliteNodeStorage.open({ data, ...identity });
        const lastIndex = reopened.region(1)?.lastIndex() ?? 0;
        await reopened.close();
        assert.ok(lastIndex >= 3, "closing saves the acknowledged entries");
      });
    }
  });
}

test(
  "a write to a region with a missing row fails and changes nothing",
  SLOW,
  () =>
    withDirectory(async (directory) => {
      const storage = await SqliteNodeStorage.open({
        data: directory,
        ...identity,
      });
      const regions = [await storage.createRegion({ regionId: 7, peerId: 1 })];
      regions.push(await storage.createRegion({ regionId: 8, peerId: 1 }));
      const other = connect(join(directory, "raft.db"));
      try {
        other.run("DELETE FROM raft_state WHERE region_id = 8");
        const writes = regions.map((region) => region.append({ entries: entriesOf(1, 3, 10) }));
        for (const write of writes) {
          await assert.rejects(write, {
            code: "STORAGE_CORRUPT",
            message: /the row of region 8 in raft_state is missing; restore/,
          });
        }
        assert.deepEqual(other.prepare("SELECT count(*) FROM raft_log").first(), [0]);
      } finally {
        other.close();
        await storage.close();
      }
    }),
);

fullTest(
  "compaction returns space to the file system",
  SLOW,
  () =>
    withDirectory(async (directory) => {
      const path = join(directory, "raft.db");
      const options = {
        ...identity,
        data: directory,
        checkpointBytes: 1024 * 1024,
      } as const;
      const storage = await SqliteNodeStorage.open(options);
      const region = await storage.createRegion({ regionId: 1, peerId: 1 });
      for (let low = 1; low < 500; low += 50) {
        await region.append({ entries: entriesOf(low, low + 49, 32_000) });
      }
      const before = statSync(path).size;
      assert.ok(before > 12_000_000, `${before} bytes before`);
      await region.compact(495);
      const deadline = Date.now() + 120_000;
      // Vacuuming keeps 4 MiB of free pages.
      while (statSync(path).size > 5_000_000 && Date.now() < deadline) {
        await new Promise((resolve) => setTimeout(resolve, 5));
      }
      assert.ok(statSync(path).size < 5_000_000, `${statSync(path).size} bytes after`);
      assert.deepEqual(region.entries(496, 501, Infinity), entriesOf(496, 500, 32_000));
      await storage.close();
      const reopened = await SqliteNodeStorage.open({
        data: directory,
        ...identity,
      });
      assert.equal(reopened.region(1)?.lastIndex(), 500);
      await reopened.close();
    }),
);

test("compacted rows do not accumulate when large appends follow many small entries", () =>
  withDirectory(async (directory) => {
    const storage = await SqliteNodeStorage.open({ data: directory, ...identity });
    const reader = connect(join(directory, "raft.db"), { readOnly: true });
    try {
      const region = await storage.createRegion({ regionId: 1, peerId: 1 });
      await region.append({ entries: entriesOf(1, 3000, 1) });
      // Every transaction appends 64 entries, and compacts all earlier ones.
      for (let low = 3001; low < 3500; low += 64) {
        const entries = entriesOf(low, low + 63, 1000);
        await Promise.all([region.compact(low - 1), region.append({ entries })]);
      }
      const rows = reader.prepare("SELECT count(*) FROM raft_log").first()?.[0] as number;
      assert.ok(rows <= 3 * 64, `${rows} rows`);
    } finally {
      reader.close();
      await storage.close();
    }
  }));

test("vacuuming keeps 25% of the used size free, and at least 4 MiB", () => {
  assert.equal(excessPages({ pages: 2000, freePages: 1024 }), 0);
  assert.equal(excessPages({ pages: 2000, freePages: 1034 }), 10);
  assert.equal(excessPages({ pages: 100_000, freePages: 20_000 }), 0);
  assert.equal(excessPages({ pages: 100_000, freePages: 60_000 }), 50_000);
});

test("free pages count as excess only if the database can be vacuumed", async () => {
  for (const mode of ["INCREMENTAL", "NONE"]) {
    await withDirectory((directory) => {
      const database = openDatabaseFile(directory, identity);
      database.run(`PRAGMA auto_vacuum = ${mode}`);
      database.run("VACUUM");
      database.run("CREATE TABLE dropped AS SELECT zeroblob(100000)");
      database.run("DROP TABLE dropped");
      const writer = new LogWriter(database, join(directory, "raft.db"));
      const { freePages } = writer.space();
      writer.close();
      assert.equal(freePages > 0, mode === "INCREMENTAL");
    });
  }
});

test("vacuuming is postponed while the log grows fast, and completes once it slows down", async () => {
  const space = { pages: 3000, freePages: 1200 };
  let checkpoints = 0;
  const writer: GroupWriter = {
    commit(operation) {
      const vacuum = (pagesMax: number): void => {
        space.pages -= pagesMax;
        space.freePages -= pagesMax;
      };
      return Promise.resolve(operation({ vacuum } as Transaction));
    },
    checkpoint: () => Promise.resolve(void checkpoints++),
    space: () => ({ ...space }),
  };
  const steps: (() => void)[] = [];
  const limits = { transactionBytesMax: Infinity, checkpointBytes: 2 ** 30 };
  const delays: number[] = [];
  const committer = new GroupCommitter(writer, limits, "raft.db", (delayMs, step) => {
    delays.push(delayMs);
    steps.push(step);
  });
  async function interval(appendedBytes: number): Promise<void> {
    const step = await until("a scheduled vacuum step", () => steps.shift());
    const group = committer.group();
    group.entryBytes += appendedBytes;
    await group.promise;
    step();
    await committer.group().promise;
  }
  const compaction = committer.group();
  compaction.frees = true;
  for (let count = 0; count < 10; count++) await interval(BUSY_BYTES);
  assert.equal(space.freePages, 1200);
  // The log has reused some pages in the meantime, which shortens the vacuum.
  space.freePages = 1088;
  await interval(BUSY_BYTES);
  for (let count = 0; count < 3; count++) await interval(BUSY_BYTES - 2);
  const [step, pause] = [VACUUM_INTERVAL_MS, VACUUM_DELAY_MS];
  assert.deepEqual(delays, [...Array(6).fill([pause, step]).flat(), step, step]);
  await committer.close();
  assert.deepEqual([space.freePages, checkpoints, steps.length], [1024, 1, 0]);
});

test("startNow() commits at once, but never beside a commit in flight", async () => {
  const commits: (() => void)[] = [];
  const writer: GroupWriter = {
    commit: () => new Promise((resolve) => commits.push(resolve)),
    checkpoint: () => Promise.resolve(),
    space: () => ({ pages: 1, freePages: 0 }),
  };
  const limits = { transactionBytesMax: Infinity, checkpointBytes: Infinity };
  const committer = new GroupCommitter(writer, limits, "raft.db");
  committer.group();
  committer.startNow();
  assert.equal(commits.length, 1);
  const second = committer.group();
  committer.startNow();
  await setImmediate();
  assert.equal(commits.length, 1);
  commits[0]();
  await until("the second commit", () => commits.length === 2);
  commits[1]();
  await second.promise;
});
