import assert from "node:assert/strict";
import { readdirSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { pathToFileURL } from "node:url";
import { buildSync } from "esbuild";
import { PROJECT_ROOT } from "../../../scripts/project_files.ts";
import {
  createEntry,
  type Logger,
  type RaftLogEntry,
  SILENT_LOGGER,
} from "../../../src/raft/mod.ts";
import { StorageError } from "../../../src/storage/mod.ts";
import {
  SLOW_SYNC_MS,
  SqliteNodeStorage,
  STALLED_SYNC_MS,
} from "../../../src/storage/sqlite/mod.ts";
import { connect, type SqlValue } from "../../../src/base/sqlite.ts";
import { StatementBatch } from "../../../src/storage/sqlite/writer/statement_batch.ts";
import { BatchReader, RUN } from "../../../src/storage/sqlite/writer/log_writer_thread.ts";
import { WorkerWriter } from "../../../src/storage/sqlite/writer/worker_writer.ts";
import { GroupCommitter } from "../../../src/storage/sqlite/writer/group_commit.ts";
import type { LogWriter } from "../../../src/storage/sqlite/writer/writer.ts";
import { BUSY_BYTES, excessPages, VacuumPlan } from "../../../src/storage/sqlite/tools/vacuum.ts";
import { until } from "../../harness/wait.ts";
import { withDirectory } from "../temporary_directory.ts";

/** Long timeout, because the tests start worker threads. */
const SLOW = { timeout: 300_000 };

const identity = { cluster: "tests", id: 1 };

function entriesOf(low: number, high: number, bytes: number): RaftLogEntry[] {
  const entries: RaftLogEntry[] = [];
  for (let index = low; index <= high; index++) {
    entries.push(createEntry({ index, term: 1, command: new Uint8Array(bytes).fill(index) }));
  }
  return entries;
}

/** A statement execution, as decoded by the writer thread. */
type Run = readonly [statement: number | string, mode: number, values: SqlValue[]];

function runsOf(buffer: ArrayBuffer, known: string[]): Run[] {
  const reader = new BatchReader(buffer);
  return Array.from({ length: reader.word() }, () => {
    const number = reader.word();
    if (number === known.length) known.push(reader.text());
    return [known[number], reader.word(), reader.values()] as const;
  });
}

test("a statement batch round-trips and reuses its buffer", () => {
  const known: string[] = [];
  const batch = new StatementBatch();
  const [insert, update] = ["INSERT …", "UPDATE …"].map((sql) => batch.prepare(sql));
  const bytes = new Uint8Array([0, 1, 2, 3]).subarray(1);
  const values = [0, -1.5, Number.MAX_SAFE_INTEGER, "", "Zürich", null, new Uint8Array(), bytes];
  insert.run(...values);
  update.runOne("row", 1);
  insert.run();
  batch.prepare("PRAGMA …").run(2);
  const first = batch.take();
  assert.deepEqual(runsOf(first, known), [
    ["INSERT …", RUN.unchecked, values],
    ["UPDATE …", RUN.singleRow, [1]],
    ["INSERT …", RUN.unchecked, []],
    ["PRAGMA …", RUN.unchecked, [2]],
  ]);
  batch.reuse(first);
  assert.equal(batch.prepare("UPDATE …"), update);
  update.run(3);
  const second = batch.take();
  assert.equal(second, first);
  assert.deepEqual(runsOf(second, known), [["UPDATE …", RUN.unchecked, [3]]]);
  assert.deepEqual(known, ["INSERT …", "UPDATE …", "PRAGMA …"]);
  batch.reuse(second);
  const large = new Uint8Array(3 * second.byteLength).fill(7);
  insert.run(1, large, large, 2);
  assert.deepEqual(runsOf(batch.take(), known), [["INSERT …", RUN.unchecked, [
    1,
    large,
    large,
    2,
  ]]]);
  assert.deepEqual(runsOf(batch.take(), known), []);
});

test("the writer mode is selected by sync latency and logged with the reason", () =>
  withDirectory(async (directory) => {
    const lines: string[] = [];
    const logger: Logger = { ...SILENT_LOGGER, info: (line) => void lines.push(line) };
    const storage = await SqliteNodeStorage.open({ data: directory, ...identity, logger });
    const { mode, reason, sync } = storage.writer;
    assert.ok(sync !== undefined && sync.medianMs > 0);
    const fast = sync.medianMs < SLOW_SYNC_MS && sync.longestMs < STALLED_SYNC_MS;
    assert.equal(mode, fast ? "direct" : "worker");
    assert.equal(lines.length, 1);
    assert.ok(lines[0].endsWith(reason));
    assert.match(lines[0], mode === "direct" ? /in the event loop/ : /in a worker thread/);
    await storage.close();
    assert.deepEqual(readdirSync(directory).sort(), ["lock.db", "raft.db"]);
    await assert.rejects(
      SqliteNodeStorage.open({ data: directory, ...identity, storageWriter: "thread" as "worker" }),
      { code: "STORAGE_OPTION", message: /"thread"/ },
    );
  }));

test(
  "a writer thread error becomes a permanent StorageError with its cause",
  SLOW,
  () =>
    withDirectory(async (directory) => {
      const options = {
        ...identity,
        data: directory,
        databaseBytesMax: 40 * 4096,
        storageWriter: "worker",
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
        storageWriter: "worker",
      });
      assert.equal(reopened.region(1)?.lastIndex(), 1);
      await reopened.close();
    }),
);

test(
  "the writer thread does not block the event loop, and close() waits for its writes",
  SLOW,
  () =>
    withDirectory(async (directory) => {
      const storage = await SqliteNodeStorage.open({
        data: directory,
        ...identity,
        storageWriter: "worker",
      });
      const region = await storage.createRegion({ regionId: 1, peerId: 1 });
      let turns = 0;
      let done = false;
      const write = region.append({ entries: entriesOf(1, 50_000, 200) }).then(() => done = true);
      while (!done) {
        await new Promise((resolve) => setImmediate(resolve));
        turns++;
      }
      await write;
      assert.ok(turns > 10, `${turns} turns while 50,000 rows were written`);
      const last = region.append({ entries: entriesOf(50_001, 50_010, 200) });
      await storage.close();
      await last;
      assert.deepEqual(readdirSync(directory).sort(), ["lock.db", "raft.db"]);
      const reopened = await SqliteNodeStorage.open({
        data: directory,
        ...identity,
        storageWriter: "worker",
      });
      assert.equal(reopened.region(1)?.lastIndex(), 50_010);
      await reopened.close();
    }),
);

for (const writer of ["direct", "worker"] as const) {
  test(
    `a write to a region with a missing row fails and changes nothing, writer ${writer}`,
    SLOW,
    () =>
      withDirectory(async (directory) => {
        const storage = await SqliteNodeStorage.open({
          data: directory,
          ...identity,
          storageWriter: writer,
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
              message: /The row of region 8 in raft_state is missing; restore/,
            });
          }
          assert.deepEqual(other.prepare("SELECT count(*) FROM raft_log").first(), [0]);
        } finally {
          other.close();
          await storage.close();
        }
      }),
  );

  test(
    `compaction returns space to the file system, writer ${writer}`,
    SLOW,
    () =>
      withDirectory(async (directory) => {
        const path = join(directory, "raft.db");
        const options = {
          ...identity,
          data: directory,
          storageWriter: writer,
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
          storageWriter: writer,
        });
        assert.equal(reopened.region(1)?.lastIndex(), 500);
        await reopened.close();
      }),
  );
}

test("vacuuming keeps 25% of the used size free, and at least 4 MiB", () => {
  assert.equal(excessPages({ pages: 2000, freePages: 1024 }), 0);
  assert.equal(excessPages({ pages: 2000, freePages: 1034 }), 10);
  assert.equal(excessPages({ pages: 100_000, freePages: 20_000 }), 0);
  assert.equal(excessPages({ pages: 100_000, freePages: 60_000 }), 50_000);
  const plan = new VacuumPlan();
  plan.update({ pages: 3000, freePages: 1100 });
  assert.deepEqual([plan.next(), plan.next(), plan.next()], [false, false, true]);
  assert.equal(plan.pending, false);
  // A vacuum plan that released no pages is not repeated.
  plan.update({ pages: 3000, freePages: 1100 });
  assert.equal(plan.pending, false);
});

test("vacuuming is postponed while the log grows fast, and completes once it slows down", async () => {
  const space = { pages: 3000, freePages: 1200 };
  let checkpoints = 0;
  const writer: LogWriter = {
    commit(operations) {
      for (const operation of operations) {
        if (operation.kind !== "vacuum") continue;
        space.pages -= operation.pagesMax;
        space.freePages -= operation.pagesMax;
      }
    },
    checkpoint: () => void checkpoints++,
    space: () => ({ ...space }),
    close() {},
  };
  const steps: (() => void)[] = [];
  const limits = { transactionBytesMax: Infinity, checkpointBytes: 2 ** 30 };
  const committer = new GroupCommitter(writer, limits, "raft.db", (step) => void steps.push(step));
  async function interval(appendedBytes: number): Promise<void> {
    const step = await until("a scheduled vacuum step", () => steps.shift());
    const group = committer.group();
    const entries = entriesOf(1, 2, appendedBytes / 2);
    group.operations.push({ kind: "append", slot: 1, regionId: 1, entries });
    await group.promise;
    step();
    await committer.group().promise;
  }
  committer.reclaim();
  for (let count = 0; count < 10; count++) await interval(BUSY_BYTES);
  assert.equal(space.freePages, 1200);
  // The log has reused some pages in the meantime, which shortens the plan.
  space.freePages = 1088;
  await interval(BUSY_BYTES);
  await interval(BUSY_BYTES - 2);
  await interval(BUSY_BYTES - 2);
  await committer.close();
  assert.deepEqual([space.freePages, checkpoints, steps.length], [1024, 1, 0]);
});

test(
  "a bundled program does not mistake its own worker.js for the writer thread",
  SLOW,
  () =>
    withDirectory(async (root) => {
      const outfile = join(root, "main.js");
      const entry = join(PROJECT_ROOT, "src/storage/sqlite/mod.ts");
      buildSync({ entryPoints: [entry], outfile, bundle: true, format: "esm", platform: "node" });
      // This worker never responds, so starting it by mistake would hang `open`.
      writeFileSync(join(root, "worker.js"), "setInterval(() => {}, 1000);");
      const bundle: { SqliteNodeStorage: typeof SqliteNodeStorage } = await import(
        pathToFileURL(outfile).href
      );
      const storage = await bundle.SqliteNodeStorage.open({
        data: join(root, "data"),
        ...identity,
        storageWriter: "worker",
      });
      await storage.close();
      assert.equal(storage.writer.mode, "worker");
    }),
);

test(
  "WorkerWriter.start() rejects if the thread cannot open the database",
  SLOW,
  () =>
    withDirectory((root) =>
      assert.rejects(WorkerWriter.start(join(root, "missing/raft.db"), 2 ** 30), StorageError)
    ),
);
